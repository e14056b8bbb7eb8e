"""Nodes in namespaces. Each has its own overlay of /etc, /usr and /var, which is discarded in the end."""
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from . import host
from .host import SCRIPTS, Failure, Result
from .machines import Machines
from .settings import binary

CONF = "/etc/corosync/corosync.conf"
PATH = "/usr/sbin:/usr/bin:/sbin:/bin"


class Lab(Machines):
    """Node i has the address 10.97.<link>.<i> on its interface e<link>. Our commands come first on its PATH."""

    def __init__(self, nodes: int = 3, links: int = 1) -> None:
        super().__init__(nodes)
        self.links = range(links)
        self.holders: dict[int, int] = {}  # the process that keeps a node's namespaces alive
        self.daemons: dict[int, subprocess.Popen[bytes]] = {}

    def _set_up(self) -> None:
        host.needs("iproute2", "systemd", "dbus", "resource-agents", "pacemaker-resource-agents")
        root = self.root()
        self.commands = self.folder / "bin"
        self.commands.mkdir()
        names = re.findall(r"^\s{2,}([a-z][\w-]+)", host.must(binary(), "--help"), re.MULTILINE)
        for name in {"metronome", *names} - {"help", "node", "remote"}:
            (self.commands / name).symlink_to(binary())
        self.paths = dict.fromkeys(self.nodes, f"{self.commands}:{PATH}")
        self._ip_link = ["nsenter", f"--target={self._new_namespaces()}", "--net", "ip", "link"]
        for link in self.links:
            host.must(*self._ip_link, "add", f"br{link}", "up", "type", "bridge", "mcast_snooping", "0")
        for i in self.nodes:
            self.holders[i] = self._new_namespaces()
            (self.folder / f"holder.n{i}").write_text(str(self.holders[i]))
            self._cleanup.callback(self.kill, i)
            self.must(i, f"hostname n{i} && ip link set lo up")
            for link in self.links:
                cable = f"n{i}e{link} up master br{link} type veth peer name e{link} netns {self.holders[i]}"
                host.must(*self._ip_link, "add", *cable.split())
                self.must(i, f"ip addr add 10.97.{link}.{i}/24 dev e{link} && ip link set e{link} up")
            host.must(*self.enter(i), SCRIPTS / "mount-node", root, self.folder / f"overlay{i}")
            self.write(i, "/etc/hosts", "127.0.0.1 localhost\n" + "".join(f"10.97.0.{j} n{j}\n" for j in self.nodes))

    def _new_namespaces(self) -> int:
        command = ["unshare", "--mount", "--net", "--uts", "--ipc", "sh", "-c", "echo ready; exec cat"]
        holder = self._cleanup.enter_context(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True))
        if not (holder.stdout and holder.stdout.readline()):
            raise Failure("cannot create namespaces")
        return holder.pid

    def root(self) -> Path:
        """The system whose files the nodes start with."""
        return Path("/")

    def _namespaces(self, i: int) -> list[str]:
        return [f"--target={self.holders[i]}"]

    def enter(self, i: int) -> list[str]:
        """The prefix that runs a command on a node, without the right to reset this machine."""
        return ["nsenter", *self._namespaces(i), "--mount", "--net", "--uts", "--ipc",
                "setpriv", "--bounding-set=-sys_boot",
                "env", "-i", "--chdir=/run", f"PATH={self.paths[i]}", "HOME=/run", "TERM=dumb", "LC_ALL=C.UTF-8"]

    def run(self, i: int, line: str, text: str = "", seconds: int | None = None) -> Result:
        timeout = ["timeout", "--kill-after=5", str(seconds or self.command_seconds)]
        return host.run(*self.enter(i), *timeout, "sh", "-c", line, text=text)

    def client(self, i: int, line: str, seconds: int = 60) -> Result:
        """Runs a line with only installed programs on the PATH, and in a PID namespace: pcs kills by name."""
        return self.run(i, f"PATH={PATH} exec {shlex.join([*host.ISOLATED, 'sh', '-c', line])}", seconds=seconds)

    def spawn(self, i: int, line: str) -> subprocess.Popen[bytes]:
        """Starts a daemon. Its output goes to `log`, and `kill` ends it."""
        with (self.folder / f"{i}.log").open("a") as log:
            daemon = subprocess.Popen([*self.enter(i), "sh", "-c", f"exec {line}"],
                                      stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        self._cleanup.callback(daemon.wait)
        self._cleanup.callback(daemon.kill)
        return daemon

    def conf(self, nodes: Iterable[int] = (), totem: str = "", quorum: str = "", more: str = "") -> str:
        """A corosync.conf, with further lines for two sections and for its end."""
        members = ""
        for i in nodes or self.nodes:
            addresses = "".join(f"ring{link}_addr: 10.97.{link}.{i}\n" for link in self.links)
            members += f"node {{\nnodeid: {i}\nname: n{i}\n{addresses}}}\n"
        return (f"totem {{\nversion: 2\ncluster_name: lab\ncrypto_cipher: none\ncrypto_hash: none\n{totem}\n}}\n"
                f"quorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{members}}}\n{more}")

    def _configure(self, i: int, conf: str | None) -> None:
        if conf or not self.succeeds(i, f"test -e {CONF}"):
            self.write(i, CONF, conf or self.conf())

    def start(self, *nodes: int, conf: str | None = None, options: str = "") -> None:
        """Starts the given nodes, or all."""
        for i in nodes or self.nodes:
            self._configure(i, conf)
            self.daemons[i] = self.spawn(i, f"metronome node {options}")

    def up(self, text: str = "", conf: str | None = None, options: str = "") -> None:
        """Starts all nodes, waits until they are online, and loads `text`."""
        self.start(conf=conf, options=options)
        self.until(lambda: len(self.online()) == len(self.nodes), 90, "all nodes are online")
        if text:
            self.load(text)

    def alive(self, i: int) -> bool:
        return i in self.daemons and self.daemons[i].poll() is None

    def kill(self, i: int) -> None:
        """Kills all processes of a node, as a power failure would."""
        host.must(SCRIPTS / "kill-node", str(self.holders[i]))

    def connect(self, i: int, connected: bool = True) -> None:
        """Makes the switch pass a node's packets, or drop them. The node's interfaces stay up."""
        for link in self.links:
            host.must(*self._ip_link, "set", f"n{i}e{link}", *(["master", f"br{link}"] if connected else ["nomaster"]))

    def agent(self, name: str, text: str) -> None:
        """Installs a script as ocf:lab:<name> on all nodes."""
        for i in self.nodes:
            self.write(i, f"/usr/lib/ocf/resource.d/lab/{name}", text)

    def switch(self) -> None:
        """Configures the fence device `power`, which does what `kill` does."""
        for name in "fence_lab", "kill-node":
            shutil.copy(SCRIPTS / name, self.folder)
        self.all(f"ln -s {self.folder}/fence_lab /usr/sbin")
        hosts = " ".join(f"n{i}" for i in self.nodes)
        self.create("resources", f"""<primitive id="power" class="stonith" type="fence_lab">
            <instance_attributes id="power-params"><nvpair id="power-hosts" name="pcmk_host_list" value="{hosts}"/>
            </instance_attributes></primitive>""")

    def fenced(self) -> list[str]:
        """What the device of `switch` has done, as "n3 by n1"."""
        return self._read("fenced").splitlines()

    def log(self, i: int) -> str:
        return self._read(f"{i}.log")

    def _read(self, name: str) -> str:
        file = self.folder / name
        return file.read_text(errors="replace") if file.exists() else ""

    def diagnosis(self, i: int) -> str:
        return self.run(i, "crm_mon -1r", seconds=10).stdout + "\n".join(self.log(i).splitlines()[-30:])
