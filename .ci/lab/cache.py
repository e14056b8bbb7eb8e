"""Folders that take long to make, kept in $METRONOME_CACHE/lab."""
import fcntl
import hashlib
import os
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from . import host

CACHE = Path(os.environ.get("METRONOME_CACHE") or Path.home() / ".cache/metronome").resolve() / "lab"


def made(name: str, script: str, *arguments: str | Path) -> Path:
    """The folder in which a script has run. It runs again if it, a string, or the content of a path has changed.

    A new version replaces the older ones of the same name, unless a process still uses them.
    """
    command = [host.SCRIPTS / script, *arguments]
    folder = CACHE / name / _digest(command)
    folder.parent.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            print(f"making {folder}", flush=True)
            for older in folder.parent.iterdir():
                _remove_if_unused(older)
            draft = folder.with_name("draft")
            draft.mkdir()
            host.must(*host.ISOLATED, *command, cwd=draft)
            draft.rename(folder)
        fcntl.flock(os.open(folder, os.O_RDONLY), fcntl.LOCK_SH)  # held until this process ends
    return folder


def _digest(inputs: Iterable[str | Path]) -> str:
    digest = hashlib.sha256()
    for item in inputs:
        if isinstance(item, str):
            digest.update(item.encode() + b"\0")
        else:
            for file in filter(Path.is_file, [item, *sorted(item.rglob("*"))]):
                digest.update(bytes(file.relative_to(item)) + b"\0" + file.read_bytes())
    return digest.hexdigest()[:12]


def _remove_if_unused(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY)
    with suppress(BlockingIOError):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        shutil.rmtree(folder)
    os.close(descriptor)
