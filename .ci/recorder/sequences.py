"""Draws a configuration, a starting state and commands from a seed."""
import random
from dataclasses import dataclass
from pathlib import Path

# For each configuration in harness/tests/recorded: the top resource, its primitives, and other ids to give a command.
CONFIGURATIONS = {
    "primitive": ("one", ["one"], []),
    "group": ("grp", ["a", "b"], ["grp"]),
    "clone": ("cs", ["c"], ["cs"]),
    "promotable": ("dbs", ["db"], ["dbs"]),
    "cloned-group": ("grps", ["a", "b"], ["grp", "grps"]),
    "tag": ("grp", ["one", "a"], ["both"] * 5),
    "remote": ("one", ["one"], []),
}
# {home} is the node on which the top resource runs, or is promoted.
STATES = {
    "healthy": "",
    "failed": "kill {p} on {home}",
    "stopped": "crm_resource -r {t} --meta -p target-role -v Stopped",
    "unmanaged": "crm_resource -r {t} --meta -p is-managed -v false",
    "down": "crash n2",
}
UNCLEAN = "crm_resource -r power -p pcmk_host_list -v n3 ; crash n2"


@dataclass(frozen=True)
class Sequence:
    seed: int
    configuration: str
    state: str
    lines: list[str]


def templates() -> list[tuple[str, str]]:
    """The lines of commands.txt, each with its section."""
    section, found = "", []
    for line in Path(__file__).with_name("commands.txt").read_text().splitlines():
        if line.startswith("["):
            section = line.strip("[]")
        elif line and not line.startswith("#"):
            found.append((section, line))
    return found


def draw(seed: int) -> Sequence:
    rng, every = random.Random(seed), templates()
    section, last = every[seed % len(every)]
    configuration = section if section in CONFIGURATIONS else list(CONFIGURATIONS)[seed % len(CONFIGURATIONS)]
    top, primitives, others = CONFIGURATIONS[configuration]
    home = "n4" if configuration == "remote" else "n2"
    if section == "unclean":
        state, chosen = section, [UNCLEAN, last]
    else:
        state = section if section in STATES else list(STATES)[seed % len(STATES)]
        common = [line for name, line in every if name == "common"]
        chosen = [STATES[state], *rng.sample(common, max(0, 2 - last.count(" ; "))), last]
    lines = []
    for template in filter(None, chosen):
        lines += template.format(t=top, p=rng.choice(primitives), r=rng.choice([top, *primitives, *others]), home=home,
                                 n=rng.choice([home, home, "n2", "n3", "n1"]), v=rng.randint(1, 9)).split(" ; ")
    return Sequence(seed, configuration, state, lines)
