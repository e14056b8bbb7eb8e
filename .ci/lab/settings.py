"""What is under test. The runner sets these environment variables from its arguments."""
import atexit
import functools
import os
import shutil
import tempfile
from pathlib import Path

from . import host


def binary() -> Path:
    return Path(os.environ.get("METRONOME", host.PROJECT / "target/release/metronome")).resolve()


def stack() -> str:
    """What guests have installed unless a check says otherwise: a key of `images.STACKS`."""
    return os.environ.get("STACK", "in-place")


@functools.cache
def packages() -> Path:
    """The folder with our packages. If none was given, they are built from the binary."""
    if given := os.environ.get("PACKAGES"):
        return Path(given).resolve()
    host.needs("binutils", "python3-venv")
    folder = tempfile.mkdtemp(prefix="packages-")
    atexit.register(shutil.rmtree, folder)
    host.must(host.PROJECT / ".ci/packages", "build", binary(), folder)
    return Path(folder)


def package(name: str) -> Path:
    found = list(packages().glob(f"{name}_*.deb"))
    if len(found) != 1:
        raise host.Failure(f"expected one package {name} in {packages()}, found {len(found)}")
    return found[0]
