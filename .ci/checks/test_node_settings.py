"""Log monitors and settings that were made for Pacemaker."""
import unittest

from lab import Lab

LOGGING = "logging {\nto_logfile: yes\nlogfile: /run/cluster.log\n}\n"


class NodeSettings(unittest.TestCase):
    def test_only_faults_are_logged_as_errors_and_warnings(self) -> None:
        with Lab(2) as lab:
            def alarms() -> str:
                lines = lab.all("grep -E 'pacemaker-controld +(error|warning):' /run/cluster.log || true")
                return "".join(lines)

            lab.up(conf=lab.conf(totem="token: 8000", quorum="two_node: 1", more=LOGGING))
            lab.switch()
            lab.load("primitive web ocf:pacemaker:Dummy op monitor interval=2s\nlocation home web inf: n1")
            lab.must(1, "crm_resource --wait && crm_resource --refresh && corosync-cfgtool -R && crm_resource --wait")
            self.assertNotRegex(alarms(), "web|boots|configuration")
            lab.must(1, "crm_resource --force-stop -r web")
            lab.until(lambda: "error: Result of monitor operation for web" in alarms(), 60, "the failure is an error")
            lab.kill(2)
            lab.until(lambda: "warning: Requesting fencing" in alarms(), 90, "the fencing is a warning")

    def test_start_state_from_the_environment(self) -> None:
        with Lab(1) as lab:
            lab.write(1, "/etc/corosync/corosync.conf", lab.conf())
            lab.spawn(1, "env PCMK_node_start_state=standby metronome node")
            lab.until(lambda: "Node n1: standby" in lab.run(1, "crm_mon -1").stdout, 90, "n1 is in standby")

    def test_a_watchdog_that_only_alarms_is_refused(self) -> None:
        with Lab(1) as lab:
            lab.write(1, "/etc/corosync/corosync.conf", lab.conf())
            lab.must(1, "touch /run/dog && mount -t tmpfs none /sys/class")
            lab.write(1, "/sys/class/watchdog/dog/options", "0x8580\n")
            result = lab.run(1, "METRONOME_TEST_WATCHDOG=1 timeout 25 metronome node --watchdog /run/dog")
            self.assertIn("only raises an alarm", result.stderr)
            self.assertEqual(lab.must(1, "cat /run/dog"), "")
