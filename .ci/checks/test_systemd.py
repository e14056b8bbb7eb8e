"""Units as resources, and our own units, on a real systemd."""
import re
import shlex
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

from lab import Guests, Lab, Systemd, binary, group, needs

ROOT = Path(__file__).parents[2]
PACKAGING = ROOT / "harness/packaging"
CONF = "/etc/corosync/corosync.conf"
NO_FENCING = "property stonith-enabled=false\n"
NOT_INSTALLED = 5

SLEEPER = "[Service]\nExecStart=/bin/sleep 3600\n"
SLOW = SLEEPER + "ExecStartPre=/bin/sleep 2\nExecStop=/bin/sleep 2\n"
EMPTY = "[Service]\nType=oneshot\nExecStart=/bin/true\nRemainAfterExit=yes\n"
# Its start logs when it is told to, and its service logs all the time.
LOGGER = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="logger"><version>1.1</version><parameters/><actions/></resource-agent>';;
start) echo >>/run/starts; until [ -e /run/go ]; do sleep 0.1; done; echo starting >&2
    while sleep 0.1 && seq 30000 && seq 30000 >&2; do touch /run/logged; done & echo $! >/run/logger;;
monitor) [ -e /run/logger ] || exit 7;;
stop) kill $(cat /run/logger); rm -f /run/logger;;
esac
"""
# It records its limit on open files, and needs one of the cluster's tools to start.
AGENT = """#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="app"><version>1.1</version><parameters/><actions/></resource-agent>';;
start) ulimit -Sn >/run/limit; "$HA_SBIN_DIR/crm_error" 0 && touch /run/app;;
monitor) [ -e /run/app ] || exit 7;;
stop) sleep 1; rm -f /run/app; echo app >>/run/stopped;;
esac
"""


def packaged(*names: str) -> dict[str, str]:
    return {f"{name}.service": (PACKAGING / f"{name}.service").read_text() for name in names}


class OnSystemd(unittest.TestCase):
    def boot(self, units: dict[str, str], links: dict[str, str] | None = None, nodes: int = 1) -> None:
        self.lab = self.enterContext(Lab(nodes))
        self.lab.agent("app", AGENT)
        self.lab.write(1, CONF, self.lab.conf([1]))
        self.lab.must(1, f"touch /usr/sbin/metronome && mount --bind {binary()} /usr/sbin/metronome")
        self.systemd = self.enterContext(Systemd(self.lab, units, links, [1]))

    def ctl(self, words: str) -> str:
        result = self.systemd.ctl(1, words, 60)
        self.assertEqual(result.returncode, 0, f"systemctl {words}: {result.stderr}")
        return result.stdout.strip()

    def show(self, unit: str, name: str) -> str:
        return self.ctl(f"show --value --property={name} {unit}")

    def becomes(self, unit: str, state: str) -> None:
        self.lab.until(lambda: self.systemd.state(1, unit) == state, 60, f"{unit} is {state}")

    def eventually(self, line: str) -> None:
        self.lab.until(lambda: self.lab.succeeds(1, line), 60, line)

    def crash(self, unit: str) -> None:
        before = self.show(unit, "MainPID")
        self.ctl(f"kill --kill-whom=main --signal=KILL {unit}")
        self.lab.until(lambda: self.show(unit, "MainPID") not in ("0", before), 4, f"{unit} returns at once")
        self.becomes(unit, "active")


class Resources(OnSystemd):
    def setUp(self) -> None:
        self.ids: dict[str, str] = {}

    def boot(self, units: dict[str, str], links: dict[str, str] | None = None, nodes: int = 1) -> None:
        super().boot(units, links, nodes)
        self.lab.up(NO_FENCING)

    def history(self, unit: str) -> list[dict[str, str]]:
        """The unit's last operation and last failure."""
        status = ElementTree.fromstring(self.lab.must(1, "cibadmin --query --scope status"))
        return [entry.attrib for entry in status.findall(f".//lrm_resource[@id='{self.ids[unit]}']/lrm_rsc_op")]

    def result(self, action: str, unit: str, status: int = 0) -> str:
        """Waits for an operation, checks its status, and returns its exit reason."""
        ended = self.lab.until(lambda: [entry for entry in self.history(unit)
                                        if entry["operation"] == action and entry["op-status"] != "-1"],
                               30, f"{action} of {unit} ends")
        self.assertEqual({entry["rc-code"] for entry in ended}, {str(status)}, ended)
        return ended[0].get("exit-reason", "")

    def add(self, unit: str) -> None:
        self.ids[unit] = f"r{len(self.ids)}"
        self.lab.create("resources", f'<primitive id="{self.ids[unit]}" class="systemd" type="{unit}"/>')

    def act(self, action: str, unit: str) -> None:
        if unit in self.ids:
            self.lab.must(1, f"crm resource {action} {self.ids[unit]}")
        else:
            self.add(unit)
        self.result(action, unit)

    def test_each_kind_of_unit_starts_and_stops(self) -> None:
        self.boot({"db.service": SLEEPER, "web@.service": SLEEPER,
                   "db.socket": "[Socket]\nListenStream=/run/db.sock\n",
                   "db.timer": "[Timer]\nOnActiveSec=1h\n",
                   "db.path": "[Path]\nPathExists=/run/never\n",
                   "run-a\\x2db.mount": "[Mount]\nWhat=none\nWhere=/run/a-b\nType=tmpfs\n"},
                  {"sql.service": "db.service", "www@.service": "web@.service"})
        for unit in "sql", "web@a", "www@b", "db.socket", "db.timer", "db.path", "run-a\\x2db.mount":
            with self.subTest(unit):
                self.act("start", unit)
                self.assertEqual(self.show(shlex.quote(unit), "ActiveState"), "active")
                self.assertIn("metronome.service", self.show(shlex.quote(unit), "Before"))
                self.act("stop", unit)
                self.assertEqual(self.show(shlex.quote(unit), "ActiveState"), "inactive")

    def test_a_unit_that_cannot_start_stops_cleanly(self) -> None:
        self.boot({"web@.service": SLEEPER, "bad.service": "[Service]\n",
                   "fails.service": SLEEPER + "ExecStartPre=/bin/false\n",
                   "refuses.service": "[Unit]\nRefuseManualStart=yes\nRefuseManualStop=yes\n" + SLEEPER},
                  {"hidden.service": "/dev/null"})
        for unit, status, reason in [("hidden", 1, "is masked"), ("bad", 1, "bad unit file"), ("fails", 1, "'failed'"),
                                     ("refuses", 1, "by dependency only"), ("missing", NOT_INSTALLED, "not found")]:
            with self.subTest(unit):
                self.add(unit)
                self.assertIn(reason, self.result("start", unit, status))
                self.result("stop", unit)
        for no_unit in "web@", "a,b":
            self.add(no_unit)
            self.result("monitor", no_unit, NOT_INSTALLED)

    def test_only_the_cluster_restarts_a_unit(self) -> None:
        self.boot({"db.service": SLEEPER + "Restart=always\n"}, {"sql.service": "db.service"})
        self.act("start", "sql")
        self.ctl("kill --signal=KILL db")
        self.becomes("db", "failed")
        self.act("stop", "sql")
        self.act("start", "sql")

    def test_jobs_outlast_reloads_and_re_executions(self) -> None:
        self.boot({"db.service": SLOW})
        for action, state in ("start", "active"), ("stop", "inactive"):
            with ThreadPoolExecutor() as pool:
                operation = pool.submit(self.act, action, "db")
                while not operation.done():
                    for verb in "daemon-reexec", "daemon-reload":
                        self.systemd.ctl(1, verb)
                        time.sleep(0.1)
                operation.result()
            self.assertEqual(self.show("db", "ActiveState"), state)

    def test_a_stop_waits_for_processes_that_systemd_gives_up(self) -> None:
        self.boot({"db.service": "[Service]\nExecStart=/bin/sh -c 'sleep 3; touch /run/ended'\n"
                                 "KillSignal=SIGCONT\nSendSIGKILL=no\nTimeoutStopSec=100ms\n"})
        self.act("start", "db")
        self.act("stop", "db")
        self.lab.must(1, "test -e /run/ended")

    def test_a_unit_is_not_stopped_while_its_processes_live(self) -> None:
        deaf = SLEEPER + "KillSignal=SIGCONT\nSendSIGKILL=no\nTimeoutStopSec=100ms\nExecStop=/bin/false\n"
        launcher = "[Service]\nExecStart=/bin/sh -c 'sleep 3600 &'\nKillMode=process\nRemainAfterExit=yes\n"
        units = {f"{mode}.service": f"{deaf}KillMode={mode}\n" for mode in ("control-group", "mixed", "process")}
        units |= {"none.service": SLEEPER + "KillMode=none\n", "oneshot.service": launcher + "Type=oneshot\n",
                  "forking.service": launcher + "Type=forking\nGuessMainPID=no\nRemainAfterExit=no\n"}
        self.boot(units)
        self.lab.load("op_defaults timeout=3s")
        for unit in units:
            self.act("start", unit)
        self.lab.load("property stop-all-resources=true")
        for unit in units:
            self.assertIn("still runs", self.result("stop", unit, 1))
        # Now systemd has forgotten the failures. New probes find the processes, and the second stops fail, too.
        self.ctl("reset-failed")
        self.ctl("daemon-reload")
        for unit in units:
            self.ids[unit] += "-again"
            self.lab.create("resources", f'<primitive id="{self.ids[unit]}" class="systemd" type="{unit}"/>')
        for unit in units:
            self.assertIn("is inactive, but", self.result("stop", unit, 1))

    def test_a_stop_succeeds_once_the_processes_that_count_are_gone(self) -> None:
        self.boot({"ssh.service": "[Service]\nExecStart=/bin/sh -c 'sleep 3600 & exec sleep 3601'\nKillMode=process\n",
                   "db.service": SLEEPER + "ExecStop=/bin/false\n"})
        for unit in "ssh", "db":
            self.act("start", unit)
            self.act("stop", unit)
        self.assertIn("sleep 3600", self.systemd.ctl(1, "status ssh").stdout)

    def test_starts_and_stops_wait_for_the_jobs_that_they_cause(self) -> None:
        # The dependencies of the resource's unit, and of the unit that runs its server.
        kinds = {"part": ("", "PartOf=part.service\nBefore=part.service"), "bound": ("", "BindsTo=bound.service"),
                 "needy": ("", "Requires=needy.service"), "told": ("PropagatesStopTo=told-server.service", ""),
                 "deep": ("Wants=middle.target", "PartOf=middle.target"), "missed": ("", "PartOf=idle.target"),
                 "unneeded": ("", "StopWhenUnneeded=yes")}
        units = {"middle.target": "[Unit]\nPartOf=deep.service\n", "backup.service": SLEEPER + "Type=oneshot\n",
                 "idle.target": "[Unit]\nPartOf=missed.service\n",
                 "bystander.service": "[Unit]\nPartOf=idle.target\n" + SLEEPER}
        for name, (outer, inner) in kinds.items():
            units[f"{name}.service"] = f"[Unit]\nWants={name}-server.service backup.service\n{outer}\n{EMPTY}"
            units[f"{name}-server.service"] = f"[Unit]\n{inner}\n{SLOW}"
        self.boot(units)
        self.ctl("start bystander")
        for name in kinds:
            for action, state in ("start", "active"), ("stop", "inactive"):
                with self.subTest(f"{action} {name}"):
                    self.act(action, name)
                    self.assertEqual(self.show(f"{name}-server", "ActiveState"), state)

    def test_a_unit_is_not_stopped_while_its_parts_run(self) -> None:
        part = "[Unit]\nPartOf=db@%i.service\n"
        self.boot({"db@.service": "[Unit]\nWants=server@%i.service\n" + EMPTY, "other@.service": part + SLEEPER,
                   "server@.service": part + SLEEPER + "ExecStop=/bin/sleep 4\n",
                   "server@deaf.service": part + SLEEPER + "KillMode=none\n"})
        self.lab.load("rsc_defaults target-role=Stopped")
        self.ctl("start db@stopping server@manual other@idle db@deaf")
        self.ctl("stop --no-block db@stopping")
        self.add("db@stopping")
        self.result("monitor", "db@stopping", 7)
        self.assertEqual(self.show("server@stopping", "ActiveState"), "inactive")
        self.add("db@manual")
        self.assertIn("server@manual", self.result("monitor", "db@manual", 1))
        self.result("stop", "db@manual")
        self.assertEqual(self.show("server@manual", "ActiveState"), "inactive")
        # The resource does not start this one.
        self.add("db@idle")
        self.result("monitor", "db@idle", 7)
        self.lab.load("op_defaults timeout=3s")
        self.add("db@deaf")
        self.assertIn("still runs", self.result("stop", "db@deaf", 1))

    def test_a_probe_waits_for_a_queued_start(self) -> None:
        self.boot({"disk.service": SLOW, "db.service": "[Unit]\nWants=disk.service\nAfter=disk.service\n" + SLEEPER})
        self.ctl("start --no-block db")
        self.add("db")
        self.result("monitor", "db")

    def test_a_unit_that_follows_the_node_makes_no_cycle(self) -> None:
        self.boot({"metronome.service": SLEEPER, "dlm.service": "[Unit]\nAfter=corosync.service\n" + SLEEPER,
                   "locks.service": "[Unit]\nAfter=dlm.service\n" + SLEEPER},
                  {"corosync.service": "metronome.service", "pacemaker.service": "metronome.service"})
        self.ctl("start metronome")
        for unit in "dlm", "locks":
            self.act("start", unit)
            self.assertNotIn(unit, self.show("metronome", "After"))


class Daemons(OnSystemd):
    def test_a_bad_configuration_is_not_retried(self) -> None:
        self.boot({**packaged("metronome", "metronome-remote", "metronome-arbiter", "metronome-console"),
                   "tmp.mount": "[Mount]\nWhat=none\nWhere=/tmp\nType=tmpfs\n"})
        self.lab.must(1, "rm -rf /etc/corosync/qnetd /etc/metronome")
        for unit, file, text, status in [
            ("metronome", CONF, "totem {\n", "78"),
            ("metronome", CONF, self.lab.conf(totem="crypto_cipher: aes256\ncrypto_hash: sha256"), "78"),
            ("metronome", "/etc/default/metronome", "NODE_OPTIONS=--nonsense", "2"),
            ("metronome-remote", "/etc/pacemaker/authkey", "", "78"),
            ("metronome-arbiter", "/etc/default/metronome", "METRONOME_ARBITER_OPTIONS=-x", "78"),
            ("metronome-arbiter", "/etc/default/metronome", "", "78"),
            ("metronome-console", "/etc/metronome/console.pem", "", "78"),
        ]:
            self.lab.write(1, file, text)
            self.systemd.ctl(1, f"start {unit}")
            self.becomes(unit, "failed")
            self.assertEqual([self.show(unit, "ExecMainStatus"), self.show(unit, "NRestarts")], [status, "0"], unit)

    def test_a_missing_address_is_retried_slowly_and_a_crash_at_once(self) -> None:
        self.boot(packaged("metronome"))
        self.lab.must(1, "ip address flush dev e0")
        self.ctl("start --no-block metronome")
        time.sleep(2)
        self.assertEqual([self.show("metronome", name) for name in ("SubState", "NRestarts")], ["start", "0"])
        self.lab.must(1, "ip address add 10.97.0.1/24 dev e0")
        self.becomes("metronome", "active")
        self.crash("metronome")

    def test_an_agent_and_its_service_log_across_crashes(self) -> None:
        self.boot(packaged("metronome"))
        self.lab.agent("logger", LOGGER)
        self.ctl("start metronome")
        self.lab.until(self.lab.online, 60, "the node is online")
        self.lab.load(NO_FENCING + "primitive logger ocf:lab:logger op start timeout=120s")
        self.eventually("test -e /run/starts")
        for _ in "during the start", "after it":
            self.crash("metronome")
            self.lab.must(1, "touch /run/go; sleep 1; rm -f /run/logged")
            self.eventually("test -e /run/logged && crm_resource --locate -r logger | grep -q n1")
        self.assertEqual(self.lab.must(1, "cat /run/starts"), "\n")
        self.assertRegex(self.ctl("status metronome") + "\n", r"\d cat\n")
        self.lab.must(1, "crm resource stop logger")
        self.lab.until(lambda: not re.search(r"\d cat\n", self.ctl("status metronome") + "\n"), 30, "the sink ends")

    def test_an_enabled_unit_is_refused_and_named(self) -> None:
        lab = self.lab
        self.boot({**packaged("metronome"), "db.service": SLEEPER}, {"sql.service": "db.service"})
        self.ctl("start metronome")
        lab.until(lab.online, 60, "the node is online")
        lab.load(NO_FENCING)
        wants = "/run/systemd/system/multi-user.target.wants"
        enable = f"mkdir -p {wants} && ln -s ../db.service {wants}"
        lab.must(1, enable)
        refused = lab.run(1, "crm --force configure primitive db service:sql")
        self.assertIn("systemctl disable --runtime db.service", refused.stdout + refused.stderr)
        lab.must(1, f"rm {wants}/db.service && crm --force configure primitive db service:sql && {enable}")
        lab.until(lambda: "sql.service is enabled on n1" in lab.must(1, "crm status"), 30, "the status names it")

    def test_the_supervisor_stops_units(self) -> None:
        self.boot({**packaged("metronome"), "db.service": SLOW + "Restart=always\n", "web@.service": SLEEPER},
                  {"sql.service": "db.service"})
        self.ctl("start metronome")
        self.lab.until(self.lab.online, 60, "the node is online")
        self.lab.load(NO_FENCING + "primitive web systemd:web@a\nprimitive db service:sql\ngroup both web db")
        self.becomes("db", "active")
        self.lab.write(1, CONF, "totem {\n")
        self.ctl("kill --kill-whom=main --signal=KILL metronome")
        self.becomes("db", "deactivating")
        self.systemd.ctl(1, "daemon-reexec")
        self.becomes("web@a", "inactive")
        self.assertEqual(self.show("db", "ActiveState"), "inactive")

    def test_a_remote_host_stops_its_resources_in_order_at_shutdown(self) -> None:
        both = "db.service metronome-remote.service"
        self.boot({**packaged("metronome-remote"), "down.target": f"[Unit]\nConflicts={both}\nAfter={both}\n",
                   "db.service": SLEEPER + "ExecStopPost=/bin/sh -c 'echo db >>/run/stopped'\n"}, nodes=2)
        self.lab.all("mkdir -p /etc/pacemaker; seq 99 >/etc/pacemaker/authkey")
        self.ctl("start metronome-remote")
        self.lab.start(2, conf=self.lab.conf([2]))
        self.lab.until(lambda: self.lab.online(2), 60, "the node is online")
        self.lab.must(2, "crm -F configure load update -", NO_FENCING +
                      "primitive far ocf:pacemaker:remote params server=n1\nprimitive db systemd:db\n"
                      "primitive app ocf:lab:app\ngroup both db app\n"
                      "location there both resource-discovery=exclusive inf: far\n")
        self.eventually("test -e /run/app")
        self.ctl("start down.target")
        self.assertEqual(self.lab.must(1, "cat /run/stopped").split(), ["app", "db"])

    def test_agents_keep_their_tools_and_their_limit_after_an_upgrade_and_a_crash(self) -> None:
        self.boot({})
        install = f"cp {binary()} /run/new && mv /run/new /run/program"
        self.lab.must(1, install)
        node = self.lab.spawn(1, "prlimit --nofile=1024:4096 /run/program node")
        self.lab.until(self.lab.online, 60, "the node is online")
        self.assertRegex(Path(f"/proc/{node.pid}/limits").read_text(), "open files +4096")
        self.lab.must(1, install)
        node.kill()
        self.lab.until(lambda: self.lab.log(1).count("boots") == 2 and self.lab.online(), 60, "the node is back")
        self.lab.load(NO_FENCING + "primitive app ocf:lab:app")
        self.eventually("test -e /run/app")
        self.assertEqual(self.lab.must(1, "cat /run/limit"), "1024\n")


class Sbd(OnSystemd):
    """Debian's sbd and its unit, as with metronome-in-place. Its watchdog is a plain file."""

    def boot_with(self, settings: str, units: dict[str, str] | None = None) -> None:
        needs("sbd")
        folder = PACKAGING / "in-place/units"
        in_place = {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*") if path.is_file()}
        self.boot({**packaged("metronome"), **in_place,
                   "sbd.service.d/metronome.conf": (PACKAGING / "sbd/sbd.conf").read_text(),
                   "metronome.service.d/sbd.conf": "[Unit]\nRequires=sbd.service\n",
                   "slow.service": "[Unit]\nAfter=corosync.service\nBefore=pacemaker.service\n"
                                   f"{EMPTY}ExecStart=/bin/sleep 40\n",
                   "end-sbd.service": "[Service]\nExecStart=/bin/sh -c 'kill `cat /run/sbd.pid`'\n",
                   **(units or {})},
                  {"sbd.service": "/lib/systemd/system/sbd.service"})
        self.lab.must(1, "ln -sf metronome /usr/sbin/corosync && ln -sf metronome /usr/sbin/pacemakerd")
        self.lab.write(1, "/usr/lib/metronome/run-sbd", (PACKAGING / "sbd/run-sbd").read_text())
        self.lab.write(1, "/run/watchdog", "")
        self.lab.write(1, "/etc/default/sbd", "SBD_WATCHDOG_DEV=/run/watchdog\nSBD_WATCHDOG_TIMEOUT=60\n"
                       "SBD_OPTS=-T -c\n"
                       f"SBD_MOVE_TO_ROOT_CGROUP=no\nSBD_PACEMAKER=no\nSBD_SYNC_RESOURCE_STARTUP=no\n{settings}\n")

    def test_it_starts_without_a_disk_outlasts_a_crash_and_stops_last(self) -> None:
        self.boot_with("SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes")
        self.ctl("start pacemaker")
        self.eventually("test -s /run/watchdog -a ! -e /run/sbd.starting")
        self.lab.until(self.lab.online, 60, "the node is online")
        self.lab.load(NO_FENCING + "primitive app ocf:lab:app")
        self.eventually("test -e /run/app")
        daemon = self.lab.must(1, "cat /run/sbd.pid")
        self.crash("metronome")
        self.lab.until(self.lab.online, 60, "the node is back")
        self.assertEqual(self.lab.must(1, "cat /run/sbd.pid"), daemon)
        # Writing "V" disarms a watchdog.
        self.lab.must(1, "! grep -q V /run/watchdog")
        self.ctl("stop pacemaker")
        self.becomes("sbd", "inactive")
        self.lab.must(1, "grep -q V /run/watchdog")

    def test_it_stops_with_a_node_in_maintenance(self) -> None:
        self.boot_with("SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes")
        self.ctl("start pacemaker")
        self.lab.until(self.lab.online, 60, "the node is online")
        self.lab.load(NO_FENCING + "primitive app ocf:lab:app")
        self.eventually("test -e /run/app")
        self.lab.must(1, "crm_attribute -n maintenance-mode -v true && crm_resource --wait")
        self.ctl("stop pacemaker")
        self.becomes("sbd", "inactive")
        self.lab.must(1, "test -e /run/app && grep -q V /run/watchdog")

    def test_it_keeps_feeding_while_only_the_ring_runs(self) -> None:
        self.boot_with("SBD_PACEMAKER=yes\nSBD_SYNC_RESOURCE_STARTUP=yes")
        self.ctl("start --no-block slow pacemaker")
        self.eventually("test -s /run/watchdog -a ! -e /run/sbd.starting")
        time.sleep(20)
        self.assertEqual(self.show("pacemaker", "ActiveState"), "inactive")
        self.lab.must(1, "test -n \"$(find /run/watchdog -newermt '5 seconds ago')\"")
        self.lab.until(self.lab.online, 60, "the node is online")

    def test_the_node_restarts_when_it_ends(self) -> None:
        self.boot_with("")
        self.ctl("start metronome")
        self.eventually("test ! -e /run/sbd.starting")
        node = self.show("metronome", "MainPID")
        self.ctl("start end-sbd")
        self.lab.until(lambda: self.show("metronome", "MainPID") not in ("0", node), 60, "the node restarts")
        self.eventually("test -e /run/sbd.pid -a ! -e /run/sbd.starting")

    def test_it_follows_a_restart_and_a_node_that_leaves_by_itself(self) -> None:
        self.boot_with("")
        for verb in "start", "restart":
            self.ctl(f"{verb} metronome")
            self.eventually("test -e /run/sbd.pid -a ! -e /run/sbd.starting")
        self.ctl("kill --kill-whom=main --signal=TERM metronome")
        self.becomes("sbd", "inactive")
        self.lab.must(1, "grep -q V /run/watchdog")

    def test_a_node_that_leaves_while_pacemaker_service_starts_stays_down(self) -> None:
        unit = (PACKAGING / "in-place/units/pacemaker.service").read_text()
        slow = unit.replace("ExecStartPost=", "ExecStartPost=/bin/sleep 5\nExecStartPost=", 1)
        # Without sbd.pid, the end of the node queues no stop job that would cancel the start.
        self.boot_with("", {"pacemaker.service": slow, "metronome.service.d/sbd.conf": ""})
        self.ctl("start metronome")
        self.lab.until(lambda: self.show("pacemaker", "SubState") == "start-post", 60, "pacemaker.service starts")
        self.ctl("kill --kill-whom=main --signal=TERM metronome")
        self.lab.until(lambda: self.show("pacemaker", "SubState") != "start-post", 60, "its start ends")
        time.sleep(2)
        self.assertEqual(self.show("metronome", "ActiveState"), "inactive")

    def test_the_node_does_not_run_without_it(self) -> None:
        for settings in "SBD_DEVICE=/run/none\nSBD_OPTS=-T -s 1", "SBD_WATCHDOG_DEV=/run/none":
            self.boot_with(settings)
            self.systemd.ctl(1, "start metronome")
            self.becomes("sbd", "failed")
            self.assertEqual(self.show("metronome", "ActiveState"), "inactive")
            self.lab.must(1, "test ! -e /run/sbd.starting")


@group("guests")
class SbdRecipe(unittest.TestCase):
    def test_it_works_as_typed(self) -> None:
        section = (ROOT / "docs/changing.md").read_text().split("### A shared disk")[1].split("\n### ")[0]
        once, on_each = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
        with Guests(2, "plain") as guests:
            guests.cluster()
            for i, commands in (1, once), (1, on_each), (2, on_each):
                guests.must(i, f"set -e; DISK=/dev/vdc\n{commands}", seconds=300)
                guests.until(lambda: len(guests.online()) == 2, 300, "both nodes are online")
            guests.must(1, "metronome setup --fencing sbd", "/dev/vdc\n", 300)
            self.assertEqual(guests.boots(2), 1)
            guests.must(1, "stonith_admin --reboot n2", seconds=300)
            guests.until(lambda: guests.boots(2) == 2, 300, "sbd resets n2")
            self.assertEqual(guests.boots(1), 1)
