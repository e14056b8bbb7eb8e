"""Nodes connect to Debian's pacemaker-remoted, and bundles run it or our binary under that name."""
import re
import secrets
import unittest

from lab import Failure, Lab12, Lab13, binary, group, host, needs
from lab.debian import Debian

KEY = "/etc/pacemaker/authkey"
THEIRS = "env PATH=/usr/sbin:/usr/bin"
SBD = "env SBD_WATCHDOG_TIMEOUT=300 SBD_SYNC_RESOURCE_STARTUP=no SBD_MOVE_TO_ROOT_CGROUP=no"
# It prints what XML does not allow. A start takes as long as /run/slow exists.
AGENT = r"""#!/bin/sh
[ $1 = meta-data ] || printf '\033[1m\377\001'
case $1 in
  meta-data) echo '<resource-agent name="Service"><version>1.1</version><parameters>
    <parameter name="token" private="1"><content type="string"/></parameter></parameters>
    <actions><action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
    <action name="monitor" timeout="20s" interval="1s"/></actions></resource-agent>' ;;
  start) echo start >>/run/calls; while [ -e /run/slow ]; do sleep 0.1; done; touch /run/service ;;
  stop) echo stop >>/run/calls; rm -f /run/service ;;
  monitor) [ -e /run/service ] || { echo "ocf-exit-reason:it has gone" >&2; exit 7; } ;;
esac
"""
# Its metadata is in /run/metadata. Until the next stop, monitors fail with the reason and the output in /run/text.
TALKER = r"""#!/bin/sh
case $1 in
  meta-data) cat /run/metadata; cat /run/warning >&2; exit 0 ;;
  monitor) [ -e /run/text ] && { printf ocf-exit-reason: >&2; cat /run/text >&2; exit 1; }
    [ -e /run/service ] || exit 7; exit ;;
  start) touch /run/service ;;
  stop) rm -f /run/service /run/text ;;
esac
echo $1 >>/run/calls
"""
METADATA = """<?xml version="1.0"?>
<resource-agent
  name="Talker"><version>1.1</version><shortdesc lang="en">The café's &lt;orders&gt;</shortdesc><parameters>
<parameter name="level" reloadable="1"><content type="string"/></parameter></parameters>
<actions><action name="reload-agent"
  timeout="20s"/></actions></resource-agent>"""
# Formats for printf.
TEXTS = [r'caf\303\251 "<&>" \033[1m', r'\351"<\001 \360\000', r'\303\251" lrmd_exec_rc="0"/><a b="']
CONNECTION = """primitive n3 ocf:pacemaker:remote op monitor interval=2s timeout=10s op start timeout=10s
location holder n3 100: n1"""
SERVICE = """primitive service ocf:lab:Service op monitor interval=1s timeout=20s op start timeout=120s
location home service 100: n3"""
PROMOTABLE = """primitive state ocf:pacemaker:Stateful op monitor interval=2s role=Promoted op monitor interval=3s"""


class Case(unittest.TestCase):
    lab: Debian
    agent = AGENT

    def open(self, lab: Debian) -> None:
        self.lab = self.enterContext(lab)
        if isinstance(lab, Lab12):
            lab.unpack("pacemaker-remote")
        lab.all(f"mkdir -p /etc/pacemaker && cat >{KEY} && chmod 640 {KEY} && chgrp haclient {KEY}",
                secrets.token_hex(256))
        lab.agent("Service", self.agent)
        self.conf = lab.conf([1, 2], totem="token: 5000", quorum="two_node: 1", more="system {\nsched_rr: no\n}\n")

    def shows(self, pattern: str, on: int = 1) -> None:
        try:
            self.lab.until(lambda: re.search(pattern, self.lab.run(on, "crm_mon -1Af").stdout), 120, pattern)
        except Failure as error:
            error.add_note("\n".join(f"--- n{i}\n{self.lab.diagnosis(i)}" for i in self.lab.nodes))
            raise

    def join_pacemaker(self) -> None:
        self.lab.pacemaker(2, conf=self.conf)
        self.shows("Current DC: n2", on=2)
        self.lab.start(1, conf=self.conf)
        self.shows("Online: . n1 n2 ")

    def start_host(self, prefix: str = "") -> None:
        self.lab.daemons[3] = self.lab.spawn(3, f"{THEIRS} {prefix} pacemaker-remoted -V")
        self.lab.until(lambda: ":3121" in self.lab.must(3, "ss -ltn"), 60, "the daemon listens")

    def connect(self) -> None:
        self.start_host()
        self.shows("Online: . n1 n2 ")
        self.lab.switch()
        self.lab.load(CONNECTION)
        self.shows("n3\\s.*Started n1")

    def calls(self, i: int = 3) -> list[str]:
        return self.lab.run(i, "cat /run/calls").stdout.split()

    def settle(self) -> None:
        self.lab.must(1, "crm_resource --wait", seconds=120)

    def move_and_fail(self, holder: int, failures: int) -> None:
        """The service keeps running when its connection moves, and the new holder sees its monitor fail."""
        self.settle()
        before = self.calls()
        self.lab.load(f"location holder n3 100: n{holder}")
        self.shows(f"n3\\s.*Started n{holder}")
        self.settle()
        self.assertEqual(self.calls(), before)
        self.lab.must(3, "rm /run/service")
        self.shows(f"service:.* fail-count={failures}")
        self.shows("service\\s.*Started n3")
        self.settle()
        self.assertEqual(self.calls(), [*before, "stop", "start"])

    def shut_down(self) -> None:
        if isinstance(self.lab, Lab12):  # this daemon exits without waiting for the cluster [PP-18.6]
            self.lab.must(1, "crm resource stop n3")
            self.settle()
        self.lab.daemons[3].terminate()
        self.lab.until(lambda: not self.lab.alive(3), 60, "the daemon has ended")
        self.shows("service\\s.*Started n[12]")
        self.assertEqual((self.calls()[-1], self.lab.fenced()), ("stop", []))


@group("remote")
class Debian12(Case):
    lab_class: type[Debian] = Lab12

    def setUp(self) -> None:
        self.open(self.lab_class(3))
        self.lab.start(1, 2, conf=self.conf)

    @group("namespaces", "remote")
    def test_life_cycle(self) -> None:
        self.connect()
        self.lab.load(f"{SERVICE}\n{PROMOTABLE}\nclone states state meta promotable=true clone-max=1\n"
                      "location there states inf: n3")
        self.shows("Promoted: . n3 ")
        self.shows("service\\s.*Started n3")
        self.assertRegex(self.lab.must(1, "cibadmin -Q -A \"//node_state[@id='n3']\""), 'op-secure-params=" *token')
        self.move_and_fail(2, 1)
        self.shows("it has gone")
        for line, output in [("crm_node -n", "n3"), ("crm_mon -1", "RemoteOnline: [ n3 ]"),
                             ("attrd_updater -n load -U 4", ""), ("crm_attribute -n rack -v 7 -l forever", "")]:
            self.assertIn(output, self.lab.must(3, f"{THEIRS} {line}"))
        self.shows("load\\s+: 4")
        self.assertIn('host="n3" value="4"', self.lab.must(3, f"{THEIRS} attrd_updater -n load -Q"))
        self.assertEqual(self.lab.must(1, "crm_attribute -N n3 -n rack -Gq"), "7\n")
        self.shut_down()

    def test_cleanup_notifications_and_access(self) -> None:
        lab = self.lab
        self.connect()
        lab.must(3, f"{THEIRS} crm_mon -d -i 3600 --output-as=xml --output-to=/run/status >/dev/null 2>&1")
        lab.until(lambda: lab.succeeds(3, "grep n3 /run/status"), 30, "crm_mon has written the status")
        lab.load(SERVICE)
        lab.until(lambda: lab.succeeds(3, "grep lab:Service /run/status"), 30, "crm_mon is notified")
        self.settle()
        lab.must(3, f"{THEIRS} crm_resource --refresh -r service -N n3")
        lab.load(SERVICE.replace("interval=1s", "interval=2s"))
        self.move_and_fail(2, 1)
        lab.load("primitive other ocf:pacemaker:Dummy params passwd=s3cret meta target-role=Stopped")
        self.assertNotIn("s3cret", lab.must(3, f"{THEIRS} cibadmin -Q"))
        self.assertIn("Permission denied", lab.run(3, f"{THEIRS} crm_attribute -n stonith-enabled -v false").stderr)
        lab.must(3, f"{THEIRS} crm_attribute -t crm_config -s replication -n service_REPL_INFO -v n3")
        lab.must(1, "crm resource meta n3 set remote-access full")
        self.settle()
        large = "".join(f'<nvpair id="p{n}" name="p{n}" value="{"x" * 1000}"/>' for n in range(500))
        lab.must(3, f"{THEIRS} cibadmin -C -o crm_config -p",
                 f'<cluster_property_set id="large">{large}</cluster_property_set>')
        self.assertEqual(lab.must(3, f"{THEIRS} cibadmin -Q").count("x" * 1000), 500)
        lab.load("property enable-acl=true")
        lab.must(3, "useradd -G haclient member")
        self.assertIn("Permission denied", lab.run(3, "runuser -u member -- /usr/sbin/cibadmin -Q").stderr)
        lab.run(3, f"{THEIRS} pacemakerd --shutdown", seconds=5)
        self.assertEqual(lab.online(), ["n1", "n2"])

    def reload_talker(self, agent: str) -> None:
        self.lab.agent(agent, TALKER)
        self.lab.must(1, "crm -F configure load update -",
                      f"primitive service ocf:lab:{agent} params level=1 title='é\"<&' "
                      "op monitor interval=1s timeout=60s\nlocation home service inf: n3\n")
        self.shows("service\\s.*Started n3")
        self.settle()
        self.lab.must(1, "crm_resource -r service -p level -v 2")
        self.lab.until(lambda: len(self.calls()) > 1, 60, "the agent is called")
        self.assertEqual(self.calls(), ["start", "reload-agent"])
        self.settle()

    def test_any_text_of_an_agent(self) -> None:
        lab = self.lab
        self.connect()
        lab.must(3, "cat >/run/metadata && touch /run/warning", METADATA)
        self.reload_talker("Talker")
        for failures, text in enumerate(TEXTS, 1):
            lab.must(3, f"printf '{text}\\n%200000s' >/run/new && mv /run/new /run/text")
            self.shows(f"service:.* fail-count={failures}")
            if failures == 1:
                self.shows('café "<&>"')
            self.settle()
        self.assertEqual((lab.fenced(), self.calls()[2:]), ([], ["stop", "start"] * len(TEXTS)))
        self.assertNotIn("has ended", lab.log(1))

    def test_metadata_with_a_warning_is_read_on_the_node(self) -> None:
        self.connect()
        self.lab.all("cat >/run/metadata && echo deprecated >/run/warning", METADATA)
        self.reload_talker("Warner")

    def begin_slow_start(self) -> None:
        self.connect()
        self.lab.must(3, "touch /run/slow")
        self.lab.load(SERVICE)
        self.lab.until(self.calls, 60, "the start has begun")

    def test_host_is_cut_off_during_a_start(self) -> None:
        self.begin_slow_start()
        self.lab.must(3, "ip link set e0 down && rm /run/slow")
        self.lab.until(lambda: self.calls(1) or self.calls(2), 120, "the service starts elsewhere")
        self.assertFalse(self.lab.alive(3), "the host was fenced before")

    def test_holder_dies_during_a_start(self) -> None:
        lab = self.lab
        self.begin_slow_start()
        lab.must(2, "crm configure load update -", "location home service 100: n2\n")
        lab.kill(1)
        self.shows("n3\\s.*Started n2", on=2)
        self.assertFalse(lab.succeeds(2, "until [ -e /run/calls ]; do sleep 0.1; done", seconds=5))
        lab.must(3, "rm /run/slow")
        lab.until(lambda: self.calls(2), 120, "the service starts on n2")
        self.assertEqual((self.calls(), lab.fenced()), (["start", "stop"], ["n1 by n2"]))

    def test_key_is_shortened_in_service(self) -> None:
        lab = self.lab
        self.connect()
        lab.load(SERVICE)
        self.shows("service\\s.*Started n3")
        lab.all(f"truncate -s 256 {KEY} && sleep 65", seconds=90)
        self.move_and_fail(2, 1)

    def test_wrong_keys(self) -> None:
        lab = self.lab
        self.start_host()
        lab.write(1, KEY, secrets.token_hex(2048))
        self.shows("Online: . n1 n2 ")
        lab.load(f"property stonith-enabled=false\n{CONNECTION}\nlocation never n3 -inf: n2")
        lab.until(lambda: "the key has 4096 bytes" in lab.log(1), 60, "the length is reported")
        key = secrets.token_hex(128)
        lab.write(1, KEY, key)
        self.settle()
        lab.must(1, "crm_resource --cleanup")
        lab.until(lambda: "compare the key files" in lab.log(1), 60, "the other key is reported")
        lab.write(3, KEY, key)
        lab.until(lambda: lab.succeeds(1, "crm_resource --cleanup; sleep 5; crm_mon -1 | grep n3.*Started"), 100,
                  "the running daemon reads the new key")


class Debian13(Debian12):
    lab_class = Lab13


class Debian14(Debian12):
    def setUp(self) -> None:
        super().setUp()
        self.lab.from_debian14("pacemaker-remoted", "attrd_updater", "cibadmin", "crm_attribute", "crm_mon", "crm_node",
                               "crm_resource")


@group("remote")
class BesidePacemaker(Case):
    lab_class: type[Debian] = Lab12

    def test_our_coordinator(self) -> None:
        self.check(we_coordinate=True)

    def test_their_coordinator(self) -> None:
        self.check(we_coordinate=False)

    def check(self, we_coordinate: bool) -> None:
        self.open(self.lab_class(3))
        lab = self.lab
        self.join_pacemaker()
        if we_coordinate:
            lab.daemons[2].terminate()
            lab.daemons[2].wait(60)
            self.shows("Current DC: n1")
            lab.spawn(2, "pacemakerd")
        self.connect()
        self.shows(f"Current DC: n{1 if we_coordinate else 2}")
        lab.load(SERVICE)
        self.shows("service\\s.*Started n3")
        self.move_and_fail(2, 1)
        self.move_and_fail(1, 2)
        self.shut_down()

    def test_long_key_leaves_the_host_to_pacemaker(self) -> None:
        self.open(self.lab_class(3))
        lab = self.lab
        lab.all(f"cat >{KEY}", secrets.token_hex(2048))
        self.start_host()
        lab.pacemaker(2, conf=self.conf.replace("two_node: 1", "two_node: 1\nwait_for_all: 0"))
        self.shows("Current DC: n2", on=2)
        lab.must(2, "crm -F configure load update -", f"property stonith-enabled=false\n{CONNECTION}\n{SERVICE}\n")
        self.shows("service\\s.*Started n3", on=2)
        lab.start(1, conf=self.conf)
        self.shows("Online: . n1 n2 ")
        self.settle()
        self.shows("n3\\s.*Started n2")
        self.assertIn("more than 512 bytes", lab.log(1))
        self.assertEqual(self.calls(), ["start"])

        lab.all(f"truncate -s 512 {KEY} && sleep 65", seconds=90)
        lab.daemons[1].terminate()
        lab.daemons[1].wait(60)
        lab.start(1, conf=self.conf)
        self.shows("n3\\s.*Started n1")
        self.settle()
        self.assertEqual(self.calls(), ["start"])

    def test_long_key_is_shortened_before_the_move(self) -> None:
        self.open(self.lab_class(3))
        lab, node = self.lab, f"{binary()} node"
        lab.all(f"head -c 4096 >{KEY}", secrets.token_urlsafe(4096))
        self.start_host()
        lab.pacemaker(1, 2, conf=self.conf)
        self.shows("Online: . n1 n2 ")
        lab.switch()
        lab.must(1, "crm -F configure load update -", f"{CONNECTION}\n{SERVICE}\n")
        self.shows("service\\s.*Started n3")
        self.settle()
        for line in f"{node} --check", node:
            refused = lab.run(1, line)
            self.assertEqual(refused.returncode, 1)
            self.assertIn(f"truncate -s 512 {KEY}", refused.stderr)
        self.assertFalse(lab.succeeds(1, "ls /var/lib/metronome/*"))

        lab.all(f"truncate -s 512 {KEY} && sleep 65", seconds=90)
        self.assertIn("can take over", lab.must(1, f"{node} --check"))
        lab.daemons[1].terminate()
        lab.daemons[1].wait(120)
        lab.kill(1)
        self.shows("n3\\s.*Started n2", on=2)
        lab.paths[1] = f"{lab.commands}:{lab.paths[1]}"
        lab.start(1)
        self.shows("n3\\s.*Started n1")
        self.settle()
        self.assertEqual((self.calls(), lab.fenced()), (["start"], []))

    def test_watchdog_fencing_needs_sbd_on_the_host(self) -> None:
        self.open(self.lab_class(3))
        lab, conf = self.lab, self.conf.replace("two_node", "auto_tie_breaker")
        lab.all("mount --bind -o ro /proc/sys /proc/sys && touch /run/watchdog")
        lab.pacemaker(2, conf=conf)
        self.shows("Current DC: n2", on=2)
        lab.write(1, "/etc/corosync/corosync.conf", conf)
        lab.daemons[1] = lab.spawn(1, "env METRONOME_TEST_WATCHDOG=1 metronome node --watchdog /run/watchdog")
        self.shows("Online: . n1 n2 ")
        lab.daemons[2].terminate()  # it has no sbd
        lab.daemons[2].wait(60)
        lab.kill(2)
        self.shows("OFFLINE: . n2 ")

        self.start_host()
        lab.spawn(3, f"{SBD} sbd -T -w /run/watchdog -p /run/sbd.pid watch")
        lab.until(lambda: lab.succeeds(3, "test -s /run/sbd.pid"), 30, "sbd runs")
        lab.load(f"property stonith-watchdog-timeout=600\n{CONNECTION}\n{SERVICE}\nlocation never service -inf: n1")
        self.shows("service\\s.*Started n3")
        lab.must(1, "crm resource stop n3")
        self.settle()

        lab.kill(3)
        self.start_host(f"{' '.join(host.ISOLATED)} timeout 120")  # it must not see the sbd of another check
        lab.must(1, "crm resource start n3")
        lab.until(lambda: not lab.alive(3), 60, "the daemon has exited")
        self.assertIn("SBD not active", lab.must(3, "cat /var/log/pacemaker/pacemaker.log"))
        self.assertEqual(self.calls(), ["start", "stop"])


class BesidePacemaker3(BesidePacemaker):
    lab_class = Lab13
    agent = AGENT.replace("printf", "true")  # Pacemaker 3.0.0 drops results with such output [PP-18.8]


BUNDLE = """<bundle id="box"><podman image="localhost/box" replicas="2" promoted-max="1" network="host"/>
<network control-port="3122"/><primitive id="state" class="ocf" provider="pacemaker" type="Stateful"><operations>
<op id="promoted" name="monitor" interval="2s" role="Promoted"/><op id="unpromoted" name="monitor" interval="3s"/>
</operations></primitive></bundle>"""
# The nodes have no systemd, and must leave this machine's control groups alone.
CONTAINERS_CONF = """[containers]
cgroups = "disabled"
log_driver = "k8s-file"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "crun"
"""
THEIR_FILES = "/usr/sbin/pacemaker-remoted /usr/sbin/crm_attribute /usr/share/pacemaker"
STORAGE_CONF = '[storage]\ndriver = "overlay"\ngraphroot = "/run/images"\nrunroot = "/run/containers"\n'


@group("remote")
class Bundle(Case):
    def test_our_daemon(self) -> None:
        self.check(str(binary()))

    def test_their_daemon(self) -> None:
        self.check(THEIR_FILES)

    def test_beside_pacemaker(self) -> None:
        self.check(THEIR_FILES, mixed=True)

    def check(self, files: str, mixed: bool = False) -> None:
        needs("podman", "crun")
        self.open(Lab12(2))
        lab = self.lab
        # crun refuses a mix of both versions of control groups.
        lab.all("! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified")
        lab.all("cat >/etc/containers/containers.conf", CONTAINERS_CONF)
        lab.all("cat >/etc/containers/storage.conf", STORAGE_CONF)
        lab.all(f"{host.SCRIPTS}/make-container-image box {files}", seconds=180)
        if mixed:
            self.join_pacemaker()
        else:
            lab.up(conf=self.conf)
        lab.switch()
        lab.create("resources", BUNDLE)
        self.shows("Promoted n")
        self.shows("Unpromoted n")
        first, second = (1, 2) if "Promoted n1" in lab.must(1, "crm_mon -1") else (2, 1)
        inside = "podman exec $(podman ps -q) sh -c"
        orphan = lab.must(first, f"{inside} 'sleep 0.1 & echo $!'").strip()
        lab.until(lambda: lab.succeeds(first, f"{inside} 'test ! -e /proc/{orphan}'"), 20, "an orphan is reaped")

        lab.must(1, f"crm node standby n{first}")
        self.shows(f"Promoted n{second}")
        self.settle()
        self.assertEqual(lab.must(first, "podman ps -q"), "")
        self.assertNotIn("Failed", lab.must(1, "crm_mon -1"))

        lab.must(second, "podman kill --all")
        self.shows("Failed")
        self.settle()
        self.shows(f"Promoted n{second}")
        self.assertEqual(lab.fenced(), [])
