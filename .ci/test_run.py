"""Tests .ci/run with steps of its own."""
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

STEPS = """
step good quick cpu passes
step_good() { echo good ran; }
step bad all timed "fails before its last command"
step_bad() { false; echo went on; }
step corpus default timed "lacks a corpus"
step_corpus() { echo "a_test: skipped: needs corpus:cib"; }
step program all cpu "lacks a program"
step_program() { echo "skipped: needs crm"; }
"""


class Run(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / ".ci").mkdir()
        self.script = shutil.copy(Path(__file__).with_name("run"), self.root / ".ci")
        (self.root / ".ci/steps").write_text(STEPS)
        self.environment = {"PATH": os.environ["PATH"]}

    def output(self, status, *words, **variables):
        environment = self.environment | variables
        done = subprocess.run([self.script, *words], env=environment, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done)
        return done.stdout

    def test_each_set_includes_the_smaller_ones(self):
        for word, names in ("quick", "good"), ("default", "good corpus"), ("all", "good bad corpus program"):
            self.assertEqual([line.split()[0] for line in self.output(0, "--list", word).splitlines()], names.split())

    def test_a_failure_ends_only_its_own_step(self):
        output = self.output(1, "all")
        self.assertNotIn("went on", output)
        self.assertIn("corpus ended with status 0", output)
        self.assertTrue(output.endswith(".ci/run bad\n"), output)

    def test_nothing_runs_if_a_name_is_unknown(self):
        self.assertEqual(self.output(2, "good", "god"), "")

    def test_a_skip_is_listed_and_fails_in_ci(self):
        self.assertIn("corpus: a_test: skipped: needs corpus:cib", self.output(0))
        self.output(1, CI="true")
        self.output(0, CI="true", METRONOME_CORPUS="none")
        self.output(1, "program", CI="true", METRONOME_CORPUS="none")

    def commit(self):
        (self.root / ".gitignore").write_text("target\n")
        git = ["git", "-C", self.root, "-c", "user.name=test", "-c", "user.email=test@example.com"]
        for words in "init", "add .", "commit --allow-empty -m test":
            subprocess.run(git + words.split(), env=self.environment, capture_output=True, check=True)

    def started(self, status, *words, **variables):
        lines = self.output(status, *words, **variables).splitlines()
        return {line.split()[1] for line in lines if " starts at " in line}

    def test_all_resumes_with_the_steps_that_have_not_passed(self):
        self.commit()
        self.output(0, "good")
        for _ in range(2):
            self.assertEqual(self.started(1, "all"), {"bad", "corpus", "program"})
        self.assertIn("Passed earlier on this commit: good\n", self.output(1, "all"))
        self.assertIn("good", self.started(0))

    def test_a_pass_counts_only_for_its_commit_and_settings(self):
        for _ in range(2):
            self.commit()
            self.assertIn("good", self.started(1, "all"))
        (self.root / "new.rs").touch()
        self.assertIn("good", self.started(1, "all"))
        (self.root / "new.rs").unlink()
        self.assertIn("good", self.started(1, "all"))
        self.assertIn("good", self.started(1, "all", METRONOME_SEEDS="1"))

    def test_a_later_failure_or_an_edit_during_the_step_cancels_a_pass(self):
        (self.root / ".ci/steps").write_text("step it quick cpu varies\nstep_it() { ${COMMAND:-true}; }")
        self.commit()
        for status, command in (1, "false"), (0, "touch edited"):
            self.output(0, "it")
            self.output(status, "it", COMMAND=command)
            (self.root / "edited").unlink(missing_ok=True)
            self.assertEqual(self.started(0, "all"), {"it"})

    def test_a_signal_ends_the_steps(self):
        step = "step slow quick timed waits\nstep_slow() { timeout 60 flock lock sh -c 'touch up; sleep 60'; }"
        (self.root / ".ci/steps").write_text(step)
        with subprocess.Popen([self.script], env=self.environment, stdout=subprocess.DEVNULL) as run:
            while run.poll() is None and not (self.root / "up").exists():
                time.sleep(0.05)
            run.terminate()
        self.assertTrue((self.root / "up").exists())
        subprocess.run(["flock", "--wait=30", self.root / "lock", "true"], check=True)


if __name__ == "__main__":
    unittest.main()
