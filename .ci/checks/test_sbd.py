"""sbd with Debian's settings and a watchdog, set up as in docs/shared-storage.md."""
import time
import unittest

from lab import Guests, group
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
