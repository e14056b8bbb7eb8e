#!/usr/bin/env python3
"""Seconds from the loss of a node until its service runs elsewhere, on the three nodes of .ci/nodes.

    benches/peers/failover.py METRONOME-BINARY metronome|pacemaker      (root; needs what .ci/nodes needs)

The node is lost twice. `killed`: all its processes are killed, and its kernel still answers. `power-loss`: its link is
cut first, so the others have to time out. Timers have their defaults, and there is no fencing.
"""
import contextlib
import os
import runpy
import sys
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

os.environ.setdefault("NODES_PREFIX", "mfo")
nodes = SimpleNamespace(**runpy.run_path(str(Path(__file__).resolve().parents[2] / ".ci/nodes")))
VICTIM = 2
SETTLE_SECONDS = 2  # for the transition that has started the services to end


def configure(cluster: Any) -> None:
    if isinstance(cluster, nodes.Metronome):
        cluster.wait(lambda: cluster.online() == list(nodes.NODES), 30)
        cluster.crm(1, "configure", "load", "update", "-", text=nodes.CONFIGURATION.format(n=nodes.PREFIX))
    else:
        status = cluster.network.inside(1, "timeout", "5", "crm_mon", "-1")
        cluster.wait(lambda: "Online: [" in nodes.run(*status).stdout, 60)
        cluster.configure()


def settle(cluster: Any) -> None:
    if not cluster.check("each resource runs on the node it likes", cluster.everywhere_its_own, 60):
        sys.exit(1)
    time.sleep(SETTLE_SECONDS)


def measure(cluster: Any) -> dict[str, float]:
    for node in nodes.NODES:
        cluster.start(node)
    configure(cluster)
    settle(cluster)
    killed = nodes.failover(cluster, VICTIM)
    cluster.start(VICTIM)
    settle(cluster)
    nodes.run("ip", "link", "set", f"{nodes.PREFIX}v{VICTIM}", "nomaster", check=True)
    power_loss = nodes.failover(cluster, VICTIM)
    if cluster.failures:
        sys.exit(1)
    return {"killed": killed, "power-loss": power_loss}


def main() -> None:
    stacks = {"metronome": nodes.Metronome, "pacemaker": nodes.Pacemaker}
    if len(sys.argv) != 3 or sys.argv[2] not in stacks:
        sys.exit(__doc__)
    binary, stack = os.path.abspath(sys.argv[1]), sys.argv[2]
    if lacking := nodes.missing(stack == "pacemaker"):
        sys.exit(f"needs {lacking}")
    with contextlib.ExitStack() as cleanup:
        cleanup.enter_context(contextlib.redirect_stdout(sys.stderr))
        network = nodes.Network(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="metronome-failover-")))
        cleanup.callback(network.remove)
        cluster = stacks[stack](network, binary, "knet")
        cleanup.callback(cluster.end)
        times = measure(cluster)
    for failure, seconds in times.items():
        print(f"{failure} {seconds:.3f}")


if __name__ == "__main__":
    main()
