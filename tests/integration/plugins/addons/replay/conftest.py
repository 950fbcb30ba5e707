"""Plugins that exist for one test."""

import sys
from types import ModuleType

import pytest

from windlass import SchedulerPluginRegistration, hookimpl


@pytest.fixture
def install(monkeypatch):
    """Return a function that makes a third-party plugin's module from a class, which is registered as `Mine`."""

    def make(cls, **options):
        module = ModuleType("mine")
        registration = SchedulerPluginRegistration("Mine", lambda _config: cls(), **{"weight": 100.0, **options})
        module.register_scheduler_plugins = hookimpl(lambda: [registration])
        monkeypatch.setitem(sys.modules, "mine", module)
        return [module]

    return make
