"""GFS2 and DLM on real kernels, set up as in docs/shared-storage.md."""
import unittest

from lab import Guests, group
from storage_page import SECONDS, follow, mounted, settle, start_cluster


class Gfs2(unittest.TestCase):
    def setUp(self) -> None:
        self.guests = Guests(2)

    def install(self) -> None:
        start_cluster(self.guests)
        follow(self.guests, "GFS2")
        self.wait_for_mounts(1, 2)

    def wait_for_mounts(self, *nodes: int) -> None:
        self.guests.until(lambda: mounted(self.guests, "/srv/shared") == list(nodes), SECONDS, f"mounted on {nodes}")
        settle(self.guests, nodes[0])

    def lose(self, lost: int, survivor: int) -> None:
        """The node loses power while it holds the lock of a file."""
        guests, file = self.guests, "/srv/shared/data"
        written = guests.must(lost, f"head -c 1M /dev/urandom >{file} && sync {file} && md5sum {file}")
        guests.power_off(lost)
        self.assertEqual(guests.must(survivor, f"md5sum {file} && echo more >>{file} && sync"), written)
        self.assertEqual(guests.fenced[-1:], [f"off n{lost} by n{survivor}"])
        settle(guests, survivor)

    @group("guests", "guests-ci")
    def test_recovery_after_a_lost_node(self) -> None:
        with self.guests:
            self.install()
            self.lose(2, survivor=1)

    @group("guests")
    def test_nodes_leave_and_return(self) -> None:
        with self.guests as guests:
            self.install()
            self.lose(1, survivor=2)
            guests.fenced.clear()
            guests.power_on(1)
            self.wait_for_mounts(1, 2)
            guests.run(2, "poweroff", seconds=20)
            guests.until(lambda: not guests.powered(2), SECONDS, "n2 is off")
            self.assertEqual(guests.must(1, "tail -c 5 /srv/shared/data && rm /srv/shared/data && sync"), "more\n")
            settle(guests, 1)
            self.assertEqual(guests.fenced, [])
