"""The clusters of the soak test, and what an administrator does with their machines."""
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from ..booted import UNPRIVILEGED, Booted
from ..host import SCRIPTS, Failure, needs
from ..namespaces import CONF
from .ledger import Ledger

# "built-in" is ours with `--watchdog`, where the others have diskless sbd.
STACKS = ("metronome", "built-in", "pacemaker")
# Three nodes with watchdogs, or two with an arbiter on n3 and either a power switch or watchdogs.
SHAPES = ("three", "arbiter", "arbiter-watchdog")
TOKEN_MS = 5000
HOME = {"web": 1, "vm": 2}
PATIENCE = 240  # seconds for any one step

# The locations leave no ties, which each stack would break by the order in which nodes have joined.
RESOURCES = """
property load-threshold=10000% node-action-limit=8 dc-deadtime=10s {watchdog} \\
    pe-input-series-max=50 pe-warn-series-max=50 pe-error-series-max=50
rsc_defaults resource-stickiness=100
op_defaults timeout=40s
primitive db {agent} op monitor interval=4s role=Promoted op monitor interval=5s role=Unpromoted
primitive disk {agent} op monitor interval=4s
primitive web {agent} op monitor interval=4s
primitive vm {agent} meta allow-migrate=true op monitor interval=4s
clone dbs db meta promotable=true notify=true interleave=true
group shop disk web
order db-first Mandatory: dbs:promote shop:start
colocation shop-with-db inf: shop dbs:Promoted
location db-home dbs role=Promoted 20: n1
location db-second dbs role=Promoted 10: n2
location vm-home vm 20: n2
location vm-second vm 10: n1
"""
SWITCH = 'primitive power stonith:fence_booted params pcmk_host_list="n1 n2" op monitor interval=60s'


class Cluster(Booted):
    poll_seconds = 0.5

    def __init__(self, stack: str, shape: str) -> None:
        super().__init__(3)
        self.stack, self.is_ours = stack, stack != "pacemaker"
        self.has_arbiter, self.has_watchdogs = shape != "three", shape != "arbiter"
        self.members = [1, 2] if self.has_arbiter else [1, 2, 3]
        # Our node has the client of the arbiter built in.
        self.units = ["corosync", *["corosync-qdevice"] * (self.has_arbiter and not self.is_ours), "pacemaker"]

    def _set_up(self) -> None:
        needs("sbd", "crmsh", "corosync-qdevice", "corosync-qnetd")
        self.ledger = Ledger(self.folder / "ledger")
        super()._set_up()
        if self.is_ours:
            self.in_place()
        self.agent("service", (SCRIPTS / "slow-service").read_text())
        self.write_conf()
        for i in self.members if self.has_watchdogs else []:
            if self.stack == "built-in":
                self.add_watchdog(i)
            else:
                self.add_sbd(i, self.is_ours)
        if self.has_arbiter:
            self.add_arbiter(self.is_ours)

    def write_conf(self, token_ms: int = TOKEN_MS) -> None:
        device = self.device(self.has_watchdogs and self.stack != "built-in") if self.has_arbiter else ""
        conf = self.conf(self.members, f"token: {token_ms}", device, UNPRIVILEGED)
        for i in self.members:
            self.write(i, CONF, conf)

    def form(self) -> None:
        self.start_cluster(*self.members)
        self.wait(lambda: len(self.online()) == len(self.members), "a new cluster forms")
        watchdog = f"stonith-watchdog-timeout={2 * self.watchdog_seconds}" if self.has_watchdogs else ""
        text = RESOURCES.format(agent=f"ocf:lab:service params folder={self.folder}", watchdog=watchdog)
        self.must(1, "crm -F configure load update -", text if self.has_watchdogs else text + SWITCH)

    def has_lost_power(self, i: int) -> None:
        self.ledger.add(f"{time.time()} n{i} machine power ends")

    def without(self, *nodes: int) -> list[int]:
        return [i for i in self.members if i not in nodes]

    def at_once(self, nodes: Iterable[int], action: Callable[[int], object]) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(action, nodes))

    def start_cluster(self, *nodes: int) -> None:
        """Boots the nodes that are off, and starts the cluster's units without waiting for them."""
        if self.has_arbiter:
            self.boot(3)
        self.at_once(nodes, self.boot)
        self.at_once(nodes, lambda i: self.run(i, f"systemctl start --no-block {' '.join(self.units)}"))

    def stop_cluster(self, *nodes: int) -> None:
        """As pcs does it: each unit on all nodes at once, and then the next. A node may be reset meanwhile."""
        def stop(unit: str, i: int) -> None:
            if self.run(i, f"systemctl stop {unit}", seconds=PATIENCE).returncode == 124:
                raise Failure(f"not within {PATIENCE} s: {unit} stops on n{i}")
        for unit in reversed(self.units):
            self.at_once(nodes, partial(stop, unit))

    def crash_service(self, i: int, name: str) -> None:
        self.ledger.add(f"{time.time()} n{i} {name} crash ends")
        self.must(i, f"rm /run/service.{name}")

    def wait(self, holds: Callable[[], object], what: str) -> None:
        self.until(holds, PATIENCE, what)

    def serves_from(self, members: list[int]) -> bool:
        """Whether these members, and no others, run everything."""
        nodes = self.ledger.nodes
        return (nodes("db") == members and len(nodes("primary")) == 1 and nodes("web") == nodes("primary")
                and len(nodes("vm")) == 1 and nodes("vm")[0] in members)

    def await_services(self, members: list[int]) -> None:
        self.wait(lambda: self.serves_from(members), f"all services run on the nodes {members}")
