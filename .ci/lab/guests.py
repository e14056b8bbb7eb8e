"""Virtual machines, for checks that need a kernel: DRBD, DLM, a watchdog, systemd as process 1, reboots."""
import threading
from collections.abc import Sequence
from functools import partial

from . import host, images, settings
from .emulator import Emulator, hardware
from .machines import Machines
from .switch import Switch


class Guests(Machines):
    """Guest i has the address 10.96.0.<i> for the cluster, and 10.96.1.<i> on a second network for replication.

    It has an empty disk of its own (/dev/vdb), a shared one (/dev/vdc), /dev/watchdog, ssh to the others, and the
    fence agent fence_guest. A power failure loses what the kernel has not written; disk caches are not modelled.
    """

    command_seconds = 240
    poll_seconds = 3

    def __init__(self, nodes: int = 2, stack: str | None = None, clients: int = 0, token_ms: int = 10000) -> None:
        """`clients` are further guests, numbered after the nodes, that stay outside the cluster."""
        super().__init__(nodes)
        self.machines = range(1, nodes + clients + 1)
        self.token_ms = token_ms
        self.stack = stack or settings.stack()
        self.cut: set[int] = set()  # guests that are unplugged from the first network
        self.cut_replication: set[int] = set()  # and from the second
        self.fenced: list[str] = []  # what fence_guest has done, as "reboot n2 by n1"
        self.emulators: dict[int, Emulator] = {}
        self._power = threading.RLock()

    def _set_up(self) -> None:
        self.qemu, self.base, image = images.qemu(), images.base(), images.image(self.stack)
        self._switches = [Switch(self.folder / f"switch{link}", self.machines, cut)
                          for link, cut in enumerate([self.cut, self.cut_replication])]
        for switch in self._switches:
            self._cleanup.callback(switch.close)
        create = partial(host.must, self.qemu / "qemu-img", "create", cwd=self.folder)
        create("shared", "256M")
        for i in self.machines:
            create("-f", "qcow2", "-F", "raw", "-b", image, f"root{i}")
            create(f"disk{i}", "256M")
        self._cleanup.callback(self.power_off, *self.machines)
        self.power_on(*self.machines)

    def power_on(self, *nodes: int, wait: bool = True) -> None:
        with self._power:
            for i in nodes:
                if not self.powered(i):
                    command = [f"{self.qemu}/qemu-system-x86_64", *hardware(i, self.base, self._switches)]
                    self.emulators[i] = Emulator(command, self.folder, partial(self._fence, i))
        for i in nodes if wait else ():
            self.until(partial(self.succeeds, i, "true", 5), 500, f"n{i} boots")

    def power_off(self, *nodes: int) -> None:
        with self._power:
            processes = [self.emulators[i].process for i in nodes if self.powered(i)]
            for process in processes:
                process.kill()
            for process in processes:
                process.wait()

    def powered(self, i: int) -> bool:
        return i in self.emulators and self.emulators[i].process.poll() is None

    def _fence(self, i: int, action: str, name: str) -> None:
        target = int(name.removeprefix("n"))
        with self._power:
            if not self.powered(i):
                return
            if action != "on":
                self.power_off(target)
            if action != "off":
                self.power_on(target, wait=False)
            self.fenced.append(f"{action} {name} by n{i}")

    def console(self, i: int) -> str:
        return (self.folder / f"console{i}").read_text(errors="replace")

    def boots(self, i: int) -> int:
        """How often a guest has booted, for whatever reason."""
        return self.console(i).count("Linux version")

    def run(self, i: int, line: str, text: str = "", seconds: int | None = None) -> host.Result:
        """As `Machines.run`. The status is 255 if the guest does not answer."""
        return self.emulators[i].run(line, text, seconds or self.command_seconds)

    def configure(self, nodes: Sequence[int] = (), quorum: str = "") -> None:
        """Writes corosync.conf on all guests. The members are `nodes`, or all. `quorum` extends that section."""
        nodes = nodes or self.nodes
        members = "".join(f"node {{\nnodeid: {i}\nname: n{i}\nring0_addr: 10.96.0.{i}\n}}\n" for i in nodes)
        self.all("mkdir -p /etc/corosync && cat >/etc/corosync/corosync.conf",
                 f"totem {{\nversion: 2\ncluster_name: lab\nsecauth: off\ntoken: {self.token_ms}\n}}\n"
                 f"nodelist {{\n{members}}}\n"
                 f"quorum {{\nprovider: corosync_votequorum\ntwo_node: {int(len(self.nodes) == 2)}\n{quorum}}}\n"
                 "logging {\nto_syslog: yes\n}\n")

    def cluster(self, wait: bool = True) -> None:
        """Configures, enables and starts the cluster on all guests."""
        self.configure()
        units = "metronome" if self.stack in ("in-place", "plain") else "corosync pacemaker"
        self.all(f"SYSTEMCTL_SKIP_SYSV=1 systemctl enable --now --no-block {units} && sync")
        if wait:
            self.until(lambda: len(self.online()) == len(self.nodes), 300, "all nodes are online")

    def diagnosis(self, i: int) -> str:
        shown = self.run(i, "systemctl list-jobs; journalctl -n 60; crm_mon -1r", seconds=30).stdout
        return shown or "\n".join(self.console(i).splitlines()[-20:])
