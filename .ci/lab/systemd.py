"""A real systemd with its system bus for nodes in namespaces."""
import shlex
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import Self

from . import host
from .namespaces import Lab

BASE_UNITS = {
    "sysinit.target": "[Unit]\nDefaultDependencies=no\n",
    "lab.target": "[Unit]\nWants=dbus.socket dbus.service\n",
    "dbus.socket": "[Socket]\nListenStream=/run/dbus/system_bus_socket\n",
    "dbus.service": "[Unit]\nRequires=dbus.socket\n[Service]\n"
                    "ExecStart=/usr/bin/dbus-daemon --system --address=systemd: --nofork --nopidfile "
                    "--systemd-activation\n",
}


def new_cgroup(lab: Lab, name: str, cleanup: ExitStack) -> Path:
    """A control group for one boot of systemd, which takes it as its root."""
    cgroups = host.must("findmnt", "--first-only", "--noheadings", "--types=cgroup2", "--output=TARGET").strip()
    cgroup = Path(cgroups, f"{lab.folder.name}-{name}")
    cgroup.mkdir()
    cleanup.callback(lab.until, lambda: host.run("find", cgroup, "-depth", "-type", "d", "-delete").returncode == 0,
                     30, "the processes of systemd have ended")
    return cgroup


class Systemd:
    """It knows only the given units and their aliases (`links`), and has its own PID and mount namespaces.

        with Lab(1) as lab, Systemd(lab, {"db.service": text}, links={"alias.service": "db.service"}) as systemd:
    """

    def __init__(self, lab: Lab, units: Mapping[str, str], links: Mapping[str, str] | None = None,
                 nodes: Iterable[int] = ()) -> None:
        self.lab = lab
        self.units = {**BASE_UNITS, **units}
        self.links = links or {}
        self.nodes = nodes or lab.nodes

    def __enter__(self) -> Self:
        with ExitStack() as cleanup:
            for i in self.nodes:
                self._boot(i, cleanup)
            self._cleanup = cleanup.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def _boot(self, i: int, cleanup: ExitStack) -> None:
        for name, text in self.units.items():
            self.lab.write(i, f"/run/systemd/system/{name}", text)
        for name, target in self.links.items():
            self.lab.must(i, shlex.join(["ln", "-s", target, f"/run/systemd/system/{name}"]))
        cgroup = new_cgroup(self.lab, f"n{i}", cleanup)
        cleanup.callback(self.lab.spawn(i, shlex.join([str(host.SCRIPTS / "boot-systemd"), str(cgroup)])).kill)
        self.lab.until(lambda: self.state(i, "dbus.service") == "active", 60, f"systemd runs on n{i}")

    def ctl(self, i: int, words: str, seconds: int = 30) -> host.Result:
        return self.lab.run(i, f"SYSTEMD_IGNORE_CHROOT=1 SYSTEMCTL_FORCE_BUS=1 systemctl {words}", seconds=seconds)

    def state(self, i: int, unit: str) -> str:
        return self.ctl(i, f"is-active {unit}").stdout.strip()
