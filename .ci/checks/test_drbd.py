"""DRBD on real kernels, set up as in docs/shared-storage.md."""
import itertools
import threading
import unittest
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from lab import Guests, group
from storage_page import SECONDS, follow, mounted, primary, settle, start_cluster

CLIENT = "mariadb --host=10.96.0.100 --user=client --password=secret --skip-ssl --skip-column-names shop --execute"


@group("guests", "guests-ci")
class Failover(unittest.TestCase):
    def test_the_primary_loses_power(self) -> None:
        with Guests(2) as guests:
            start_cluster(guests)
            follow(guests, "The mirror")
            old = primary(guests)
            written = guests.must(old, "head -c 1M /dev/urandom >/srv/store/data && sync && md5sum /srv/store/data")
            guests.power_off(old)
            new = primary(guests)
            self.assertEqual(guests.fenced, [f"off n{old} by n{new}"])
            self.assertEqual(guests.must(new, "md5sum /srv/store/data"), written)
            self.assertIn("peer is fenced", guests.must(new, "journalctl -t crm-fence-peer.sh"))
            settle(guests, new)


@group("guests")
class Database(unittest.TestCase):
    """The table "Failure handling". A client writes during each event, and no committed row may be missing after."""

    def test_no_committed_row_is_lost(self) -> None:
        with Guests(2) as self.guests:
            self.install()
            for event in (self.standby, self.reboot, self.poweroff, self.power_loss, self.power_loss_of_both,
                          self.cut_link):
                self.survive(event)

    def install(self) -> None:
        start_cluster(self.guests)
        follow(self.guests, "The mirror")
        follow(self.guests, "The database")
        self.guests.must(primary(self.guests), "mariadb", """create database shop;
            create table shop.orders (id int primary key); grant all on shop.* to client identified by 'secret';
            flush tables""")
        self.guests.all("sync")
        self.ids = itertools.count()
        self.committed: set[int] = set()

    def survive(self, event: Callable[[int, int], None]) -> None:
        old = primary(self.guests)
        self.guests.fenced.clear()
        event(old, 3 - old)
        self.recover()
        self.compare(primary(self.guests))
        is_lost = event in (self.power_loss, self.cut_link)
        self.assertEqual(self.guests.fenced, [f"off n{old} by n{3 - old}"] if is_lost else [])
        print(f"{event.__name__}: all {len(self.committed)} committed rows are there", flush=True)

    def insert(self, i: int) -> bool:
        row = next(self.ids)
        if done := self.guests.succeeds(i, f"{CLIENT} 'insert into orders values ({row})'", 30):
            self.committed.add(row)
        return done

    @contextmanager
    def writing(self, i: int) -> Iterator[None]:
        """A client on guest i inserts rows, from before the block until its end."""
        def write() -> None:
            while not stop.wait(0.5 if self.insert(i) else 5):
                pass

        stop, client, before = threading.Event(), threading.Thread(target=write), len(self.committed)
        client.start()
        try:
            self.guests.until(lambda: len(self.committed) > before + 2, SECONDS, "the client writes")
            yield
        finally:
            stop.set()
            client.join()

    def compare(self, i: int) -> None:
        """Waits until the database runs on guest i, and looks for the committed rows."""
        self.guests.until(lambda: mounted(self.guests, "/srv/store") == [i], SECONDS, f"n{i} is the primary")
        settle(self.guests, i)
        self.assertTrue(self.insert(i))
        committed = self.committed.copy()
        found = set(map(int, self.guests.must(i, f"{CLIENT} 'select id from orders'").split()))
        self.assertEqual(committed - found, set())

    def has_constraint(self, i: int) -> bool:
        return "drbd-fence-by-handler" in self.guests.must(i, "cibadmin -Q -o constraints")

    def recover(self) -> None:
        guests = self.guests
        guests.power_on(1, 2)
        guests.until(lambda: guests.succeeds(1, "grep UpToDate/UpToDate /proc/drbd"), SECONDS, "DRBD is in sync")
        guests.until(lambda: not self.has_constraint(1), SECONDS, "the handler has removed its constraint")

    def standby(self, old: int, new: int) -> None:
        with self.writing(new):
            self.guests.must(old, "crm node standby")
            self.compare(new)
        self.guests.must(old, "crm node online")

    def reboot(self, old: int, new: int) -> None:
        boots = self.guests.boots(old)
        with self.writing(new):
            self.guests.run(old, "reboot", seconds=20)
            self.guests.until(lambda: self.guests.boots(old) > boots, SECONDS, "the guest reboots")
        self.compare(new)

    def poweroff(self, old: int, new: int) -> None:
        with self.writing(new):
            self.guests.run(old, "poweroff", seconds=20)
            self.guests.until(lambda: not self.guests.powered(old), SECONDS, "the guest is off")
        self.compare(new)

    def power_loss(self, old: int, new: int) -> None:
        with self.writing(new):
            self.guests.power_off(old)
        self.compare(new)

    def power_loss_of_both(self, old: int, other: int) -> None:
        with self.writing(other):
            self.guests.power_off(old, other)

    def cut_link(self, old: int, outdated: int) -> None:
        guests = self.guests
        with self.writing(outdated):
            guests.cut_replication.add(old)
            guests.until(lambda: self.has_constraint(outdated), SECONDS, "the handler has added its constraint")
            self.compare(old)
            self.assertIn("peer is reachable", guests.must(old, "journalctl -b -t crm-fence-peer.sh"))
            guests.power_off(old)
        guests.until(lambda: guests.fenced, SECONDS, "the primary is fenced")
        settle(guests, outdated)
        self.assertEqual(guests.must(outdated, "drbdadm role store"), "Secondary/Unknown\n")
        guests.cut_replication.clear()
