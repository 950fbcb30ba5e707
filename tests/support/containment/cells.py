"""One misbehaviour of one plugin, and the registry of the table's rows."""

import asyncio
import sys
import threading
from collections import defaultdict
from importlib import metadata
from types import ModuleType

from tests.support.waiting import eventually
from windlass import hookimpl
from windlass.config import PluginsConfig
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.reports import compare_reports
from windlass.plugin.reports.publishing import build_report
from windlass.testing.cluster.parts import chosen_plugins

MISBEHAVIOURS = ("raises", "exits", "leaks-cancellation", "never-returns", "wrong-type")
PLUGIN = "culprit"
LIMITS = {"deadline_seconds": 1.0, "slow_seconds": 0.2, "interrupt_seconds": 3.0}
WRONG = object()
ROWS = defaultdict(dict)
"""By hook, the rows by their names. A hook has several if its code is called in several ways."""


def row(hook):
    def register(function):
        ROWS[hook][function.__name__] = function
        return function

    return register


class Cell:
    def __init__(self, misbehaviour, directory, monkeypatch):
        self.misbehaviour = misbehaviour
        self.directory = directory
        self.monkeypatch = monkeypatch
        self.calls = 0
        self.plugins = None
        self.output = None
        """What the user reads, if the code runs in a command and not in a process that publishes a report."""
        self.was_checked = False
        self.released = threading.Event()

    def misbehave(self):
        self.calls += 1
        if self.misbehaviour == "raises":
            raise KeyError("planted")
        if self.misbehaviour == "exits":
            sys.exit(2)
        if self.misbehaviour == "leaks-cancellation":
            raise asyncio.CancelledError
        if self.misbehaviour == "never-returns":
            self.released.wait()
        return WRONG

    async def misbehave_async(self):
        if self.misbehaviour == "never-returns":
            self.calls += 1
            await asyncio.Event().wait()
        if self.misbehaviour == "leaks-cancellation":
            self.calls += 1
            helper = asyncio.create_task(asyncio.Event().wait())
            helper.cancel()
            await helper
        return self.misbehave()

    def module(self, **hooks):
        """Return the plugin's module. Its package is `tests`, so that the rows' own frames count as the plugin's."""
        module = ModuleType(f"tests.{PLUGIN}")
        for name, function in hooks.items():
            setattr(module, name, hookimpl(function))
        self.monkeypatch.setitem(sys.modules, module.__name__, module)
        return module

    def entry_point(self, **hooks):
        return metadata.EntryPoint(PLUGIN, self.module(**hooks).__name__, "windlass")

    def load(self, settings=None, **hooks):
        """Load the built-in plugins and the one with these hooks. `settings` are further fields of PluginsConfig."""
        self.plugins = PluginManager(PluginsConfig(**LIMITS | (settings or {})), probes_imports=False)
        self.plugins.load([*chosen_plugins(()), self.entry_point(**hooks)])
        return self.plugins

    async def expect_named(self, *, unless=()):
        """Wait until the plugin is named. `unless` lists what is no mistake here, such as a result that is ignored."""
        await eventually(lambda: self.calls)
        if self.misbehaviour not in unless:
            await eventually(lambda: PLUGIN in self.report())
        assert "raised Failed" not in self.report()  # pytest's timeout has ended the call, and was contained too
        self.was_checked = True

    def report(self):
        """Return what `windlass status` would print about the plugins, or the command's own output."""
        if self.output is not None:
            return self.output
        findings = compare_reports([build_report(self.plugins, "manager", "any")])
        return "\n".join(finding.describe() for finding in findings)
