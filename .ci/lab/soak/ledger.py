"""What has really happened on the machines, read from the lines that the agent `slow-service` writes."""
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

# "primary" is the promoted role of db.
EXCLUSIVE = ("primary", "disk", "web", "vm")
NEEDS = {"primary": "db", "disk": "primary", "web": "disk"}
SERVED = ("web", "vm")  # what clients use


@dataclass
class Effects:
    """What one operation has done to the services."""

    moves: int = 0
    interruptions: int = 0
    seconds_down: float = 0
    stopped_on: set[int] = field(default_factory=set)
    faults: list[str] = field(default_factory=list)


class Ledger:
    """A line is `TIME NODE RESOURCE ACTION begins|ends|fails`. The lab adds the actions `power` and `crash`."""

    def __init__(self, path: Path) -> None:
        self.path, self.offset = path, 0
        # A role may be active from the beginning of its start to the end of its stop, and runs only in between.
        self.active: dict[str, set[int]] = defaultdict(set)
        self.running: dict[str, set[int]] = defaultdict(set)
        self.effects = Effects()
        self._last_node: dict[str, int] = {}
        self._down_since: dict[str, float] = {}
        path.touch()

    def add(self, line: str) -> None:
        with self.path.open("a") as file:
            file.write(line + "\n")

    def nodes(self, role: str) -> list[int]:
        """Where a role runs now."""
        self.read()
        return sorted(self.running[role])

    def take_effects(self) -> Effects:
        self.read()
        effects, self.effects = self.effects, Effects()
        return effects

    def read(self) -> None:
        with self.path.open("rb") as file:
            file.seek(self.offset)
            for line in file:
                if line.endswith(b"\n"):
                    self.offset += len(line)
                    self._apply(line.decode().strip())

    def _apply(self, line: str) -> None:
        text, node, name, action, phase = line.split()
        now, i, role = float(text), int(node[1:]), "primary" if action in ("promote", "demote") else name
        if action == "power":
            for role in list(self.active):
                self._interrupt(role, i, now)
                self.active[role].discard(i)
        elif action == "crash":
            for role in [name, "primary"] if name == "db" else [name]:
                self._interrupt(role, i, now)
                self.active[role].discard(i)
        elif action in ("start", "promote", "migrate_from"):
            if phase == "begins":
                self._begin(role, i, line)
            elif phase == "ends":
                self._run(role, i, now)
        elif phase == "begins" and action != "migrate_to":
            if i in self.running[role]:
                self.effects.stopped_on.add(i)
                self.effects.faults += [f"while {user} runs: {line}" for user, needed in NEEDS.items()
                                        if needed == role and i in self.running[user]]
            self._interrupt(role, i, now)
            if role in self._last_node and not self.running[role] and role not in self._down_since:
                # A live migration was given up half-way.
                self.effects.interruptions += 1
                self._down_since[role] = now
        elif phase == "ends":
            for ended in [name, "primary"] if (name, action) == ("db", "stop") else [role]:
                self.active[ended].discard(i)
                self.running[ended].discard(i)

    def _begin(self, role: str, i: int, line: str) -> None:
        if role in EXCLUSIVE and (others := self.active[role] - {i}):
            self.effects.faults.append(f"RUNS TWICE, also on n{min(others)}: {line}")
        if role in NEEDS and i not in self.active[NEEDS[role]]:
            self.effects.faults.append(f"without {NEEDS[role]}: {line}")
        self.active[role].add(i)

    def _run(self, role: str, i: int, now: float) -> None:
        self.running[role].add(i)
        if role in SERVED:
            self.effects.moves += self._last_node.get(role, i) != i
            self.effects.seconds_down += now - self._down_since.pop(role, now)
            self._last_node[role] = i

    def _interrupt(self, role: str, i: int, now: float) -> None:
        if i in self.running[role] and role in SERVED:
            self.effects.interruptions += 1
            self._down_since[role] = now
        self.running[role].discard(i)
