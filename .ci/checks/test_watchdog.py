"""Planned work on clusters that fence with QEMU's i6300esb watchdog. See docs/watchdog.md.

The checks share three guests, and each makes a new cluster on them. They need only the binary, not our packages.
"""
import re
import time
import unittest
from collections.abc import Callable
from functools import partial

from lab import Guests, binary, group, host

WATCHDOG_SECONDS = 15
# Longer than the others wait before they count a node as reset.
RECOVERY_SECONDS = 4 * WATCHDOG_SECONDS
ARBITER = "device {\nmodel: net\nvotes: 1\nnet {\nhost: 10.96.0.3\ntls: off\nalgorithm: ffsplit\n}\n}\n"
RESOURCES = f"""property stonith-watchdog-timeout={2 * WATCHDOG_SECONDS}
op_defaults timeout=180s
primitive app ocf:lab:Service op monitor interval=10s
location home app 100: n1"""
# It reports to the console, which can be read while a guest hangs or boots.
AGENT = """#!/bin/sh
case $1 in
start|migrate_from) echo '<2>service: on' >/dev/kmsg; touch /run/service ;;
stop) rm -f /run/service; echo '<2>service: off' >/dev/kmsg ;;
migrate_to)
    touch /run/migrating; while [ -e /run/migrating ]; do sleep 1; done
    "$0" stop && ssh "$OCF_RESKEY_CRM_meta_migrate_target" "$0" start ;;
monitor) [ -e /run/service ] || exit 7 ;;
meta-data) echo '<resource-agent name="Service"><version>1.0</version><parameters/><actions/></resource-agent>' ;;
esac
"""
AGENT_PATH = "/usr/lib/ocf/resource.d/lab/Service"
REMOVE_CLUSTER = f"""systemctl stop --no-block metronome arbiter; systemctl kill --signal=KILL metronome
until printf V >/dev/watchdog; do sleep 1; done
systemctl stop metronome; {AGENT_PATH} stop
rm -rf /run/metronome /run/migrating /var/lib/metronome /var/lib/pacemaker/cib/* /var/lib/corosync/*"""


def install(lab: Guests) -> None:
    """Passes the binary through the shared disk. Its tools hide those of Pacemaker, which is never started."""
    host.needs("binutils")
    host.must("strip", "-o", lab.folder / "metronome", binary())
    host.must("sh", "-c", "tar -c metronome | dd of=shared bs=1M conv=notrunc", cwd=lab.folder)
    for i in lab.nodes:
        lab.write(i, AGENT_PATH, AGENT)
    lab.all(f"""set -e; cat >/etc/systemd/system/metronome.service; tar -xf /dev/vdc -C /usr/sbin
        for tool in crm crm_mon crm_resource; do ln -s /usr/sbin/metronome /usr/local/sbin/$tool; done
        echo 'NODE_OPTIONS=--watchdog /dev/watchdog --watchdog-timeout {WATCHDOG_SECONDS}' >/etc/default/metronome
        rm -f /etc/default/sbd; sync""", (host.PROJECT / "harness/packaging/metronome.service").read_text())


@group("guests")
class Watchdog(unittest.TestCase):
    lab: Guests

    @classmethod
    def setUpClass(cls) -> None:
        cls.lab = cls.enterClassContext(Guests(3, stack="pacemaker", token_ms=6000))
        install(cls.lab)

    def setUp(self) -> None:
        self.boots = {i: self.lab.boots(i) for i in self.lab.nodes}

    def tearDown(self) -> None:
        for i in self.lab.nodes:
            self.lab.until(partial(self.lab.succeeds, i, "true", 5), 500, f"n{i} answers")
        self.lab.all(REMOVE_CLUSTER)

    def hosts(self) -> list[int]:
        """Where the service runs."""
        events = {i: re.findall("Linux version|service: o[nf]", self.lab.console(i)) for i in self.lab.nodes}
        return [i for i, seen in events.items() if seen[-1] == "service: on"]

    def resets(self) -> list[int]:
        return [i for i, before in self.boots.items() if self.lab.boots(i) > before]

    def is_armed(self, i: int) -> bool:
        return self.lab.must(i, "cat /sys/class/watchdog/watchdog0/state").strip() == "active"

    def until(self, holds: Callable[[], object], what: str) -> None:
        with self.lab.diagnosed():
            self.lab.until(holds, 300, what)

    def stays_on(self, *hosts: int, seconds: int = RECOVERY_SECONDS) -> None:
        """For this long the service runs exactly there, and no machine is reset."""
        with self.lab.diagnosed():
            for _ in range(seconds):
                time.sleep(1)
                self.assertEqual({"hosts": self.hosts(), "resets": self.resets()}, {"hosts": [*hosts], "resets": []})

    def cluster(self, arbiter: bool = False) -> None:
        """Starts three members, or two and an arbiter, with the service on n1."""
        members = [1, 2] if arbiter else [1, 2, 3]
        self.lab.configure(members, ARBITER if arbiter else "")
        if arbiter:
            self.lab.must(3, "systemd-run --collect -u arbiter metronome corosync-qnetd -f -l 10.96.0.3 -s off")
        self.start(*members)
        self.lab.load(RESOURCES)
        self.until(lambda: self.hosts() == [1], "the service runs on n1")
        self.assertTrue(all(map(self.is_armed, members)))

    def start(self, *nodes: int) -> None:
        for i in nodes:
            self.lab.must(i, "systemctl start --no-block metronome")
        names = {f"n{i}" for i in nodes}
        self.until(lambda: names <= set(self.lab.online(nodes[0])), f"{names} online")

    def stop(self, i: int) -> None:
        with self.lab.diagnosed():
            self.lab.must(i, "systemctl stop metronome")
            self.assertFalse(self.is_armed(i), f"n{i} has left its watchdog armed")

    def change(self, i: int, command: str) -> None:
        with self.lab.diagnosed():
            self.lab.must(i, f"crm {command} && crm_resource --wait")

    def test_hung_node_is_reset(self) -> None:
        """The control: these watchdogs reset machines, and the others rely on that."""
        self.cluster()
        self.lab.must(1, "systemctl kill --signal=STOP metronome")
        self.until(lambda: {2, 3} & set(self.hosts()), "the service is recovered")
        self.assertEqual(self.resets(), [1])
        self.assertEqual(len(self.hosts()), 1)

    def survives_loss_of_n2(self) -> None:
        self.lab.power_off(2)
        try:
            self.stays_on(1)
            self.assertTrue(self.is_armed(1))
            self.until(lambda: self.lab.succeeds(1, "crm_mon -1 | grep 'OFFLINE: .*n2'"), "n2 counts as reset")
            self.stays_on(1, seconds=1)
        finally:
            self.lab.power_on(2)

    def test_loss_of_another_node_resets_nobody(self) -> None:
        self.cluster()
        self.survives_loss_of_n2()

    def test_loss_of_the_peer_resets_nobody_beside_an_arbiter(self) -> None:
        self.cluster(arbiter=True)
        self.survives_loss_of_n2()

    def test_shutdown_unknown_to_the_peer_stops_resources(self) -> None:
        self.cluster(arbiter=True)
        self.stop(2)
        self.change(1, "maintenance on")
        self.lab.must(1, "systemctl stop --no-block metronome")
        self.stays_on(1, seconds=45)
        log = self.lab.must(1, "journalctl _PID=$(systemctl show -P MainPID metronome)")
        self.assertIn("cannot shut down and leave unmanaged resources running", log)
        self.stop(1)
        self.assertEqual(self.hosts(), [])
        self.start(2)
        self.until(lambda: 2 in self.hosts(), "n2, which knows of no maintenance, starts the service")
        self.stays_on(2, seconds=5)

    def test_loaded_configuration_restores_no_promise(self) -> None:
        self.cluster()
        self.lab.must(2, "crm configure save /run/saved.crm")
        self.change(2, "maintenance on")
        self.stop(1)
        self.lab.must(2, "crm configure load replace /run/saved.crm")
        self.stays_on(1)

    def test_migration_target_does_not_count_as_reset(self) -> None:
        self.cluster()
        self.change(1, "resource meta app set allow-migrate true")
        self.lab.must(1, "crm_resource --move -r app -N n2")
        self.until(lambda: self.lab.succeeds(1, "test -e /run/migrating"), "the migration begins")
        self.lab.must(1, "crm node maintenance n2 && rm /run/migrating")
        self.until(lambda: self.hosts() == [2], "the service arrives")
        self.lab.run(1, "crm_resource --wait", seconds=40)
        self.stop(2)
        self.lab.must(1, "crm node ready n2")
        self.stays_on(2)

    def test_renamed_resource_resets_no_machine(self) -> None:
        self.cluster()
        for command in "maintenance on", "configure rename app web", "resource refresh", "maintenance off":
            self.change(1, command)
        self.stop(1)
        self.start(1)
        self.until(lambda: self.hosts() == [1], "the service is back")
        self.stop(1)
        self.until(lambda: self.hosts() in ([2], [3]), "the service has moved")
        self.stays_on(*self.hosts(), seconds=2 * WATCHDOG_SECONDS)

    def test_claim_survives_loss_of_quorum(self) -> None:
        self.cluster()
        self.change(3, "maintenance on")
        self.stop(1)
        self.stop(2)
        self.start(2)
        self.lab.run(3, "crm_resource --wait", seconds=40)
        self.lab.must(3, "! crm node delete n1 && crm maintenance off")
        self.stays_on(1)

    def test_all_nodes_stop_in_maintenance(self) -> None:
        self.cluster()
        self.change(1, "maintenance on")
        self.stop(3)
        self.stop(2)
        self.stays_on(1)  # without quorum
        self.stop(1)
        self.stays_on(1, seconds=2 * WATCHDOG_SECONDS)

    def test_device_that_resets_nothing_is_refused(self) -> None:
        self.lab.configure()
        self.lab.must(1, "modprobe softdog soft_noboot=1")
        self.addCleanup(self.lab.run, 1, "rmmod softdog")
        done = self.lab.run(1, "metronome node --watchdog /dev/watchdog1", seconds=60)
        self.assertNotIn(done.returncode, (0, 124), done.stderr)
        self.assertIn("soft_noboot", done.stderr)
