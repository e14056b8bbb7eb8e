"""Runs a sequence on a newly started Pacemaker, and observes each step once the cluster has settled."""
import os
import shutil
import time
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from lab import Failure, Lab13, host

from .sequences import Sequence

RECORDED = host.PROJECT / "harness/tests/recorded"
MEMBERS, REMOTE = (1, 2, 3), 4
QUIET_SECONDS = 4  # longer than the interval of any monitor
ENVIRONMENT = "env PCMK_logfile=none PCMK_logfacility=none"
# crmsh asks systemd whether the cluster runs.
SYSTEMCTL = '#!/bin/sh\ncase "$*" in *is-active*pacemaker* | *is-active*corosync*) ;; *) exit 1 ;; esac\n'


@dataclass
class Step:
    line: str
    status: int
    output: str
    cib: str
    calls: list[tuple[str, str]]  # "resource@node" and the action, without recurring monitors
    monitored: list[str]
    roles: dict[str, str]
    fenced: list[str]


class Cluster(Lab13):
    """Commands are typed on n1. n4 is a remote node. A node that was fenced stays off."""

    poll_seconds = 1.0

    def __init__(self) -> None:
        super().__init__(REMOTE)

    def _set_up(self) -> None:
        super()._set_up()
        for command in self.commands.iterdir():
            command.unlink()
        self.write(1, f"{self.commands}/systemctl", SYSTEMCTL)
        self.agent("service", (RECORDED / "ocf/resource.d/lab/service").read_text())
        for name in "fence_lab", "kill-node":
            shutil.copy(host.SCRIPTS / name, self.folder)
        self.all(f"ln -s {self.folder}/fence_lab /usr/sbin && mkdir -p /run/service /etc/pacemaker")
        self.all("cat >/etc/pacemaker/authkey", os.urandom(32).hex())
        self.all("cat >/etc/corosync/corosync.conf",
                 self.conf(MEMBERS, "token: 5000\ntransport: udpu", "wait_for_all: 1", "system {\nsched_rr: no\n}\n"))

    def file(self, i: int, path: str) -> Path:
        return Path(f"/proc/{self.holders[i]}/root{path}")

    def record(self, sequence: Sequence) -> list[Step]:
        self._boot(sequence.configuration)
        return [self._step(line) for line in ["", *sequence.lines]]

    def _boot(self, configuration: str) -> None:
        for i in self.daemons:
            self.kill(i)
        self.daemons.clear()
        self.all("find /var/lib/pacemaker /run/service /run/crm /dev/shm ! -type d -delete; rm -f /run/cib.xml; "
                 "cd /var/lib/pacemaker/cib && cat >cib.xml && chown hacluster:haclient cib.xml",
                 (RECORDED / f"{configuration}.xml").read_text())
        if configuration == "remote":
            self.daemons[REMOTE] = self.spawn(REMOTE, f"{ENVIRONMENT} pacemaker-remoted")
        for i in MEMBERS:
            self.spawn(i, "corosync -f")
        self.until(lambda: self.succeeds(1, "corosync-quorumtool -s"), 60, "quorum")
        for i in MEMBERS:
            self.daemons[i] = self.spawn(i, f"{ENVIRONMENT} pacemakerd")
        self.until(lambda: self._roles().get("other@n2"), 120, "resources run")

    def _step(self, line: str) -> Step:
        for i in self.nodes:
            self.file(i, "/run/calls").write_text("")
        (self.folder / "fenced").write_text("")
        status, output = self._perform(line)
        cib, monitored = self._settle()
        calls = [call for i in self.nodes for call in self._calls(i) if call[1] != "monitor"]
        return Step(line, status, output, cib, calls, monitored, self._roles(), self.fenced())

    def _perform(self, line: str) -> tuple[int, str]:
        match line.split():
            case ["kill", resource, "on", node]:
                self.file(int(node[1:]), f"/run/service/{resource}").write_text("")
            case ["crash", node]:
                self.kill(int(node[1:]))
            case [tool, *_]:
                done = self.client(1, f"{line} --debug", 90) if tool == "pcs" else self.run(1, line, seconds=90)
                return done.returncode, done.stdout + done.stderr
        return 0, ""

    def _settle(self) -> tuple[str, list[str]]:
        """Waits for a period in which the CIB stays the same, and only monitors run. Returns the CIB and these."""
        time.sleep(2)
        cib = self.must(1, "cibadmin --query")
        for _ in range(40):
            seen = {i: len(self._calls(i)) for i in self.nodes}
            time.sleep(QUIET_SECONDS)
            before, cib = cib, self.must(1, "cibadmin --query")
            calls = [call for i in self.nodes for call in self._calls(i)[seen[i]:]]
            if cib == before and all(action == "monitor" for _, action in calls) and self._is_idle(cib):
                return cib, sorted({place for place, _ in calls})
        raise Failure("the cluster does not settle")

    def _is_idle(self, cib: str) -> bool:
        root = ElementTree.fromstring(cib)
        online = {state.get("uname") for state in root.iter("node_state") if state.get("crmd", "0") != "0"}
        return (online - {f"n{REMOTE}"} == {f"n{i}" for i in MEMBERS if self.alive(i)}
                and "S_IDLE" in self.run(1, f"crmadmin --status n{root.get('dc-uuid')}").stdout)

    def _calls(self, i: int) -> list[tuple[str, str]]:
        rows = map(str.split, self.file(i, "/run/calls").read_text().splitlines())
        return [(f"{resource}@n{i}", action) for resource, action in rows]

    def _roles(self) -> dict[str, str]:
        return {f"{file.name}@n{i}": role for i in self.nodes if self.alive(i)
                for file in self.file(i, "/run/service").iterdir() if (role := file.read_text().strip())}
