"""What has to hold after each operation."""
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from xml.etree import ElementTree

from ..host import Failure
from .cluster import HOME, PATIENCE, Cluster
from .ledger import Effects
from .operations import Trial

# How far the node's process may grow after its first audit. A coordinator needs up to 30 MiB more than others.
GROWTH = {"memory_kib": 49152, "descriptors": 12, "threads": 8}
DISK_KIB = 70 * 1024  # the journal rotates at 64 MiB
# Running monitors hold descriptors for a moment, so the lowest of four counts is taken. A leak is in all of them.
USAGE = """pid=$(systemctl show --value --property=MainPID metronome); cat /run/boot_id; echo $pid
awk '/^RssAnon/ { print $2 }' /proc/$pid/status
for _ in 1 2 3 4; do ls /proc/$pid/fd | wc -l; sleep 0.2; done | sort -n | sed -n 1p; ls /proc/$pid/task | wc -l
du -skc /var/lib/pacemaker /var/lib/metronome /run/metronome /dev/shm 2>/dev/null | awk 'END { print $1 }'"""


class Auditor:
    def __init__(self, cluster: Cluster) -> None:
        self.c = cluster
        self.usage: list[str] = []  # rows of: time, node, process, the keys of GROWTH, and disk
        self._first_usage: dict[str, dict[str, int]] = {}
        self._acknowledged: list[str] = []

    @contextmanager
    def writing(self, count: int) -> Iterator[None]:
        """Changes the configuration about once a second, and notes what was acknowledged."""
        ended = threading.Event()

        def write() -> None:
            for number in range(count):
                name, i = f"stamp-{time.time_ns()}", self.c.members[number % len(self.c.members)]
                if self.c.succeeds(i, f"crm_attribute --set-name stamps --name {name} --update 1", 10):
                    self._acknowledged.append(name)
                if ended.wait(1):
                    return
        thread = threading.Thread(target=write)
        thread.start()
        try:
            yield
        finally:
            ended.set()
            thread.join()

    def settle(self) -> None:
        """Starts what is down, and waits until everything runs, is shown so, and is monitored."""
        c, deadline = self.c, time.monotonic() + PATIENCE
        c.start_cluster(*c.members)
        for file in c.folder.glob("monitored.*"):
            file.unlink()
        while complaint := self._unsettled():
            if time.monotonic() > deadline:
                raise Failure(f"not within {PATIENCE} s: {complaint}")
            time.sleep(1)
            c.start_cluster(*(i for i in c.members if i not in c.boots))

    def _unsettled(self) -> str | None:
        c = self.c
        if not c.serves_from(c.members):
            return "all services run"
        running = {(name, i) for name in ("db", "primary", "disk", "web", "vm") for i in c.ledger.nodes(name)}
        for name, i in running:
            if name != "primary" and not (c.folder / f"monitored.n{i}.{name}").exists():
                return f"{name} is monitored on n{i}"
        coordinators = set()
        for i in c.members:
            status = self._status(i)
            if len(status.findall("nodes/node[@online='true'][@unclean='false'][@pending='false']")) != len(c.members):
                return f"n{i} shows all nodes online"
            if (shown := set(_roles(status))) != running:
                return f"the status on n{i} agrees with the machines about {shown ^ running}"
            coordinators |= {dc.get("name") for dc in status.iter("current_dc")}
        if len(coordinators) != 1 or "S_IDLE" not in c.run(1, f"crmadmin --status {coordinators.pop()} 2>&1").stdout:
            return "there is one coordinator, and it is idle"
        configurations = {c.run(i, "cibadmin --query --scope configuration").stdout for i in c.members}
        if len(configurations) != 1:
            return "all members have the same configuration"
        promise = f'name="watchdog" value="{2 * c.watchdog_seconds}"'
        if c.is_ours and c.has_watchdogs and configurations.pop().count(promise) != len(c.members):
            return "all members count as reset when they are lost"
        return None

    def _status(self, i: int) -> ElementTree.Element:
        result = self.c.run(i, "crm_mon --output-as=xml", seconds=20)
        return ElementTree.fromstring("<none/>" if result.returncode else result.stdout)

    def faults(self, t: Trial, effects: Effects, switched_off: list[tuple[int, str]]) -> Iterator[str]:
        """What the operation does not explain."""
        c = self.c
        yield from effects.faults
        yield from (f"a service was stopped on n{i}" for i in effects.stopped_on - set(t.may_stop_on))
        for i in t.needless(switched_off):
            yield f"n{i} was {' and '.join(how for node, how in switched_off if node == i)}"
        for failure in self._status(1).iter("failure"):
            if failure.attrib["op_key"].split("_")[0] not in t.may_fail:
                yield f"{failure.get('op_key')} has failed on {failure.get('node')}: {failure.get('exitreason')}"
        configuration = c.must(1, "cibadmin --query --scope crm_config")
        lost = [name for name in self._acknowledged if name not in configuration]
        yield from (f"the acknowledged change {name} IS LOST" for name in lost)
        for i in c.members if c.is_ours else []:
            yield from c.run(i, "journalctl --quiet --merge --output=cat --grep='panicked at'").stdout.splitlines()
            yield from self._growth(i)

    def _growth(self, i: int) -> Iterator[str]:
        boot, pid, *numbers, disk = self.c.must(i, USAGE).split()
        self.usage.append(",".join([f"{time.time():.0f}", f"n{i}", f"{boot[:8]}-{pid}", *numbers, disk]))
        if int(disk) > DISK_KIB:
            yield f"n{i} uses {disk} KiB of disk"
        usage = dict(zip(GROWTH, map(int, numbers), strict=True))
        first = self._first_usage.setdefault(boot + pid, usage)
        yield from (f"{key} on n{i} grew from {first[key]} to {usage[key]}"
                    for key, limit in GROWTH.items() if usage[key] - first[key] > limit)

    def reset(self) -> None:
        """Clears failures and written changes, and moves the services home, so that both stacks begin alike."""
        c = self.c
        if self._acknowledged:
            c.must(1, """cibadmin --delete --xml-text '<cluster_property_set id="stamps"/>'""")
            self._acknowledged.clear()
        if "fail-count-" in c.must(1, "cibadmin --query --scope status") or self._status(1).findall("failures/*"):
            c.must(1, "crm_resource --cleanup")
            self.settle()
        away = {resource: HOME[name] for name, resource in (("web", "dbs --promoted"), ("vm", "vm"))
                if c.ledger.nodes(name) != [HOME[name]]}
        for resource, i in away.items():
            c.must(1, f"crm_resource --move --node n{i} --resource {resource}")
        c.wait(lambda: all(c.ledger.nodes(name) == [i] for name, i in HOME.items()), "the services move home")
        for resource in away:
            c.must(1, f"crm_resource --clear --resource {resource}")
        if away:
            self.settle()


def _roles(status: ElementTree.Element) -> Iterator[tuple[str, int]]:
    for resource in status.findall("resources//resource[@failed='false'][@resource_agent='ocf:lab:service']"):
        for node in resource:
            i = int(node.attrib["name"][1:])
            yield resource.attrib["id"].split(":")[0], i
            if resource.get("role") == "Promoted":
                yield "primary", i
