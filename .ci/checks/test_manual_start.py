"""Starts and promotions by hand in maintenance mode stay within the limits. See rule TR-10.2."""
import unittest

from lab import Lab

RESOURCES = """primitive web ocf:pacemaker:Dummy params state=/run/web
primitive db ocf:pacemaker:Stateful params state=/run/db
clone dbs db meta promotable=true
location web-home web 100: n1
location db-home dbs role=Promoted 1000: n1"""


class ManualStart(unittest.TestCase):
    def set_up(self, lab: Lab, maintenance: str) -> None:
        self.lab = lab
        lab.up()
        lab.switch()
        lab.load(RESOURCES)
        lab.must(1, f"crm_resource --wait && {maintenance} && crm_resource --wait", seconds=120)

    def refused(self, i: int, line: str, reason: str) -> None:
        done = self.lab.run(i, line)
        self.assertNotEqual(done.returncode, 0, line)
        self.assertIn(reason, done.stderr)

    def move_by_hand(self, lab: Lab) -> None:
        self.refused(2, "crm maintenance action web start", "it is active on n1")
        self.assertFalse(lab.succeeds(2, "test -e /run/web"))
        lab.must(1, "crm maintenance action web stop")
        lab.must(2, "crm maintenance action web start")
        self.assertEqual(lab.must(2, "crm_resource -Q --locate -r web").split(), ["n2"])

    def test_start(self) -> None:
        with Lab(3) as lab:
            self.set_up(lab, "crm maintenance on")
            lab.must(1, "attrd_updater -n 'fail-count-web#monitor_10000' -U 2")
            self.move_by_hand(lab)
            self.assertIn("value=2", lab.must(1, "crm_failcount -G -r web -N n1"))
            lab.must(2, "crm_resource --force-stop -r web")
            lab.must(3, "touch /run/web")  # a start that no tool has seen
            self.refused(1, "crm_resource --force-start -r web", "it is active on n3")
            lab.daemons[3].terminate()
            lab.until(lambda: not lab.alive(3) and "n3" not in lab.must(1, "crm_node -p"), 90, "n3 has left")
            self.refused(1, "crm_resource --force-start -r web", "on n3")
            lab.must(1, "crm_resource --force-start -r web --force && test -e /run/web")

    def test_maintenance_of_one_resource(self) -> None:
        with Lab(3) as lab:
            self.set_up(lab, "crm maintenance on web")
            self.move_by_hand(lab)

    def test_start_that_the_cluster_plans_counts(self) -> None:
        with Lab(3) as lab:
            self.set_up(lab, "crm node maintenance n1")
            lab.load("primitive slow ocf:pacemaker:Dummy params op_sleep=8\norder first Optional: slow web\n"
                     "location next web 50: n3")
            lab.must(1, "crm_resource --force-stop -r web")
            self.refused(2, "crm_resource --force-start -r web", "on n3")

    def test_promotion(self) -> None:
        with Lab(3) as lab:
            self.set_up(lab, "crm maintenance on")
            lab.must(2, "crm_resource --force-stop -r db && crm_resource --force-start -r db")
            self.refused(2, "crm_resource --force-promote -r db", "it is promoted on n1")
            lab.must(1, "crm_resource --force-demote -r db")
            lab.must(2, "crm_resource --force-promote -r db")
            self.refused(1, "crm maintenance action db promote", "it is promoted on n2")
