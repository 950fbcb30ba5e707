"""The pytest plugin, with the fixtures for `windlass.testing.cluster`."""
