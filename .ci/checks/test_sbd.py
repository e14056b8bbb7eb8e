"""sbd with a watchdog, set up as in docs/shared-storage.md."""
import time
import unittest

from lab import Booted, Guests, group, host, needs
from lab.booted import UNPRIVILEGED
from lab.namespaces import CONF
from storage_page import SECONDS, follow, settle

WATCHDOG_SECONDS = 30  # as on the page
DRIVER = "/sys/bus/virtio/drivers/virtio_blk"


@group("guests")
class Sbd(unittest.TestCase):
    def test_with_a_disk(self) -> None:
        """Healthy nodes survive the loss of the disk, and when it is back it fences."""
        with Guests(2) as guests:
            guests.configure()
            follow(guests, "With a disk")
            settle(guests, 1)
            device = guests.must(2, "basename $(readlink /sys/block/vdc/device)")
            guests.must(2, f"cat >{DRIVER}/unbind", device)
            time.sleep(2.5 * WATCHDOG_SECONDS)
            self.assertEqual((guests.boots(2), guests.online()), (1, ["n1", "n2"]))

            guests.must(2, f"cat >{DRIVER}/bind && udevadm settle && test -b /dev/vdc", device)
            guests.until(lambda: guests.succeeds(1, "sbd -d /dev/vdc message n2 test"), SECONDS, "n2 reads its slot")
            guests.must(1, "stonith_admin --reboot n2 --timeout 180")
            self.assertEqual([guests.boots(i) for i in guests.nodes], [1, 2])

    def test_without_a_disk(self) -> None:
        """A node that is cut off resets before its service starts elsewhere."""
        with Guests(3) as guests:
            guests.configure()
            follow(guests, "Without a disk")
            # The stop takes longer than the check, so that only a reset ends the service.
            guests.all("cat >/etc/systemd/system/slow.service",
                       "[Service]\nExecStart=sleep infinity\nExecStop=sleep infinity\nTimeoutStopSec=infinity\n")
            guests.load("op_defaults timeout=1h\nprimitive slow systemd:slow\n"
                        "location first slow 100: n3\nlocation second slow 50: n1")
            guests.until(lambda: guests.succeeds(3, "systemctl is-active slow"), SECONDS, "the service runs on n3")
            settle(guests, 1)
            self.assertEqual([guests.boots(i) for i in guests.nodes], [1, 1, 1])

            guests.cut.add(3)
            guests.until(lambda: guests.boots(3) > 1, SECONDS, "n3 resets")
            for i in 1, 2:
                self.assertEqual(guests.run(i, "systemctl is-active slow").stdout, "inactive\n")
            guests.power_off(3)
            guests.until(lambda: guests.succeeds(1, "systemctl is-active slow"), SECONDS, "the service runs on n1")
            self.assertEqual([guests.boots(1), guests.boots(2)], [1, 1])


class SharedDisk(unittest.TestCase):
    """Two nodes in namespaces, and a service on n1. A message on the disk counts as a reset, so it has to be read."""

    def setUp(self) -> None:
        needs("sbd", "fence-agents", "crmsh")
        lab = self.lab = self.enterContext(Booted(2))
        lab.in_place()
        self.disk = self.new_disk("disk")
        for i in lab.nodes:
            lab.write(i, CONF, lab.conf(totem="token: 5000", quorum="two_node: 1", more=UNPRIVILEGED))
            lab.add_sbd(i, True, self.disk)
            lab.boot(i)
        self.start(1, 2)
        lab.load(f"primitive disk stonith:fence_sbd params devices={self.disk} power_timeout=40\n"
                 "property stonith-timeout=90s\nlocation home app 100: n1\n"
                 "primitive app ocf:pacemaker:Dummy params state=/run/app")
        lab.until(lambda: self.runs_on(1), 60, "the service runs on n1")

    def new_disk(self, name: str) -> str:
        host.must("truncate", "--size=4M", self.lab.folder / name)
        device = host.must("losetup", "--find", "--show", self.lab.folder / name).strip()
        self.addCleanup(host.must, "losetup", "--detach", device)
        self.lab.must(2, f"sbd -d {device} -1 {self.lab.watchdog_seconds} -4 {2 * self.lab.watchdog_seconds} create")
        return device

    def start(self, *nodes: int) -> None:
        for i in nodes:
            self.lab.must(i, "systemctl start --no-block pacemaker")
        self.lab.until(lambda: len(self.lab.online()) == 2, 120, "both nodes are online")

    def runs_on(self, i: int) -> bool:
        return i in self.lab.boots and self.lab.succeeds(i, "test -e /run/app")

    def is_armed(self) -> bool:
        return self.lab.watchdogs[1].deadline is not None

    def reads(self, disk: str) -> bool:
        """Whether n1's sbd answers a message."""
        return self.lab.succeeds(2, f"sbd -d {disk} ping n1")

    def maintenance(self, is_on: bool) -> None:
        self.lab.must(2, f"crm_resource --wait && crm_attribute -n maintenance-mode -v {str(is_on).lower()}")

    def stop_in_maintenance(self) -> None:
        self.maintenance(True)
        self.lab.must(1, "systemctl stop pacemaker corosync")
        self.lab.until(lambda: not self.lab.succeeds(1, "systemctl is-active sbd"), 60, "sbd's unit stops")

    def assert_no_reset(self) -> None:
        time.sleep(1.5 * self.lab.watchdog_seconds)
        self.assertEqual(self.lab.switched_off, [])

    def test_a_node_that_has_left_its_service_running_is_reset_before_it_moves(self) -> None:
        self.stop_in_maintenance()
        self.assert_no_reset()
        self.maintenance(False)
        self.lab.until(lambda: self.runs_on(2), 120, "the service runs on n2")
        self.assertEqual(self.lab.switched_off, [(1, "reset")])

    def test_one_daemon_outlasts_restarts_and_ends_with_the_last_resource(self) -> None:
        daemon = self.lab.must(1, "cat /run/sbd.pid")
        self.stop_in_maintenance()
        self.start(1)
        self.lab.must(1, "systemctl restart corosync")
        self.start(1)
        self.assertEqual(self.lab.must(1, "cat /run/sbd.pid"), daemon)
        self.maintenance(False)
        self.lab.must(1, "crm_resource --wait && systemctl stop pacemaker")
        self.lab.until(lambda: not self.is_armed(), 30, "sbd stops the watchdog")
        self.assertEqual((self.lab.switched_off, self.runs_on(1), self.runs_on(2)), ([], False, True))

    def test_a_shutdown_in_maintenance_stops_the_watchdog(self) -> None:
        self.stop_in_maintenance()
        self.assertTrue(self.is_armed())
        self.lab.run(1, "systemctl poweroff")
        self.assert_no_reset()
        self.assertFalse(self.is_armed())

    def test_a_kept_daemon_moves_only_to_a_disk_that_it_can_read(self) -> None:
        other = self.new_disk("other")
        self.stop_in_maintenance()
        self.lab.must(1, "echo SBD_DEVICE=/dev/none >>/etc/default/sbd && ! systemctl start metronome")
        self.assertTrue(self.reads(self.disk))
        self.lab.must(1, f"echo SBD_DEVICE={other} >>/etc/default/sbd")
        self.start(1)
        self.assertTrue(self.reads(other))
        self.assert_no_reset()

    def test_a_daemon_that_ends_returns_without_a_restart_of_the_node(self) -> None:
        show = "systemctl show --value --property=MainPID metronome; cat /run/sbd.pid"
        node, daemon = self.lab.must(1, show).split()
        self.lab.must(1, f"kill {daemon}")
        self.assert_no_reset()
        after = self.lab.must(1, show).split()
        self.assertEqual(after[0], node)
        self.assertNotEqual(after[1], daemon)
        self.assertTrue(self.is_armed() and self.reads(self.disk))
