"""Runs random operations on real clusters with our packages, audits each, and compares it with Pacemaker's run.

A seed fixes the operations and their choices, but not the timing. `--first N --count 1` repeats one of them.
"""
import argparse
import os
import random
import shutil
import signal
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from ..settings import packages
from .audit import GROWTH, Auditor
from .cluster import SHAPES, STACKS, Cluster
from .ledger import Effects
from .operations import NOT_FOR, OPERATIONS, Trial

# What may be more than with Pacemaker, for the reasons in docs/differences.md.
EXPECTED = {("maintenance", "moves")}


@dataclass
class Outcome:
    name: str
    effects: Effects
    fencings: int
    faults: list[str]
    has_recovered: bool
    needless: int = 0  # resets and fencings that the operation does not explain

    def counts(self) -> dict[str, int]:
        return {"fencings": self.fencings, "moves": self.effects.moves, "interruptions": self.effects.interruptions}


class Soak:
    """The operations of one stack on one shape of cluster."""

    def __init__(self, stack: str, shape: str, options: argparse.Namespace, ended: threading.Event) -> None:
        self.stack, self.shape, self.options, self.ended = stack, shape, options, ended
        self.outcomes: dict[int, Outcome] = {}

    def name_of(self, number: int) -> str:
        """Each round has every operation once."""
        names = [name for name in self.options.only or OPERATIONS if (name, self.shape) not in NOT_FOR]
        lap, place = divmod(number, len(names))
        return random.Random(f"{self.options.seed} {self.shape} {lap}").sample(names, len(names))[place]

    def run(self) -> None:
        numbers = list(range(self.options.first, self.options.first + self.options.count))
        while numbers and not self.ended.is_set():
            with Cluster(self.stack, self.shape) as cluster:
                auditor = Auditor(cluster)
                cluster.form()
                auditor.settle()
                while numbers and not self.ended.is_set() and self.perform(numbers.pop(0), cluster, auditor):
                    pass

    def perform(self, number: int, c: Cluster, auditor: Auditor) -> bool:
        """Returns whether the cluster can be used further."""
        name, t = self.name_of(number), Trial(f"{self.options.seed} {self.shape} {number}", c.members)
        began = time.time()
        faults: list[str] = []
        outcome = self.outcomes[number] = Outcome(name, Effects(), 0, faults, has_recovered=False)
        try:
            auditor.reset()
            faults += c.ledger.take_effects().faults + [f"n{i} was {how} beforehand" for i, how in c.switched_off]
            c.switched_off.clear()
            began = time.time()
            with auditor.writing(t.choose(0, 0, 8)):
                OPERATIONS[name](c, t)
            auditor.settle()
            outcome.effects = c.ledger.take_effects()
            faults += auditor.faults(t, outcome.effects, c.switched_off)
            outcome.has_recovered = True
        except AssertionError as error:
            faults += [str(error), *c.ledger.take_effects().faults]
        # A reset can also be the reason why the operation has not ended.
        outcome.fencings, outcome.needless = len(c.switched_off), t.needless(c.switched_off).total()
        counts = ", ".join(f"{count} {what}" for what, count in outcome.counts().items())
        print(f"{self.stack} {self.shape} {number} {name} {t.choices}: {'FAILED' if faults else 'ok'} "
              f"in {time.time() - began:.0f} s, {counts}, {outcome.needless} needless resets, "
              f"{outcome.effects.seconds_down:.0f} s down"
              + "".join(f"\n    {fault}" for fault in faults[:8]), flush=True)
        self.save(f"{number}-{name}", began, c, auditor)
        c.switched_off.clear()
        return outcome.has_recovered

    def save(self, name: str, began: float, c: Cluster, auditor: Auditor) -> None:
        folder: Path = self.options.out / f"{self.stack}-{self.shape}" / name
        folder.mkdir(parents=True, exist_ok=True)
        shutil.copy(c.ledger.path, folder)
        for i in c.nodes:
            (folder / f"n{i}.log").write_text(c.log(i, since=began))
        with (folder.parent / "usage.csv").open("a") as file:
            header = [] if file.tell() else [",".join(["time", "node", "process", *GROWTH, "disk_kib"])]
            file.writelines(row + "\n" for row in header + auditor.usage)
        auditor.usage.clear()


def differences(ours: Soak, theirs: Soak) -> Iterable[str]:
    for number in sorted(ours.outcomes.keys() & theirs.outcomes.keys()):
        here, there = ours.outcomes[number], theirs.outcomes[number]
        for what, count in here.counts().items():
            if there.has_recovered and count > there.counts()[what] and (here.name, what) not in EXPECTED:
                yield (f"{ours.stack} {ours.shape} {number} {here.name}: {count} {what}, "
                       f"with Pacemaker {there.counts()[what]}")


def report(soaks: dict[tuple[str, str], Soak]) -> bool:
    """Prints the totals, and returns whether our stack has passed. Pacemaker's faults are only counted."""
    wrong: list[str] = []
    for (stack, shape), soak in soaks.items():
        outcomes = soak.outcomes.values()
        failed = [f"{stack} {shape} {number} {it.name}: {it.faults[0]}"
                  for number, it in soak.outcomes.items() if it.faults]
        print(f"{stack} {shape}: {len(outcomes)} operations, {len(failed)} failed, "
              f"{sum(it.fencings for it in outcomes)} fencings, {sum(it.effects.moves for it in outcomes)} moves, "
              f"{sum(it.effects.interruptions for it in outcomes)} interruptions, "
              f"{sum(it.effects.seconds_down for it in outcomes):.0f} s down")
        resets = Counter(it.name for it in outcomes for _ in range(it.needless))
        print(f"    needless resets: {', '.join(f'{count} in {name}' for name, count in resets.items()) or 'none'}")
        if stack != "pacemaker":
            wrong += [*failed, *(differences(soak, soaks["pacemaker", shape]) if ("pacemaker", shape) in soaks else [])]
    print("".join(f"WRONG: {line}\n" for line in wrong), end="")
    return not wrong


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", metavar="BINARY", help="metronome, with the feature pacemaker-remote")
    parser.add_argument("--packages", metavar="DIR", help="our packages; by default they are built from BINARY")
    parser.add_argument("--stacks", nargs="+", choices=STACKS, default=STACKS[:1], help="by default the first")
    parser.add_argument("--shapes", nargs="+", choices=SHAPES, default=SHAPES[:2],
                        help="by default the first two; they all run at the same time")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--first", type=int, default=0, help="the number of the first operation")
    parser.add_argument("--count", type=int, default=100, help="how many operations each cluster gets")
    parser.add_argument("--minutes", type=float, help="begin no operation after this time")
    parser.add_argument("--only", nargs="+", choices=OPERATIONS, metavar="NAME", help=", ".join(OPERATIONS))
    parser.add_argument("--out", type=Path, help="the directory for logs; by default a new temporary one")
    options = parser.parse_args()
    if os.geteuid() != 0:
        parser.error("the soak test needs root")
    given = {"METRONOME": options.binary, "PACKAGES": options.packages}
    os.environ.update({name: value for name, value in given.items() if value})
    options.out = options.out or Path(tempfile.mkdtemp(prefix="soak-"))
    packages()
    ended = threading.Event()
    for number in signal.SIGTERM, signal.SIGINT, signal.SIGALRM:
        signal.signal(number, lambda *_: ended.set())
    signal.alarm(round(60 * (options.minutes or 0)))
    soaks = {(stack, shape): Soak(stack, shape, options, ended) for shape in options.shapes for stack in options.stacks}
    with ThreadPoolExecutor(len(soaks)) as pool:
        list(pool.map(Soak.run, soaks.values()))
    has_passed = report(soaks)
    print(f"The logs are in {options.out}")
    return 0 if has_passed else 1
