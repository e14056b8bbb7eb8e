"""What nodes in namespaces and virtual machines have in common."""
import re
import shlex
import tempfile
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Self, TypeVar

from .host import Failure, Result, output

T = TypeVar("T")


class Machines(ABC):
    """Numbered machines that exist for the duration of a `with` block."""

    command_seconds = 30
    poll_seconds = 0.3

    def __init__(self, nodes: int) -> None:
        self.nodes = range(1, nodes + 1)
        self._cleanup = ExitStack()

    def __enter__(self) -> Self:
        self.folder = Path(self._cleanup.enter_context(tempfile.TemporaryDirectory(prefix="lab-")))
        try:
            self._set_up()
        except BaseException:
            self._cleanup.close()
            raise
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        with self._cleanup:
            if isinstance(error, AssertionError):
                self._add_diagnoses(error)

    @contextmanager
    def diagnosed(self) -> Iterator[None]:
        """Adds status and logs to a failure, for checks that share machines and so are outside their `with` block."""
        try:
            yield
        except AssertionError as error:
            self._add_diagnoses(error)
            raise

    def _add_diagnoses(self, error: AssertionError) -> None:
        for i in self.nodes:
            error.add_note(f"--- n{i}\n{self.diagnosis(i)}")

    @abstractmethod
    def _set_up(self) -> None:
        """Creates the machines, and registers their removal with `_cleanup`."""

    @abstractmethod
    def run(self, i: int, line: str, text: str = "", seconds: int | None = None) -> Result:
        """Runs a shell line as root, with `text` as its input. The status is 124 after a timeout."""

    @abstractmethod
    def diagnosis(self, i: int) -> str:
        """The status and the end of the log, which are shown when a check fails."""

    def must(self, i: int, line: str, text: str = "", seconds: int | None = None) -> str:
        """Runs a line that has to succeed, and returns its output."""
        return output(self.run(i, line, text, seconds), f"n{i}# {line}")

    def succeeds(self, i: int, line: str, seconds: int | None = None) -> bool:
        return self.run(i, line, seconds=seconds).returncode == 0

    def all(self, line: str, text: str = "", seconds: int | None = None) -> list[str]:
        """`must` on all machines at once."""
        with ThreadPoolExecutor(len(self.nodes)) as pool:
            return list(pool.map(lambda i: self.must(i, line, text, seconds), self.nodes))

    def write(self, i: int, path: str, text: str) -> None:
        """Writes a file, and creates its folder. A text that begins with `#!` is made executable."""
        mode = ' && chmod +x "$file"' if text.startswith("#!") else ""
        self.must(i, f'file={shlex.quote(path)}; mkdir -p "$(dirname "$file")" && cat >"$file"{mode}', text)

    def until(self, holds: Callable[[], T | None], seconds: float, what: str) -> T:
        """Waits until `holds` returns something true, and returns that."""
        deadline = time.monotonic() + seconds
        while not (value := holds()):
            if time.monotonic() > deadline:
                raise Failure(f"not within {seconds} s: {what}")
            time.sleep(self.poll_seconds)
        return value

    def online(self, i: int = 1) -> list[str]:
        """The nodes that node i shows as online."""
        shown = re.search(r"\bOnline: \[ (.*?) \]", self.run(i, "crm_mon -1", seconds=30).stdout)
        return shown[1].split() if shown else []

    def load(self, text: str) -> None:
        """Adds to the configuration, in the syntax of `crm configure`."""
        self.must(1, "crm configure load update -", text + "\n")

    def create(self, section: str, xml: str) -> None:
        """Adds elements to a section of the configuration."""
        self.must(1, f"cibadmin --create --scope {section} --xml-pipe", f"<{section}>{xml}</{section}>")
