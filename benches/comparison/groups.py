"""The groups of rows: which benchmark measures one round of each, and how its output is read."""
import re
import shutil
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from .machine import ROOT, Failure, benchmark, is_root, output
from .tables import Row

Figures = dict[Row, float]
# Takes the program, and whether the peer's figures are wanted. Returns Metronome's figures and the peer's.
Round = Callable[[Path, bool], tuple[Figures, Figures]]

PEERS = ROOT / "benches/peers"
# Programs and files, by the Debian package that has them.
PACKAGES = {
    "corosync": "corosync",
    "corosync-qdevice": "corosync-qdevice",
    "corosync-qnetd": "corosync-qnetd",
    "etcd-server": "etcd",
    "gcc": "cc",
    "iproute2": "ip",
    "pacemaker": "pacemakerd",
    "pacemaker-cli-utils": "crm_simulate",
    "pacemaker-resource-agents": "/usr/lib/ocf/resource.d/pacemaker/Dummy",
    "sbd": "sbd",
}


def _numbers(pattern: str, text: str) -> list[float]:
    """The groups of the first line that matches, in which each `#` stands for a positive number."""
    found = re.search(pattern.replace("#", r"(\d[\d,.]*)"), text, re.MULTILINE)
    numbers = [float(number.replace(",", "")) for number in found.groups() if number] if found else []
    if not numbers or 0 in numbers:
        raise Failure(f"no result matches '{pattern}' in:\n{text}")
    return numbers


def _sides(pairs: dict[Row, list[float]]) -> tuple[Figures, Figures]:
    return {row: pair[0] for row, pair in pairs.items()}, {row: pair[1] for row, pair in pairs.items()}


def failover(metronome: Path, with_peer: bool) -> tuple[Figures, Figures]:
    def side(stack: str) -> Figures:
        text = benchmark(PEERS / "failover.py", metronome, stack)
        failures = {"killed": "all processes of a node are killed", "power-loss": "a node loses power and is fenced"}
        return {Row(label, "s"): _numbers(f"^{name} #", text)[0] for name, label in failures.items()}

    return side("metronome"), side("pacemaker") if with_peer else {}


def watchdog(metronome: Path, with_peer: bool) -> tuple[Figures, Figures]:
    def seconds(stack: str, shape: str) -> float:
        return _numbers("^power-loss #", benchmark(PEERS / "watchdog_failover.py", metronome, stack, shape))[0]

    ours, theirs = {}, {}
    for shape, nodes in {"three": "three nodes", "arbiter": "two nodes and an arbiter"}.items():
        rows = {"built-in": Row(f"{nodes}, built-in watchdog", "s"), "sbd": Row(f"{nodes}, diskless sbd", "s")}
        ours.update({row: seconds(stack, shape) for stack, row in rows.items()})
        if with_peer:
            theirs.update(dict.fromkeys(rows.values(), seconds("pacemaker", shape)))
    return ours, theirs


def scheduler(metronome: Path, with_peer: bool) -> tuple[Figures, Figures]:
    row = Row("2,000 instances on 16 nodes, after losing one", "s")
    options = ["--nodes", "16", "--instances", "2000", "--state", "one-node-lost", *(["--peer"] if with_peer else [])]
    text = benchmark(metronome, "bench", "schedule", *options)
    # Release 0.5.0 prints two times after that for parsing: reading the CIB, and deciding.
    _parse, *plan = _numbers(r"one-node-lost +\S+ +#s +#s(?: +#s)?", text)
    return {row: sum(plan)}, {row: _numbers("crm_simulate: # secs", text)[0]} if with_peer else {}


def ring(metronome: Path, with_peer: bool) -> tuple[Figures, Figures]:
    def side(name: str) -> Figures:
        text = benchmark(metronome, "bench", "ring", "--sizes", "64", "--seconds", "2", "--only", name)
        rate, latency = _numbers(rf"^{name} +64 +# +\S+ +#", text)
        return {Row("ordered 64-byte messages", "messages/s"): rate, Row("their latency", "µs"): latency}

    return side("metronome"), side("corosync") if with_peer else {}


def libcpg(metronome: Path, _with_peer: bool) -> tuple[Figures, Figures]:
    text = benchmark(PEERS / "cpg_sockets.py", metronome, "0.5", "1")
    pairs = {}
    for transport in "knet", "udpu":
        for size in 64, 4096:
            numbers = _numbers(rf"^{transport} +{size} +# +# +\S+ +# +# +# +#", text)
            pairs[Row(f"{transport}, {size:,} bytes: throughput", "messages/s")] = numbers[0:2]
            pairs[Row(f"{transport}, {size:,} bytes: latency", "µs")] = numbers[2:4]
            pairs[Row(f"{transport}, {size:,} bytes: reply", "µs")] = numbers[4:6]
    return _sides(pairs)


def etcd(bench: Path, _with_peer: bool) -> tuple[Figures, Figures]:
    loads = {
        "1-at-leader": "1 client at the leader",
        "64-at-leader": "64 clients at the leader",
        "64-at-all": "64 clients at all members",
    }
    faults = [f"{role}-{fault}" for role in ("leader", "follower") for fault in ("killed", "paused", "slow")]
    # The members' data must be on a disk, which /tmp may not be.
    text = benchmark(bench, "--rounds", "1", "--rows", ",".join([*loads, *faults]), "--directory", ROOT / "target/tmp")

    def pair(name: str, metric: str) -> list[float]:
        return _numbers(rf"^\| `{name}` \| {metric} \| #(?: ms)? \| #", text)

    pairs = {}
    for name, label in loads.items():
        pairs[Row(f"{label}: throughput", "writes/s")] = pair(name, "writes/s")
        pairs[Row(f"{label}: p99 latency", "ms")] = pair(name, "p99")
    for name in faults:
        pairs[Row(f"{name.replace('-', ' ')}: longest gap", "ms")] = pair(name, "longest gap")
    return _sides(pairs)


def openraft(bench: Path, _with_peer: bool) -> tuple[Figures, Figures]:
    text = benchmark(bench, "--bench", "--seconds", "0.5")
    pairs = {}
    for size in 64, 1000:
        for clients in 1, 64, 1024:
            row = Row(f"{size:,} bytes, {clients:,} client{'s' if clients > 1 else ''}", "commands/s")
            pairs[row] = _numbers(rf"^ *{size} +{clients} +3 \| +# [^|]*\| +#", text)
    return _sides(pairs)


def _version(text: str, after: str) -> str:
    found = re.search(rf"{after}\D*(\d+(?:\.\d+)+)", text)
    return found[1] if found else "of unknown version"


# How to find the version of each peer.
VERSIONS: dict[str, Callable[[], str]] = {
    "Pacemaker": lambda: _version(output("crm_simulate", "--version"), "Pacemaker"),
    "Corosync": lambda: _version(output("corosync", "-v"), "version"),
    "etcd": lambda: _version(output("etcd", "--version"), "etcd Version"),
    "openraft": lambda: _version((ROOT / "Cargo.lock").read_text(), 'name = "openraft"'),
}


@dataclass(frozen=True)
class Group:
    measure: Round
    heading: str  # of its section in docs/measurements.md
    peer: str
    program: str = "metronome"
    rounds: int = 5
    packages: tuple[str, ...] = ()
    needs_root: bool = False

    def missing(self) -> list[str]:
        packages = [f"the package {name}" for name in self.packages if not shutil.which(PACKAGES[name])]
        return packages + (["root"] if self.needs_root and not is_root() else [])


_RING = "corosync", "gcc", "iproute2"
_CLUSTER = "corosync", "iproute2", "pacemaker", "pacemaker-cli-utils", "pacemaker-resource-agents"
_WATCHDOG = *_CLUSTER, "corosync-qdevice", "corosync-qnetd", "sbd"
# The rounds of `failover` and `etcd` take a minute each, and those of `watchdog` six.
GROUPS = {
    "failover": Group(failover, "Failover", "Pacemaker", rounds=3, packages=_CLUSTER, needs_root=True),
    "watchdog": Group(watchdog, "Failover with watchdogs", "Pacemaker", rounds=3, packages=_WATCHDOG, needs_root=True),
    "scheduler": Group(scheduler, "Scheduler", "Pacemaker", packages=("pacemaker-cli-utils",)),
    "ring": Group(ring, "Ring", "Corosync", packages=_RING, needs_root=True),
    "libcpg": Group(libcpg, "Through Corosync's libraries", "Corosync", packages=_RING, needs_root=True),
    "etcd": Group(etcd, "Compared with etcd", "etcd", program="etcd", rounds=3, packages=("etcd-server",)),
    "openraft": Group(openraft, "Commands on replicated state", "openraft", program="replicated"),
}
