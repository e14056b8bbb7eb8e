"""Pacemaker's files, when a node replaces it or is refused. See docs/moving.md."""
import unittest

from lab import Lab12, Lab13, binary, group

CIB = "/var/lib/pacemaker/cib/cib.xml"
FILES = "find /var/lib/pacemaker -type f | sort | xargs sha256sum"
STARTED = "stat --format=%y /run/Dummy-web.state"


@group("moving")
class Debian13(unittest.TestCase):
    system: type[Lab12 | Lab13] = Lab13

    def setUp(self) -> None:
        self.lab = lab = self.enterContext(self.system(2))
        self.conf = lab.conf(totem="token: 8000", quorum="two_node: 1", more="system {\nsched_rr: no\n}\n")
        lab.pacemaker(conf=self.conf)
        lab.until(lambda: len(lab.online()) == 2, 150, "two Pacemakers are online")
        lab.create("resources", '<primitive id="web" class="ocf" provider="pacemaker" type="Dummy"/>')
        lab.create("constraints", '<rsc_location id="home" rsc="web" node="n1" score="INFINITY"/>')
        lab.switch()
        lab.until(lambda: lab.succeeds(1, STARTED) and lab.succeeds(2, f"grep power {CIB}"), 60, "web runs")

    def stop(self, i: int) -> None:
        self.lab.daemons[i].terminate()
        self.lab.daemons[i].wait(120)
        self.lab.kill(i)

    def start(self, i: int) -> None:
        self.lab.paths[i] = f"{self.lab.commands}:{self.lab.paths[i]}"
        self.lab.start(i)

    def test_all_nodes_at_once_with_running_services(self) -> None:
        lab = self.lab
        started = lab.must(1, STARTED)
        lab.must(1, "crm_attribute --name maintenance-mode --update true && crm_resource --wait")
        for i in 2, 1:
            self.stop(i)
        for i in 1, 2:
            self.start(i)
        lab.until(lambda: len(lab.online()) == 2, 90, "two nodes are online")
        lab.must(1, "crm_resource --wait && crm_attribute --name maintenance-mode --delete && crm_resource --wait")
        lab.must(1, "metronome upgrade confirm && crm_resource --wait")
        self.assertIn("running on: n1", lab.must(2, "crm_resource --locate --resource web"))
        self.assertEqual((lab.must(1, STARTED), lab.succeeds(2, STARTED), lab.fenced()), (started, False, []))

    def test_an_attempt_that_fails_changes_no_file(self) -> None:
        lab = self.lab
        self.stop(2)
        before = lab.must(2, FILES)
        # It cannot reach the others, and is stopped after it has had the time to elect itself.
        lab.must(2, "ip route add blackhole 10.97.0.1")
        lab.run(2, f"timeout 35 {binary()} node", seconds=90)
        lab.must(2, "ip route del blackhole 10.97.0.1")
        self.assertEqual(lab.must(2, FILES), before)
        lab.pacemaker(2, conf=self.conf)
        lab.until(lambda: len(lab.online()) == 2, 90, "Pacemaker is back")
        self.assertNotIn("Respawning", lab.must(2, "cat /var/log/pacemaker/pacemaker.log"))

    def test_an_untried_release_is_refused(self) -> None:
        self.stop(2)
        before = self.lab.must(2, f"""sed -i 's/feature_set="[^"]*"/feature_set="3.19.0"/' {CIB} && {FILES}""")
        self.assertIn("--untried-pacemaker", self.lab.run(2, f"{binary()} node").stderr)
        self.assertEqual(self.lab.must(2, FILES), before)


class Debian12(Debian13):
    system = Lab12
