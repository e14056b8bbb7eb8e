"""Records what commands do to a running Pacemaker 3.0, for harness/tests/recorded. See docs/testing.md."""
