"""Runs the checks in .ci/checks, and installs the Debian packages that they need."""
import argparse
import os
import signal
import sys
import unittest
from collections.abc import Callable, Iterator
from typing import TypeVar

from .host import PROJECT
from .images import STACKS

GROUPS = ("namespaces", "guests", "guests-ci", "rehearsal", "moving", "remote")
T = TypeVar("T")


def group(*names: str) -> Callable[[T], T]:
    """Puts a test method or class into some of the `GROUPS`. Without this it is in "namespaces"."""
    if unknown := set(names) - set(GROUPS):
        raise ValueError(f"unknown groups: {unknown}")

    def mark(check: T) -> T:
        check.groups = names  # type: ignore[attr-defined]
        return check
    return mark


def _groups(check: unittest.TestCase) -> tuple[str, ...]:
    method = getattr(check, check.id().rpartition(".")[2])
    return getattr(method, "groups", getattr(check, "groups", ("namespaces",)))


def _matches(check: unittest.TestCase, name: str) -> bool:
    return name in (_groups(check) if name in GROUPS else check.id())


def _flatten(suite: unittest.TestSuite) -> Iterator[unittest.TestCase]:
    for item in suite:
        yield from _flatten(item) if isinstance(item, unittest.TestSuite) else [item]


def _select(names: list[str]) -> list[unittest.TestCase]:
    loader = unittest.TestLoader()
    checks = list(_flatten(loader.discover(str(PROJECT / ".ci/checks"))))
    if loader.errors:
        sys.exit("\n".join(map(str, loader.errors)))
    for name in names:
        if not any(_matches(check, name) for check in checks):
            sys.exit(f"no check matches {name}: see --list")
    return [check for check in checks if not names or any(_matches(check, name) for name in names)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", metavar="BINARY", nargs="?", help="metronome; guests need an optimised build")
    parser.add_argument("names", metavar="NAME", nargs="*",
                        help=f"a group ({', '.join(GROUPS)}), or a part of a check's name; by default all checks")
    parser.add_argument("--packages", metavar="DIR", help="our packages; by default they are built from BINARY")
    parser.add_argument("--stack", choices=STACKS, help="what guests run; by default in-place")
    parser.add_argument("--list", action="store_true", help="print the checks and their groups")
    arguments = parser.parse_intermixed_args()
    given = {"METRONOME": arguments.binary, "PACKAGES": arguments.packages, "STACK": arguments.stack}
    os.environ.update({name: value for name, value in given.items() if value})
    checks = _select(arguments.names)
    if arguments.list:
        for check in checks:
            print(check.id(), *_groups(check))
        return 0
    if not os.path.isfile(arguments.binary or ""):
        parser.error("the first argument must be the path of the metronome binary")
    if os.geteuid() != 0:
        parser.error("the checks need root")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that `timeout` leaves nothing running
    result = unittest.TextTestRunner(sys.stdout, verbosity=2).run(unittest.TestSuite(checks))
    return 0 if result.wasSuccessful() else 1
