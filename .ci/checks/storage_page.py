"""Runs the commands of docs/shared-storage.md on guests."""
import re
import shlex

from lab import Failure, Guests
from lab.host import PROJECT

SECONDS = 600


def follow(guests: Guests, heading: str) -> None:
    """Runs the blocks of one section. The comment that begins a block says where."""
    page = (PROJECT / "docs/shared-storage.md").read_text()
    section, = (text for text in re.split(r"\n##+ ", page) if text.startswith(f"{heading}\n"))
    for where, commands in re.findall(r"```sh\n(.*?)\n(.*?)```", section, re.DOTALL):
        line = f"sh -ec {shlex.quote(commands)} && sync"
        match where:
            case "# On all nodes":
                guests.all(line, seconds=SECONDS)
            case "# On n1":
                guests.must(1, line, seconds=SECONDS)
            case "# On n1, when all nodes are online":
                guests.until(lambda: len(guests.online()) == len(guests.nodes), SECONDS, "all nodes are online")
                guests.must(1, line, seconds=SECONDS)
            case "# On the node that has mounted /srv/store":
                guests.must(primary(guests), line, seconds=SECONDS)
            case _:
                raise Failure(f"a block of {heading!r} does not say where it runs: {where}")


def start_cluster(guests: Guests) -> None:
    """What the page starts from: a running cluster with a fence device. Fenced guests stay off."""
    guests.cluster()
    guests.load('primitive power stonith:fence_guest params pcmk_host_list="n1 n2"\n'
                "property stonith-action=off\nop_defaults timeout=120s")


def mounted(guests: Guests, folder: str) -> list[int]:
    return [i for i in guests.nodes if guests.succeeds(i, f"grep ' {folder} ' /proc/mounts", 20)]


def primary(guests: Guests) -> int:
    """Waits until the file system on DRBD is mounted, and says where."""
    nodes = guests.until(lambda: mounted(guests, "/srv/store"), SECONDS, "the file system on DRBD is mounted")
    if len(nodes) > 1:
        raise Failure("the file system on DRBD is mounted twice")
    return nodes[0]


def settle(guests: Guests, i: int) -> None:
    """Waits until the cluster has nothing left to do. No action may have failed."""
    status = guests.must(i, "crm_resource --wait && crm_mon -1", seconds=SECONDS)
    if "Failed" in status:
        raise Failure(f"an action has failed:\n{status}")
