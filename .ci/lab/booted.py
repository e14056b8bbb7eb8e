"""Nodes in namespaces that boot their installed units, with a power switch and a watchdog."""
import os
import shlex
import shutil
import signal
import threading
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from . import host
from .debian import Lab12
from .host import SCRIPTS
from .namespaces import PATH
from .systemd import new_cgroup

# Of the host's units only D-Bus and the journal start. The others would set up a real machine.
ONLY_NEEDED_UNITS = """set -e
rm -rf /etc/systemd/system /lib/systemd/system/*.wants /lib/systemd/system-generators /etc/fstab /var/log/journal
mkdir -p /etc/systemd/system/multi-user.target.wants /var/log/journal
ln -s /lib/systemd/system/dbus.service /lib/systemd/system/systemd-journald.service \
    /lib/systemd/system/systemd-journal-flush.service /etc/systemd/system/multi-user.target.wants
ln -s /dev/null /etc/systemd/system/systemd-journald-audit.socket
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
"""
# No node has the right to reboot, so the lab does it when sbd logs that it tries. Any output resets the node, so
# the warnings of journalctl must go elsewhere (systemd.exec(5): by default they follow the standard output).
RESETS = """[Service]
ExecStart=/bin/sh -c 'journalctl --quiet --follow --lines=0 --identifier=sbd | grep --line-buffered "Rebooting system"'
StandardOutput=file:{folder}/reset.%H
StandardError=journal
[Install]
WantedBy=multi-user.target
"""
ARBITER = """[Service]
ExecStart={program} -f -s off
Restart=on-failure
RuntimeDirectory=corosync-qnetd
[Install]
WantedBy=multi-user.target
"""
# A node may not change its priority or its control group.
UNPRIVILEGED = "system {\nsched_rr: no\nmove_to_root_cgroup: no\n}\n"


class Watchdog:
    """A named pipe. Any byte arms and feeds it, except "V", which disarms it."""

    def __init__(self, path: Path, seconds: float) -> None:
        os.mkfifo(path)
        self.path, self.seconds = path, seconds
        self.descriptor = os.open(path, os.O_RDWR | os.O_NONBLOCK)
        self.deadline: float | None = None

    def has_expired(self) -> bool:
        now = time.monotonic()
        with suppress(BlockingIOError):
            self.deadline = None if os.read(self.descriptor, 65536).endswith(b"V") else now + self.seconds
        return self.deadline is not None and now >= self.deadline

    def disarm(self) -> None:
        self.has_expired()
        self.deadline = None


@dataclass
class Boot:
    init: int
    cleanup: ExitStack


class Booted(Lab12):
    """A node's disk outlasts `power_off`; /run, /dev/shm and its boot id do not. A fenced or reset node stays off."""

    command_seconds = 120
    watchdog_seconds = 10

    def _set_up(self) -> None:
        self.boots: dict[int, Boot] = {}
        self.switched_off: list[tuple[int, str]] = []  # the node, and "fenced" or "reset"
        self._power = threading.RLock()
        super()._set_up()
        self.folder.chmod(0o755)
        self.paths = dict.fromkeys(self.nodes, PATH)
        self.watchdogs = {i: Watchdog(self.folder / f"watchdog.n{i}", self.watchdog_seconds) for i in self.nodes}
        self._triggers = {i: Watchdog(self.folder / f"reset.n{i}", 0) for i in self.nodes}
        for watchdog in *self.watchdogs.values(), *self._triggers.values():
            self._cleanup.callback(os.close, watchdog.descriptor)
        for name in "fence_booted", "fence_lab":
            shutil.copy(SCRIPTS / name, self.folder)
        self.all(f"{ONLY_NEEDED_UNITS}ln -s {self.folder}/fence_booted /usr/sbin")
        resets = RESETS.format(folder=self.folder)
        self.all("cat >/etc/systemd/system/resets.service && systemctl enable resets", resets)
        self._cleanup.callback(self.power_off, *self.nodes)
        ended = threading.Event()
        thread = threading.Thread(target=self._serve, args=[ended])
        thread.start()
        self._cleanup.callback(thread.join)
        self._cleanup.callback(ended.set)

    def add_sbd(self, i: int, is_ours: bool, disk: str = "") -> None:
        """Gives a node's watchdog to sbd, and enables that."""
        settings = (f"SBD_WATCHDOG_DEV={self.watchdogs[i].path}\nSBD_WATCHDOG_TIMEOUT={self.watchdog_seconds}\n"
                    "SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes\nSBD_MOVE_TO_ROOT_CGROUP=no\n"
                    "SBD_TIMEOUT_ACTION=noflush,reboot\nMETRONOME_TEST_WATCHDOG=1\n")
        # A pipe has no timeout to set, so sbd needs -T. With that in SBD_OPTS our node would not rely on it, while
        # Pacemaker does not recognise an sbd that has another path.
        if is_ours:
            self.must(i, "mv /usr/sbin/sbd /usr/lib/sbd")
            self.write(i, "/usr/sbin/sbd", '#!/bin/sh\nexec /usr/lib/sbd -T "$@"\n')
        else:
            settings += "SBD_OPTS=-T\n"
        self.write(i, "/etc/default/sbd", settings + (f"SBD_DEVICE={disk}\n" if disk else ""))
        self.must(i, "SYSTEMCTL_SKIP_SYSV=1 systemctl enable sbd")

    def add_watchdog(self, i: int) -> None:
        """Gives a node's watchdog to our node itself."""
        options = f"--watchdog {self.watchdogs[i].path} --watchdog-timeout {self.watchdog_seconds}"
        self.write(i, "/etc/default/metronome", f"NODE_OPTIONS={options}\nMETRONOME_TEST_WATCHDOG=1\n")

    def add_arbiter(self, is_ours: bool) -> None:
        """Enables the unit `arbiter` on n3."""
        program = "/usr/sbin/metronome corosync-qnetd" if is_ours else "/usr/bin/corosync-qnetd"
        self.write(3, "/etc/systemd/system/arbiter.service", ARBITER.format(program=program))
        self.must(3, "systemctl enable arbiter")

    def device(self, has_sbd: bool) -> str:
        """For the section `quorum`, with that arbiter. sbd does not start if `sync_timeout` exceeds its own timeout."""
        timers = f"timeout: {400 * self.watchdog_seconds}\nsync_timeout: {1000 * self.watchdog_seconds}\n" * has_sbd
        return f"device {{\nmodel: net\nvotes: 1\n{timers}net {{\nhost: 10.97.0.3\ntls: off\nalgorithm: ffsplit\n}}\n}}"

    def _serve(self, ended: threading.Event) -> None:
        while not ended.wait(0.1):
            for i in self.nodes:
                with self._power:
                    if (request := self.folder / f"fence.n{i}").exists():
                        self.power_off(i)
                        self.switched_off.append((i, "fenced"))
                        request.unlink()
                    elif self.watchdogs[i].has_expired() or self._triggers[i].has_expired():
                        self.power_off(i)
                        self.switched_off.append((i, "reset"))

    def _namespaces(self, i: int) -> list[str]:
        boot = self.boots.get(i)
        return [f"--target={boot.init}", "--pid"] if boot else super()._namespaces(i)

    def boot(self, i: int) -> None:
        """Switches a node on, unless it runs, and waits for its systemd."""
        with self._power:
            if i in self.boots:
                return
            with ExitStack() as cleanup:
                self.connect(i)
                cgroup = new_cgroup(self, f"n{i}-{time.monotonic_ns()}", cleanup)
                parent = self.spawn(i, shlex.join(map(str, [SCRIPTS / "boot-systemd", cgroup, self.folder])))
                cleanup.callback(parent.wait)
                cleanup.callback(parent.kill)
                search = ["pgrep", "--exact", f"--parent={parent.pid}", "systemd"]
                init = self.until(lambda: host.run(*search).stdout, 60, f"n{i} boots")
                self.boots[i] = Boot(int(init), cleanup.pop_all())
        self.until(lambda: i not in self.boots or self.succeeds(i, "systemctl is-active multi-user.target"),
                   60, f"systemd runs on n{i}")

    def power_off(self, *nodes: int) -> None:
        with self._power:
            boots = {i: self.boots.pop(i) for i in nodes if i in self.boots}
            for i in boots:
                self.connect(i, False)  # first, so that no closed connection tells the others
            for boot in boots.values():
                with suppress(ProcessLookupError):
                    os.kill(boot.init, signal.SIGKILL)
            for i, boot in boots.items():
                boot.cleanup.close()
                self.watchdogs[i].disarm()
                self._triggers[i].disarm()
                self.has_lost_power(i)

    def has_lost_power(self, i: int) -> None:
        """Called when no process of the node is left, before a fence agent reports its success."""

    def log(self, i: int, since: float = 0) -> str:
        return self.run(i, f"journalctl --quiet --merge --output=short-unix --since=@{since:.0f}").stdout
