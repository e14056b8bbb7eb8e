"""The emulator, the kernel and the root file system of guests, all made from this machine's apt sources."""
from pathlib import Path

from . import host
from .cache import made
from .settings import package

# For each stack: Debian's packages that are removed, and ours that are installed.
STACKS = {
    "in-place": ("crmsh pacemaker pacemaker-cli-utils corosync", ["metronome", "metronome-in-place"]),
    "plain": ("crmsh pacemaker pacemaker-cli-utils corosync dlm-controld", ["metronome"]),
    "beneath": ("corosync", ["metronome", "metronome-corosync"]),
    "pacemaker": ("", []),
}


def qemu() -> Path:
    """A folder with `qemu-system-x86_64` and `qemu-img`."""
    host.needs("mmdebstrap")
    return made("qemu", "make-qemu")


def base() -> Path:
    """A folder with `kernel`, `initrd`, and Debian's files in `root`."""
    host.needs("mmdebstrap", "cpio", "xz-utils")
    return made("base", "make-base")


def image(stack: str) -> Path:
    host.needs("e2fsprogs")
    removed, ours = STACKS[stack]
    return made(stack, "make-image", str(base()), host.SCRIPTS.parent / "guest", removed, *map(package, ours)) / "image"
