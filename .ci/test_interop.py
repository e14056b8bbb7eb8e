"""Tests which failures .ci/interop retries. They need neither root nor Corosync."""

import runpy
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

interop = runpy.run_path(str(Path(__file__).with_name("interop")))


def verdict(scenario: Callable[[Any, int], object]) -> tuple[bool, int]:
    """Whether a scenario passes on a cluster without nodes, and after how many attempts."""
    attempts = 0

    def attempt(_name: str) -> int:
        nonlocal attempts
        attempts += 1
        cluster = object.__new__(interop["Cluster"])
        vars(cluster).update(members={}, clients={}, missed=0, tool_timeouts=0)
        scenario(cluster, attempts)
        return int(cluster.missed)

    return interop["holds"]("test", attempt), attempts


class Retries(unittest.TestCase):
    def test_a_deadline_is_retried_once(self) -> None:
        self.assertEqual(verdict(lambda cluster, n: cluster.check("deadline", lambda: n > 1, 0)), (True, 2))
        self.assertEqual(verdict(lambda cluster, n: cluster.check("deadline", lambda: n > 2, 0)), (False, 2))

    def test_a_wrong_answer_is_not_retried(self) -> None:
        self.assertEqual(verdict(lambda cluster, n: cluster.compare("answer", lambda: n > 1)), (False, 1))

    def test_a_safety_failure_is_not_retried_after_a_missed_deadline(self) -> None:
        def scenario(cluster: Any, attempt: int) -> None:
            cluster.check("deadline", lambda: attempt > 1, 0)
            cluster.require("safety", lambda: attempt > 1)

        self.assertEqual(verdict(scenario), (False, 1))

    def test_incomplete_deliveries_are_checked_for_order_and_duplicates(self) -> None:
        self.assertTrue(interop["one_order"](["abc", "ac", "d"]))
        self.assertFalse(interop["one_order"](["d", "abc", "ca"]))
        self.assertFalse(interop["one_order"](["aa", "aa"]))


if __name__ == "__main__":
    unittest.main(buffer=True)
