"""The machine: what it is, whether it is idle, and how commands run on it."""
import os
import re
import shlex
import subprocess
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
IDLE_CORES = 0.1  # the most that other programs may use
TIMEOUT_SECONDS = 600

# The benchmarks use fixed names for namespaces and links. These are private here, and every daemon ends with the shell.
ISOLATED = [
    "setpriv", "--bounding-set=-sys_boot", "unshare", "--net", "--pid", "--mount-proc", "--kill-child",
    "sh", "-ec", 'mount -t tmpfs none /run; ip link set lo up; "$@"; exit', "sh",
]


class Failure(Exception):
    """Something cannot be built or measured."""


def is_root() -> bool:
    return os.geteuid() == 0


def output(*command: str | Path, prefix: list[str] | None = None) -> str:
    """The standard output of a command that has to succeed."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run([*(prefix or []), *words], stdin=subprocess.DEVNULL, capture_output=True, check=False,
                              errors="replace", timeout=TIMEOUT_SECONDS, cwd=ROOT)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Failure(f"{shlex.join(words)}: {error}") from error
    if done.returncode:
        raise Failure(f"{shlex.join(words)}: status {done.returncode}\n{done.stdout}{done.stderr}")
    return done.stdout


def benchmark(*command: str | Path) -> str:
    """As `output`, in namespaces of its own where this user may create them."""
    return output(*command, prefix=ISOLATED if is_root() else None)


def description() -> str:
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    processor = model[1] if model else os.uname().machine
    return f"{processor}, {len(os.sched_getaffinity(0))} cores, Linux {os.uname().release.split('-')[0]}"


def _busy_seconds() -> float:
    """Includes the time that a hypervisor has given to other guests (proc_stat(5))."""
    user, nice, system, _idle, _iowait, irq, softirq, steal = map(int, Path("/proc/stat").read_text().split()[1:9])
    return (user + nice + system + irq + softirq + steal) / os.sysconf("SC_CLK_TCK")


def require_idle() -> None:
    """Waits for one idle second. The load average would still show the previous benchmark."""
    for _ in range(5):
        before = _busy_seconds()
        time.sleep(1)
        cores = _busy_seconds() - before
        if cores <= IDLE_CORES:
            return
    raise Failure(f"the machine is not idle: other programs use {cores:.1f} cores. --allow-busy measures anyway")
