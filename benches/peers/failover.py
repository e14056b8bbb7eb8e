#!/usr/bin/env python3
"""Seconds from the loss of a node until its service runs elsewhere, on the three nodes of .ci/nodes.

    benches/peers/failover.py METRONOME-BINARY metronome|pacemaker      (root; needs what .ci/nodes needs)

The node is lost twice, with default timers. `killed`: all its processes are killed, its kernel still answers, and there
is no fencing. `power-loss`: its link is cut first, and a fence device confirms at once that it is off.
"""
import contextlib
import os
import runpy
import sys
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

CI = Path(__file__).resolve().parents[2] / ".ci"
beneath, nodes = (SimpleNamespace(**runpy.run_path(str(CI / name))) for name in ("beneath", "nodes"))
STACKS = {"metronome": nodes.Metronome, "pacemaker": nodes.Pacemaker}
METRONOME = "/tmp/metronome"  # where `beneath.move_in` puts it
VICTIM = 2
SETTLE_SECONDS = 2  # for the last transition to end

FENCE_AGENT = """#!/bin/sh
if grep -q action=metadata; then
    echo '<resource-agent name="fence_done"><parameters/><actions><action name="reboot"/></actions></resource-agent>'
fi
"""
FENCE_DEVICE = f"""<primitive id="power" class="stonith" type="fence_done"><instance_attributes id="power-params">
<nvpair id="power-hosts" name="pcmk_host_list" value="{nodes.PREFIX}{VICTIM}"/></instance_attributes></primitive>"""


def tool(cluster: Any, *words: str, check: bool = True) -> str:
    """Runs a tool of the cluster's own stack on the first node."""
    program = [METRONOME] if isinstance(cluster, nodes.Metronome) else []
    return str(nodes.run(*cluster.network.inside(1, "timeout", "30", *program, *words), check=check).stdout)


def start(cluster: Any) -> None:
    for node in nodes.NODES:
        cluster.start(node)
    cluster.wait(lambda: "Online: [" in tool(cluster, "crm_mon", "-1", check=False), 60)
    if isinstance(cluster, nodes.Metronome):
        cluster.crm(1, "configure", "load", "update", "-", text=nodes.CONFIGURATION.format(n=nodes.PREFIX))
    else:
        cluster.configure()


def enable_fencing(cluster: Any) -> None:
    for directory in "/usr/sbin", cluster.network.directory:
        beneath.write(f"{directory}/fence_done", FENCE_AGENT, 0o755)
    tool(cluster, "cibadmin", "--create", "--scope", "resources", "--xml-text", FENCE_DEVICE)
    tool(cluster, "crm_attribute", "--name", "stonith-enabled", "--update", "true")


def settle(cluster: Any) -> None:
    if not cluster.check("each resource runs on the node it likes", cluster.everywhere_its_own, 60):
        sys.exit(1)
    time.sleep(SETTLE_SECONDS)


def measure(cluster: Any) -> dict[str, float]:
    start(cluster)
    settle(cluster)
    killed = nodes.failover(cluster, VICTIM)
    cluster.start(VICTIM)
    settle(cluster)
    enable_fencing(cluster)
    settle(cluster)
    nodes.run("ip", "link", "set", f"{nodes.PREFIX}v{VICTIM}", "nomaster", check=True)
    power_loss = nodes.failover(cluster, VICTIM)
    if cluster.failures:
        sys.exit(1)
    return {"killed": killed, "power-loss": power_loss}


def inside(binary: str, stack: str) -> None:
    """Runs as the first process of its namespaces, so the cluster ends with it."""
    beneath.move_in(binary)
    os.mkdir("/tmp/cluster")
    with contextlib.redirect_stdout(sys.stderr):
        times = measure(STACKS[stack](nodes.Network("/tmp/cluster"), METRONOME, "knet"))
    for failure, seconds in times.items():
        print(f"{failure} {seconds:.3f}")


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["--inside", binary, stack] if os.getpid() == 1:
            inside(binary, stack)
        case [binary, stack] if stack in STACKS:
            if lacking := nodes.missing(stack == "pacemaker"):
                sys.exit(f"needs {lacking}")
            sys.exit(beneath.apart(__file__, os.path.abspath(binary), stack).wait())
        case _:
            sys.exit(__doc__)
