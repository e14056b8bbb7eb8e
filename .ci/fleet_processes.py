#!/usr/bin/env python3
"""Fleets of three real processes, across releases and behind packet filters.

    .ci/fleet_processes.py MEMBER [PART...]     MEMBER is the built example line_member

upgrade   a fleet is upgraded member by member, rolled back and upgraded again, while writes go on. It starts with
          the last release
mtu       fleets work on paths that drop large packets. Needs root and nftables
blocked   the view says where UDP is blocked, and blames no member that is off. Needs root and nftables

A PART may also be the beginning of the name of a case. As root, each case has a network namespace of its own.
"""

import itertools
import os
import re
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SECRET = "a secret of the checks, 32 bytes"
TIMEOUT = 40
# Less than the interval of the periodic MTU search, which must not be what repairs a path.
RECOVERY = 20
UNREADABLE = re.compile(r"cannot (be )?(read|used?|decode)|unreadable|malformed|not underst|damaged|diverge|panicked")


class Failed(Exception):
    """A check does not hold."""


def require(holds: object, otherwise: str) -> None:
    if not holds:
        raise Failed(otherwise)


def until(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not holds():
        require(time.monotonic() < deadline, f"not within {TIMEOUT} s: {what}")
        time.sleep(0.1)


def build_released() -> Path | None:
    """Compiles the example against the last release. Returns None if the clone lacks the history."""
    found = subprocess.run([ROOT / ".ci/released", "member"], stdout=subprocess.PIPE, text=True, check=False)
    if found.returncode == 3:
        return None
    found.check_returncode()
    return Path(found.stdout.strip())


class Member:
    """A name, an address and a state directory, and the process that has them at the moment."""

    def __init__(self, number: int, folder: Path) -> None:
        self.name, self.ip = f"n{number}", f"127.0.0.{number}"
        with socket.socket(type=socket.SOCK_DGRAM) as free:
            free.bind((self.ip, 0))
            self.address = f"{self.ip}:{free.getsockname()[1]}"
        self.directory, self.log = folder / self.name, folder / f"{self.name}.log"
        self.log.touch()
        self.process: subprocess.Popen[str] | None = None
        self.lock = threading.Lock()

    def ask(self, command: str) -> str | None:
        """The answer, or None if the member is off or reports an error."""
        with self.lock:
            if not (self.process and self.process.stdin and self.process.stdout):
                return None
            require(self.process.poll() is None, f"{self.name} has ended by itself")
            print(command, file=self.process.stdin, flush=True)
            require(select.select([self.process.stdout], [], [], TIMEOUT)[0], f"{self.name} hangs at '{command}'")
            status, _, answer = str(self.process.stdout.readline()).strip().partition(" ")
            return answer if status == "ok" else None

    def insist(self, command: str) -> str:
        """Repeats an idempotent command until it succeeds."""
        deadline = time.monotonic() + TIMEOUT
        while (answer := self.ask(command)) is None:
            require(time.monotonic() < deadline, f"{self.name} refuses '{command}'")
            time.sleep(0.1)
        return answer

    def says(self, text: str) -> None:
        until(f"the view of {self.name} has '{text}'", lambda: text in self.insist("view"))

    def stop(self, *, kill: bool = False) -> None:
        with self.lock:
            if self.process:
                if kill:
                    self.process.kill()
                self.process.communicate(timeout=TIMEOUT)
                status, self.process = self.process.returncode, None
                require(kill or status == 0, f"{self.name} has ended with status {status}")


class Fleet:
    """Three members. `enter` is the command that enters their network namespace, if they have one."""

    def __init__(self, program: Path, folder: Path, enter: list[str]) -> None:
        self.program, self.enter, self.secret = program, enter, ""
        self.members = [Member(number, folder) for number in (1, 2, 3)]

    def start(self, *members: Member, program: Path | None = None) -> None:
        listed = [f"{member.name}={member.address}" for member in self.members]
        for member in members or self.members:
            command = [*self.enter, str(program or self.program), member.name, str(member.directory), self.secret]
            with member.log.open("a") as log:
                pipe = subprocess.PIPE
                member.process = subprocess.Popen(command + listed, stdin=pipe, stdout=pipe, stderr=log, text=True)

    def wait_for_all(self) -> None:
        for member in self.members:
            member.says("here: n1, n2, n3; they can act")
            member.insist("words")

    def filter(self, rule: str, hook: str = "input") -> None:
        """Replaces the rule of the packet filter."""
        require(self.enter, "packet filters need a network namespace")
        chain = f"chain c {{\ntype filter hook {hook} priority 0\n{rule}\n}}"
        rules = f"table inet fleet\ndelete table inet fleet\ntable inet fleet {{\n{chain}\n}}\n"
        subprocess.run([*self.enter, "nft", "-f", "-"], input=rules, text=True, check=True)


class Load:
    """Writes through all members, and records what was acknowledged and which tokens were held."""

    def __init__(self, fleet: Fleet) -> None:
        self.members = fleet.members
        self.done: dict[str, list[str]] = {"put": [], "send": [], "post": [], "append": []}
        self.tokens: list[tuple[tuple[int, ...], str]] = []
        self.rounds = dict.fromkeys(self.members, 0)
        self.stopped = threading.Event()

    def run(self) -> None:
        for number, member in enumerate(itertools.cycle(self.members)):
            if self.stopped.wait(0.01):
                return
            word, size, complete = f"w{number}", 20 if number % 20 else 3000, True
            for verb, done in self.done.items():
                if member.ask(f"put {word} {size}" if verb == "put" else f"{verb} {word}") is None:
                    complete = False
                else:
                    done.append(word)
            self.rounds[member] += complete
            if token := member.ask("token"):
                self.tokens.append((tuple(map(int, token.split("."))), member.name))

    def wait_for_progress(self) -> None:
        rounds, tokens = dict(self.rounds), len(self.tokens)
        until("all members write", lambda: all(self.rounds[member] >= rounds[member] + 5 for member in rounds))
        until("a member holds the turn", lambda: len(self.tokens) > tokens)

    def check_copies(self) -> None:
        for member in self.members:
            keys, words = set(self.done["put"]), list(self.done["append"])
            lost = keys - set(member.insist("keys").split())
            require(not lost, f"{member.name} has lost the entries {sorted(lost)}")
            check_sequence(f"the state of {member.name}", words, member.insist("words"))

    def check_tokens(self) -> int:
        """Returns the number of grants."""
        grants = [grant for grant, _ in itertools.groupby(self.tokens)]
        require(all(a[0] < b[0] for a, b in itertools.pairwise(grants)), f"tokens do not rise: {grants}")
        return len(grants)


def check_sequence(what: str, acknowledged: list[str], answer: str) -> None:
    """Each acknowledged word is there once, in order. Others may be there, too."""
    wanted = set(acknowledged)
    found = [word for word in answer.split() if word in wanted]
    require(found == acknowledged, f"{what} has {found} instead of {acknowledged}")


def upgrade(fleet: Fleet, released: Path, secret: str, kill: bool) -> str:
    fleet.secret = secret
    fleet.start(program=released)
    fleet.wait_for_all()
    load = Load(fleet)
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(load.run)
        try:
            load.wait_for_progress()
            for program, member in itertools.product((fleet.program, released, fleet.program), fleet.members):
                member.stop(kill=kill)
                time.sleep(0.5)  # so that it misses some writes
                fleet.start(member, program=program)
                fleet.wait_for_all()
                load.wait_for_progress()
                load.check_copies()
        finally:
            load.stopped.set()
            writer.result()
    # What is left after this comes from the disks.
    for member in fleet.members:
        member.stop(kill=True)
    fleet.start()
    fleet.wait_for_all()
    load.check_copies()
    first, _, third = fleet.members
    check_sequence("the job queue", load.done["send"], first.ask("drain jobs") or "")
    # Messages become jobs beside a member of the release, whose replica must stay equal.
    third.stop(kill=kill)
    fleet.start(third, program=released)
    fleet.wait_for_all()
    check_sequence("the message queue", load.done["post"], first.ask("drain messages") or "")
    require(third.insist("drain messages") == "", f"{third.name} still has jobs")
    load.check_copies()
    grants = load.check_tokens()
    require(grants > 3, "the turn has not moved in each round of restarts")
    for member in fleet.members:
        complaints = list(filter(UNREADABLE.search, member.log.read_text().splitlines()))
        require(not complaints, f"{member.name} logs {complaints}")
    return f"{sum(map(len, load.done.values()))} writes, {grants} tokens"


def small_mtu(fleet: Fleet, size: int, secret: str, running: bool, hook: str = "input", only: str = "") -> str:
    fleet.secret = secret
    if running:
        fleet.start()
        fleet.wait_for_all()
    fleet.filter(f"{only} meta l4proto udp meta length > {size} drop", hook)
    began = time.monotonic()
    if not running:
        fleet.start()
        fleet.wait_for_all()
    sizes = {"large": 100_000} | {f"k{n}": 100 * n for n in range(1, 30)}
    for key, length in sizes.items():
        fleet.members[0].insist(f"put {key} {length}")
    took = time.monotonic() - began
    require(took < RECOVERY, f"the writes took {took:.0f} s")
    wiped = fleet.members[2]
    wiped.stop()
    shutil.rmtree(wiped.directory)
    fleet.start(wiped)
    fleet.wait_for_all()
    for member in fleet.members:
        require(set(member.insist("keys").split()) == set(sizes), f"{member.name} lacks entries")
    return f"written after {took:.1f} s"


def blocked(fleet: Fleet, rule: str, text: str, running: bool = False, hook: str = "input", secret: str = "") -> str:
    fleet.secret = secret
    first, _, third = fleet.members
    if running:
        fleet.start()
        fleet.wait_for_all()
    fleet.filter(f"meta l4proto udp {rule}", hook)
    if not running:
        fleet.start()
    first.says(f"UDP to n3 at {third.address} {text}")
    third.says(f"UDP to n1 at {first.address}")
    view = first.insist("view")
    fleet.filter("")
    fleet.wait_for_all()
    until("the views are clean", lambda: all("UDP" not in member.insist("view") for member in fleet.members))
    return view


def absent(fleet: Fleet, kill: bool, power_loss: bool = False) -> str:
    first, _, third = fleet.members
    fleet.start()
    fleet.wait_for_all()
    if power_loss:
        fleet.filter(f"ip saddr {third.ip} drop")
    third.stop(kill=kill)
    first.says("missing: n3")
    true = f"UDP to n3 at {third.address} gets no answer: it is not running, or UDP is blocked"
    for _ in range(20):
        time.sleep(0.5)
        view = first.insist("view")
        require("UDP" not in view.replace(true, ""), f"n1 says: {view}")
    return view


Case = Callable[[Fleet], str]


def filter_cases() -> Iterator[tuple[str, Case]]:
    to_third = "ip daddr 127.0.0.3"
    for size, secret, running in itertools.product((1450, 1280, 600), ("", SECRET), (False, True)):
        name = f"mtu {size}, {'secret' if secret else 'no secret'}, {'while running' if running else 'from the start'}"
        yield name, partial(small_mtu, size=size, secret=secret, running=running)
    yield "mtu in one direction", partial(small_mtu, size=1280, secret="", running=True, only=to_third)
    yield "mtu at the sender", partial(small_mtu, size=1280, secret="", running=True, hook="output")
    # Unoptimised members with a secret send at most 1,500 bytes, as on Ethernet.
    yield "mtu that only batches exceed", partial(small_mtu, size=1500, secret=SECRET, running=True)
    for verdict in ("drop", "reject"):
        yield f"blocked by {verdict} from the start", partial(blocked, rule=verdict, text="gets no answer: it is not")
        text = "gets no answer, although its process accepts TCP"
        yield f"blocked by {verdict} while running", partial(blocked, rule=verdict, text=text, running=True)
    yield "blocked as prohibited", partial(blocked, rule="reject with icmpx admin-prohibited", text="is rejected")
    yield "blocked at the sender", partial(blocked, rule="drop", hook="output", text="is blocked by this machine")
    yield "blocked above 300 bytes", partial(blocked, rule="meta length > 300 drop", text="passes only in small")
    one_way = partial(blocked, rule=f"{to_third} drop", text="gets no answer, although the other direction works")
    yield "blocked in one direction from the start", partial(one_way, secret=SECRET)
    yield "blocked in one direction while running", partial(one_way, running=True)
    yield "blocked is not: left", partial(absent, kill=False)
    yield "blocked is not: killed", partial(absent, kill=True)
    yield "blocked is not: without power", partial(absent, kill=True, power_loss=True)


@contextmanager
def namespace() -> Iterator[list[str]]:
    """The command that enters a new network namespace; empty without root."""
    if os.geteuid() != 0:
        yield []
        return
    hold = ["unshare", "--net", "sh", "-c", "ip link set lo up && echo ready && exec cat"]
    with subprocess.Popen(hold, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        require(holder.stdout and holder.stdout.readline(), "cannot make a network namespace")
        yield ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]


def run_case(program: Path, name: str, case: Case) -> bool:
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as folder, namespace() as enter:
        fleet = Fleet(program, Path(folder), enter)
        try:
            result = case(fleet)
        except (Failed, OSError, subprocess.SubprocessError) as error:
            logs = [f"  {m.name}: {line}" for m in fleet.members for line in m.log.read_text().splitlines()[-12:]]
            print("\n".join([f"FAILED {name}: {error}", *logs]), flush=True)
            return False
        finally:
            for member in fleet.members:
                member.stop(kill=True)
    print(f"ok {name} ({time.monotonic() - began:.0f} s): {result}", flush=True)
    return True


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    program, parts = Path(sys.argv[1]).resolve(), tuple(sys.argv[2:]) or ("upgrade", "mtu", "blocked")
    cases = {name: case for name, case in filter_cases() if name.startswith(parts)}
    if not cases and "upgrade" not in parts:
        sys.exit(__doc__)
    if cases and not (os.geteuid() == 0 and shutil.which("nft")):
        print("skipped: packet filters need root and nftables")
        cases = {}
    # Cases that mostly wait run side by side, and beside the compiler.
    waiting = {name: cases.pop(name) for name in list(cases) if name.startswith("blocked")}
    with ThreadPoolExecutor(4) as pool:
        results = pool.map(partial(run_case, program), waiting, waiting.values())
        released = build_released() if "upgrade" in parts else None
    if released:
        cases["upgrade, members leave"] = partial(upgrade, released=released, secret=SECRET, kill=False)
        cases["upgrade, members are killed"] = partial(upgrade, released=released, secret="", kill=True)
    elif "upgrade" in parts:
        print("skipped: the upgrade needs the history")
    passed = [*results, *(run_case(program, name, case) for name, case in cases.items())]
    return 0 if all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())
