#!/usr/bin/env python3
"""Seconds from a node's power loss until its service runs elsewhere, if watchdogs are the only fencing.

    benches/peers/watchdog_failover.py METRONOME-BINARY built-in|sbd|pacemaker three|arbiter      (root, Debian 12)

`built-in` is Metronome with `--watchdog`. The other two have diskless sbd. `arbiter` is two nodes and an arbiter.
The timers are the defaults, except for those of the arbiter beside sbd. Pipes stand in for the watchdogs. The lost node
is not the coordinator.
"""
import os
import re
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / ".ci"))
from lab import Booted, Failure, binary
from lab.booted import UNPRIVILEGED
from lab.host import PROJECT
from lab.namespaces import CONF

PATIENCE = 180
SETTLE_SECONDS = 10  # sbd heeds a node only a few seconds after it has joined
# The nodes share the lab's folder, and the clock.
AGENT = """#!/bin/sh
case $1 in
start) touch /run/service; date +%s.%N >{folder}/started.$(uname -n) ;;
stop) rm -f /run/service ;;
monitor) [ -e /run/service ] || exit 7 ;;
meta-data) echo '<resource-agent name="service"><version>1.1</version><parameters/><actions/></resource-agent>' ;;
esac
"""
# As the package `metronome` does it, which cannot be made from a binary with only the default features.
INSTALL = """set -e; install {binary} /usr/sbin/metronome
for tool in cibadmin crm_attribute crm_mon; do ln -sf metronome /usr/sbin/$tool; done
cd {project}/harness/packaging; cp metronome.service /lib/systemd/system; install -Dt /usr/lib/metronome sbd/run-sbd
install -Dm644 -t /etc/systemd/system/sbd.service.d sbd/sbd.conf; rm -f /etc/default/sbd"""


class Cluster(Booted):
    watchdog_seconds = 5

    def start_stack(self, stack: str, has_arbiter: bool) -> list[int]:
        """Returns the members."""
        members, is_ours = [1, 2] if has_arbiter else [1, 2, 3], stack != "pacemaker"
        self.agent("service", AGENT.format(folder=self.folder))
        if is_ours:
            self.all(INSTALL.format(binary=binary(), project=PROJECT))
        if has_arbiter:
            self.add_arbiter(is_ours)
        conf = self.conf(members, "", self.device(stack != "built-in") if has_arbiter else "", UNPRIVILEGED)
        for i in members:
            self.write(i, CONF, conf)
            if stack == "built-in":
                self.add_watchdog(i)
            else:
                self.add_sbd(i, is_ours)
            if stack == "sbd":
                self.must(i, "systemctl add-requires metronome.service sbd.service")
        for i in self.nodes:
            self.boot(i)
        units = "metronome" if is_ours else f"corosync {'corosync-qdevice' * has_arbiter} pacemaker"
        for i in members:
            self.must(i, f"systemctl start --no-block {units}")
        self.until(lambda: len(self.online()) == len(members), PATIENCE, "all nodes are online")
        return members

    def started(self, nodes: list[int]) -> float | None:
        """When the service has started on one of these nodes."""
        return next((float(text) for i in nodes if (text := self._read(f"started.n{i}"))), None)

    def failover(self, members: list[int]) -> float:
        coordinator = re.findall(r"Current DC: n(\d)", self.must(1, "crm_mon -1"))
        victim = max(set(members) - set(map(int, coordinator)))
        self.must(1, f"crm_attribute --name stonith-watchdog-timeout --update {2 * self.watchdog_seconds}s")
        self.create("resources", '<primitive id="service" class="ocf" provider="lab" type="service">'
                    '<meta_attributes id="meta"><nvpair id="role" name="target-role" value="Stopped"/>'
                    "</meta_attributes></primitive>")
        self.create("constraints", f'<rsc_location id="home" rsc="service" node="n{victim}" score="100"/>')
        self.must(1, """cibadmin --delete --xml-text '<nvpair id="role"/>'""")
        self.until(lambda: self.started([victim]), PATIENCE, "the service runs")
        time.sleep(SETTLE_SECONDS)
        others, lost = [i for i in members if i != victim], time.time()
        self.power_off(victim)
        self.until(lambda: self.switched_off or self.started(others), PATIENCE, "the service runs elsewhere")
        if self.switched_off or not (recovered := self.started(others)):
            raise Failure(f"healthy nodes were reset: {self.switched_off}")
        return recovered - lost


if __name__ == "__main__":
    match sys.argv[1:]:
        case [program, "built-in" | "sbd" | "pacemaker" as stack, "three" | "arbiter" as shape]:
            os.environ["METRONOME"] = program
            with Cluster(3) as cluster:
                print(f"power-loss {cluster.failover(cluster.start_stack(stack, shape == 'arbiter')):.3f}")
        case _:
            sys.exit(__doc__)
