"""The soak test: an administrator's operations and common faults, in random order. See docs/testing.md."""
