#!/usr/bin/env python3
"""Compares a release build with Pacemaker, Corosync, etcd and openraft, and prints the tables of docs/measurements.md.

In each round the contestants take turns. A cell is the median of the rounds, with their range. Ratios are taken within
a round, and are bold where Metronome is slower. A group that cannot be measured is named, and the exit status is 1.
"""
import argparse
import os
import sys
from collections import defaultdict
from pathlib import Path

from comparison import builds, machine
from comparison.builds import Build
from comparison.groups import GROUPS, VERSIONS, Group
from comparison.machine import Failure
from comparison.tables import Row, Samples, table

BASELINE = "0.6.0"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("groups", nargs="*", metavar="GROUP", help=f"any of {', '.join(GROUPS)}; by default all")
    parser.add_argument("--rounds", type=int, metavar="N", help="by default 5, and 3 for failover, watchdog and etcd")
    parser.add_argument("--baseline", action="store_true",
                        help=f"also measure release {BASELINE}, and mark rows that are over 10 %% worse")
    parser.add_argument("--prebuilt", type=Path, metavar="PATH",
                        help="do not build: use this binary, or the programs in a directory such as target/release")
    parser.add_argument("--prebuilt-baseline", type=Path, metavar="PATH", help="the same for --baseline; implies it")
    parser.add_argument("--build-only", action="store_true", help="build, and measure nothing")
    parser.add_argument("--allow-busy", action="store_true", help="measure on a busy machine; the results say so")
    options = parser.parse_args()
    if unknown := [name for name in options.groups if name not in GROUPS]:
        parser.error(f"unknown group '{unknown[0]}': choose from {', '.join(GROUPS)}")
    if options.rounds is not None and options.rounds < 1:
        parser.error("--rounds must be at least 1")
    return options


def measure(group: Group, rounds: int, ours: Path, baseline: Path | None) -> dict[Row, Samples]:
    rows: dict[Row, Samples] = defaultdict(Samples)

    def measure_ours() -> None:
        own, peer = group.measure(ours, True)
        for row, figure in own.items():
            rows[row].ours.append(figure)
            rows[row].peer.append(peer[row])

    def measure_baseline() -> None:
        if baseline:
            for row, figure in group.measure(baseline, False)[0].items():
                rows[row].baseline.append(figure)

    turns = [measure_ours, measure_baseline]
    for number in range(1, rounds + 1):
        print(f"{group.heading}: round {number} of {rounds}", file=sys.stderr)
        for turn in turns:
            turn()
        turns.reverse()
    return rows


def section(group: Group, options: argparse.Namespace, ours: Build, baseline: Build | None) -> str:
    if missing := group.missing():
        raise Failure(f"needs {', '.join(missing)}")
    for build in filter(None, [ours, baseline]):
        if group.program not in build.programs:
            raise Failure(f"the benchmark `{group.program}` is missing from {build.description}")
    if not options.allow_busy:
        machine.require_idle()
    peer, rounds = f"{group.peer} {VERSIONS[group.peer]()}", options.rounds or group.rounds
    rows = measure(group, rounds, ours.programs[group.program], baseline.programs[group.program] if baseline else None)
    return f"{table(rows, peer, BASELINE)}\n\nRounds: {rounds}."


def build(options: argparse.Namespace) -> tuple[Build, Build | None]:
    ours = builds.prebuilt(options.prebuilt) if options.prebuilt else builds.today()
    if options.prebuilt_baseline:
        return ours, builds.prebuilt(options.prebuilt_baseline)
    return ours, builds.released(BASELINE) if options.baseline else None


def compare(options: argparse.Namespace) -> bool:
    """Returns whether all groups were measured."""
    groups = [GROUPS[name] for name in options.groups or GROUPS]
    for group in groups:
        if missing := group.missing():
            print(f"warning: '{group.heading}' needs {', '.join(missing)}", file=sys.stderr)
    ours, baseline = build(options)
    if options.build_only:
        return True
    if not options.allow_busy:
        machine.require_idle()
    print(f"- Machine: {machine.description()}, {'**busy** (`--allow-busy`)' if options.allow_busy else 'idle'}")
    print(f"- Metronome: {ours.description}", flush=True)
    if baseline:
        print(f"- Baseline: {baseline.description}", flush=True)
    is_complete = True
    for group in groups:
        try:
            text = section(group, options, ours, baseline)
        except Failure as failure:
            text, is_complete = f"**Not measured:** {failure}", False
        print(f"\n## {group.heading}\n\n{text}", flush=True)
    return is_complete


if __name__ == "__main__":
    os.environ["PATH"] += ":/usr/sbin"  # Pacemaker's tools, also for other users than root
    try:
        sys.exit(0 if compare(parse_options()) else 1)
    except Failure as error:
        sys.exit(f"error: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
