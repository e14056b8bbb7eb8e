"""The operations. Each begins with the primary and web on n1, and vm on n2. Afterwards all nodes are started."""
import random
import time
from collections import Counter
from collections.abc import Callable
from typing import TypeVar

from .cluster import HOME, TOKEN_MS, Cluster

T = TypeVar("T")


class Trial:
    """One run of an operation: its random choices, and the consequences that it explains."""

    def __init__(self, seed: str, members: list[int]) -> None:
        self.random, self.members = random.Random(seed), members
        self.victim, self.witness = self.random.sample(members, 2)
        self.choices: list[object] = [f"n{self.victim}"]
        self.may_be_fenced: list[int] = []  # or reset; once for each mention
        self.may_stop_on: list[int] = []
        self.may_fail: list[str] = []

    def choose(self, *options: T) -> T:
        choice = self.random.choice(options)
        self.choices.append(choice)
        return choice

    def shuffled(self) -> list[int]:
        order = self.random.sample(self.members, len(self.members))
        self.choices.append(order)
        return order

    def needless(self, switched_off: list[tuple[int, str]]) -> Counter[int]:
        """How often each node was fenced or reset without cause."""
        return Counter(i for i, _ in switched_off) - Counter(self.may_be_fenced)


Operation = Callable[[Cluster, Trial], None]
OPERATIONS: dict[str, Operation] = {}
NOT_FOR = {("arbiter-restart", "three"), ("arbiter-outage", "three")}


def operation(function: Operation) -> Operation:
    OPERATIONS[function.__name__.replace("_", "-")] = function
    return function


def rejoin(c: Cluster, i: int) -> None:
    c.start_cluster(i)
    c.await_services(c.members)


@operation
def restart(c: Cluster, t: Trial) -> None:
    t.may_stop_on = [t.victim]
    if unit := t.choose("pacemaker", "corosync", None):
        c.must(t.victim, f"systemctl restart {unit}")
    else:
        c.stop_cluster(t.victim)
        c.power_off(t.victim)


@operation
def restart_in_turn(c: Cluster, t: Trial) -> None:
    t.may_stop_on = c.members
    for i in t.shuffled():
        c.stop_cluster(i)
        rejoin(c, i)


@operation
def stop_all(c: Cluster, t: Trial) -> None:
    t.may_stop_on = c.members
    c.stop_cluster(*c.members)
    assert not any(c.ledger.nodes(name) for name in ("db", "disk", "web", "vm")), "services still run"
    if t.choose("stay on", "power off") == "power off":
        c.power_off(*c.members)


@operation
def stop_all_in_turn(c: Cluster, t: Trial) -> None:
    t.may_stop_on = c.members
    for i in t.shuffled():
        c.stop_cluster(i)
    for i in t.shuffled():
        c.start_cluster(i)
        time.sleep(t.choose(0.3, 1))


@operation
def partial_start(c: Cluster, t: Trial) -> None:
    """A member is stopped while it starts."""
    t.may_stop_on = [t.victim]
    c.stop_cluster(t.victim)
    c.start_cluster(t.victim)
    time.sleep(t.choose(0.2, 1, 3))
    c.stop_cluster(t.victim)


@operation
def fence(c: Cluster, t: Trial) -> None:
    t.may_be_fenced = t.may_stop_on = [t.victim]
    c.run(t.witness, f"stonith_admin --reboot n{t.victim}")
    c.await_services(c.without(t.victim))


@operation
def power_cut(c: Cluster, t: Trial) -> None:
    t.may_be_fenced = [t.victim]
    c.power_off(t.victim)
    c.await_services(c.without(t.victim))


@operation
def power_cut_during_transition(c: Cluster, t: Trial) -> None:
    """The machine that is being evacuated loses its power."""
    t.may_be_fenced, t.may_stop_on, t.may_fail = [t.victim], c.members, ["vm"]
    c.must(t.witness, f"crm_standby --node n{t.victim} --update on")
    time.sleep(t.choose(0.6, 2.6, 8))
    c.power_off(t.victim)
    c.await_services(c.without(t.victim))
    c.wait(lambda: c.succeeds(t.witness, f"crm_standby --node n{t.victim} --delete"), "the standby ends")


@operation
def blackout(c: Cluster, t: Trial) -> None:
    c.power_off(*t.choose(c.members, list(c.nodes)))


@operation
def standby(c: Cluster, t: Trial) -> None:
    t.may_stop_on = [t.victim]
    c.must(t.witness, f"crm_standby --node n{t.victim} --update on")
    c.await_services(c.without(t.victim))
    c.must(t.victim, f"crm_standby --node n{t.victim} --delete")


@operation
def move(c: Cluster, t: Trial) -> None:
    name, resource = t.choose(("vm", "vm"), ("web", "dbs --promoted"))
    t.may_stop_on = [HOME[name]]
    c.must(t.witness, f"crm_resource --ban --node n{HOME[name]} --resource {resource}")
    c.wait(lambda: c.ledger.nodes(name) not in ([], [HOME[name]]), f"{name} moves")
    c.must(t.victim, f"crm_resource --clear --resource {resource}")


@operation
def maintenance(c: Cluster, t: Trial) -> None:
    """A service that dies in maintenance is recovered only afterwards."""
    name = t.choose("web", "vm")
    t.may_fail = [name]
    c.must(t.witness, "crm_attribute --name maintenance-mode --update true && crm_resource --wait")
    c.crash_service(HOME[name], name)
    time.sleep(5)
    assert not c.ledger.nodes(name), f"{name} is started in maintenance"
    c.must(t.victim, "crm_attribute --name maintenance-mode --delete")


def restart_unmanaged(c: Cluster, t: Trial, nodes: list[int], pause: float) -> None:
    option, value = t.choose(("--name maintenance-mode", "true"), ("--type rsc_defaults --name is-managed", "false"))
    c.must(t.witness, f"crm_attribute {option} --update {value} && crm_resource --wait")
    c.stop_cluster(*nodes)
    time.sleep(pause)
    c.start_cluster(*nodes)
    count = "crm_mon --output-as=xml | grep -c '<node .* online=\"true\".* pending=\"false\"'"
    c.wait(lambda: c.run(t.witness, count).stdout.strip() == str(len(c.members)), "all members rejoin")
    time.sleep(3)
    c.must(t.witness, f"crm_resource --wait && crm_attribute {option} --delete")


@operation
def reattach(c: Cluster, t: Trial) -> None:
    """All members restart under services that they do not manage."""
    restart_unmanaged(c, t, c.members, 0)


@operation
def stop_in_maintenance(c: Cluster, t: Trial) -> None:
    """One member leaves its services running, for longer than a watchdog would wait."""
    restart_unmanaged(c, t, [t.victim], 1.5 * c.watchdog_seconds)


@operation
def service_dies(c: Cluster, t: Trial) -> None:
    name = t.choose("db", "disk", "web", "vm")
    i = t.victim if name == "db" else HOME.get(name, HOME["web"])
    t.may_stop_on, t.may_fail = [i], [name]
    c.crash_service(i, name)
    c.wait(lambda: i in c.ledger.nodes(name), f"{name} is restarted")


@operation
def failed_action(c: Cluster, t: Trial) -> None:
    """One action fails while a node is evacuated. Only a failed stop leads to fencing."""
    action, name = t.choose(("stop", "disk"), ("stop", "db"), ("promote", "db"), ("demote", "db"),
                            ("migrate_to", "vm"), ("migrate_from", "vm"))
    i = HOME["vm" if name == "vm" else "web"]
    t.may_be_fenced, t.may_stop_on, t.may_fail = [i] * (action == "stop"), c.members, [name]
    (request := c.folder / f"fail.{action}.{name}").touch()
    c.must(c.without(i)[0], f"crm_standby --node n{i} --update on")
    c.wait(lambda: not request.exists(), f"{action} of {name} is tried")
    c.await_services(c.without(i))
    c.wait(lambda: c.succeeds(c.without(i)[0], f"crm_standby --node n{i} --delete"), "the standby ends")


@operation
def daemon_is_killed(c: Cluster, t: Trial) -> None:
    t.may_be_fenced = t.may_stop_on = [t.victim]
    c.must(t.victim, f"pkill -KILL -x {t.choose('corosync', 'pacemakerd')}")
    time.sleep(2 * c.watchdog_seconds)


@operation
def split(c: Cluster, t: Trial) -> None:
    """A member is cut off for less than the token timeout, or until it is fenced."""
    c.connect(t.victim, False)
    if seconds := t.choose(None, None, 2):
        time.sleep(seconds)
        c.connect(t.victim)
        time.sleep(5)
    else:
        t.may_be_fenced = t.may_stop_on = [t.victim]
        c.await_services(c.without(t.victim))


@operation
def refresh(c: Cluster, t: Trial) -> None:
    c.must(t.victim, t.choose("crm_resource --refresh", "crm_resource --refresh --resource dbs"))
    time.sleep(2)


@operation
def reload(c: Cluster, t: Trial) -> None:
    """All members read corosync.conf again, perhaps with another token timeout, and then with the usual one."""
    for token_ms in t.choose(TOKEN_MS, 3000, 8000), TOKEN_MS:
        c.write_conf(token_ms)
        c.must(t.victim, "corosync-cfgtool -R")
        time.sleep(1.5 * c.watchdog_seconds if c.has_watchdogs else 2)


@operation
def arbiter_restart(c: Cluster, t: Trial) -> None:
    c.must(3, "systemctl restart arbiter")
    time.sleep(2 * c.watchdog_seconds)


@operation
def arbiter_outage(c: Cluster, t: Trial) -> None:
    c.power_off(3)
    time.sleep(t.choose(2, 15))
    c.boot(3)
    time.sleep(5)
