"""Properties of the lab that the other checks rely on."""
import unittest
from pathlib import Path

from lab import Lab, Systemd


class Namespaces(unittest.TestCase):
    def test_files_are_private(self) -> None:
        with Lab(2) as lab:
            for folder in "/etc", "/usr", "/var", "/run":
                file = f"{folder}/{lab.folder.name}"
                lab.write(1, file, "text")
                self.assertEqual(lab.must(1, f"cat {file}"), "text")
                self.assertFalse(lab.succeeds(2, f"test -e {file}") or Path(file).exists())

    def test_fencing_kills_all_processes_of_the_target(self) -> None:
        with Lab(2) as lab, Systemd(lab, {}) as systemd:
            lab.up()
            lab.switch()
            lab.must(1, "stonith_admin --fence n2")
            self.assertEqual(lab.fenced(), ["n2 by n1"])
            self.assertEqual([lab.alive(i) for i in lab.nodes], [True, False])
            self.assertEqual([systemd.state(i, "dbus") for i in lab.nodes], ["active", ""])
