"""Hooks and arguments on their way out: a warning, then a refusal, then a name for what to use instead."""

import sys
from types import SimpleNamespace

import pytest

from windlass.plugin.hookspecs import hookimpl
from windlass.plugin.introspection import implementations
from windlass.plugin.loading import contract
from windlass.plugin.loading.deprecations import Deprecation, Step
from windlass.plugin.loading.manager import PluginManager, PluginState

HOOK = Deprecation("register_wheels", "0.3", "0.5", "0.6", "register_runtimes")
ARGUMENT = Deprecation("on_turn", "0.3", "0.5", "0.6", "speed", argument="angle")
GONE = Deprecation("register_sails", "0.1", "0.2", "0.3", "register_wheels")


@pytest.mark.parametrize(
    ("release", "step"),
    [
        ("0.2.9", Step.NONE),
        ("0.3.0", Step.WARNS),
        ("0.5.1", Step.REFUSED),
        ("0.6", Step.REMOVED),
        ("0.10", Step.REMOVED),
    ],
)
def test_steps_follow_the_release(release, step):
    assert HOOK.step(release) is step


def judged(release, *functions):
    module = SimpleNamespace(**{function.__name__: hookimpl(function) for function in functions})
    return contract.validate_hooks(implementations(module), (1,), release=release, deprecations=(HOOK, ARGUMENT, GONE))


def register_wheels():
    return []


def on_turn(angle):
    return angle


def register_sails():
    return []


def test_a_deprecated_hook_and_argument_warn_then_are_refused():
    assert judged("0.2", register_wheels, on_turn) == contract.Validation()
    warned = judged("0.4", register_wheels, on_turn)
    assert (warned.error, warned.rejected) == ("", ())
    assert {text.partition(":")[0] for text in warned.warnings} == {
        "register_wheels() is deprecated",
        "on_turn(angle) is deprecated",
    }
    assert set(judged("0.5", register_wheels, on_turn).rejected) == set(warned.warnings)


def test_a_removed_hook_names_its_successor():
    assert judged("0.4", register_sails).error == "register_sails() was removed in 0.3: use register_wheels"


def test_the_manager_shows_warnings_and_lets_refused_ones_pass_when_told(make_plugin, monkeypatch):
    old = Deprecation("register_runtimes", "0.0", "0.1", "9.0", "something better")
    monkeypatch.setattr(
        contract.validate_hooks, "__kwdefaults__", {**contract.validate_hooks.__kwdefaults__, "deprecations": (old,)}
    )
    entry_point = make_plugin("old", "@hookimpl\ndef register_runtimes():\n    return []\n")
    states = {}
    for allowed in ((), ("old",)):
        manager = PluginManager(probes_imports=False)
        manager.config = type(manager.config)(allow_deprecated=allowed)
        manager.load([entry_point])
        record = manager.records["old"]
        states[allowed] = (record.state, record.breaks_contract)
        assert record.warnings == [old.message()]
        sys.modules.pop("plug_old", None)
    assert states == {(): (PluginState.FAILED, True), ("old",): (PluginState.LOADED, False)}
