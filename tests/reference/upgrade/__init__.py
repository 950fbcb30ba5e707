"""Upgrades from the previous release, and older versions of kubectl."""

import pytest

pytest.register_assert_rewrite("tests.reference.upgrade.steps")
