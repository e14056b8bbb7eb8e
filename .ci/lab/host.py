"""Commands and Debian packages on the machine that runs the checks."""
import subprocess
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parent / "scripts"
PROJECT = SCRIPTS.parents[2]
# For programs that signal processes by name, as the scripts of some packages do.
ISOLATED = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]

Result = subprocess.CompletedProcess[str]


class Failure(AssertionError):
    """A command has failed, or a condition was not met in time."""


def run(*command: str | Path, text: str = "", cwd: Path | None = None) -> Result:
    return subprocess.run(command, input=text, cwd=cwd, capture_output=True, errors="replace", check=False)


def output(result: Result, what: str) -> str:
    """The standard output of a command that has to succeed."""
    if result.returncode:
        raise Failure(f"{what}: status {result.returncode}\n{result.stdout}{result.stderr}")
    return result.stdout


def must(*command: str | Path, cwd: Path | None = None) -> str:
    return output(run(*command, cwd=cwd), " ".join(map(str, command)))


def needs(*packages: str) -> None:
    """Installs the Debian packages that are missing, without starting their services."""
    missing = [name for name in packages if run("dpkg-query", "-Wf${db:Status-Status}", name).stdout != "installed"]
    if missing:
        print("installing", *missing, flush=True)
        must(*ISOLATED, SCRIPTS / "install", *missing)
