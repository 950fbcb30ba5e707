"""An API server does not start if a built-in plugin that checks requests has failed."""

import sys

import pytest

from windlass import PluginError, hookimpl
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.clock import SystemClock
from windlass.config import PluginsConfig
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginRecord, PluginState
from windlass.plugin.loading.safeguards import SAFEGUARDS, check_safeguards

CHECKING_HOOKS = {"register_admission_plugins", "register_commit_wrappers", "register_middleware"}
DISPENSABLE = {
    "windlass-api-flow-control",
    "windlass-api-metrics",
    "windlass-extensions-aggregation",
    "windlass-history",
    "windlass-images",
}
"""They have such a hook, but protect neither access nor data."""


def loaded(**config):
    plugins = PluginManager(PluginsConfig(allowed=(), **config), probes_imports=False)
    plugins.load()
    plugins.check()  # commands and the other processes continue
    return plugins


def build_server(data_dir):
    CertificateAuthority(data_dir / "pki")
    compose(ServerOptions(data_dir, "memory://", ("127.0.0.1:6443",)), loaded(), SystemClock())


def test_a_failed_import_stops_the_start(monkeypatch, tmp_path):
    monkeypatch.setitem(sys.modules, "windlass_admission.plugin", None)
    with pytest.raises(PluginError, match=r"plugin windlass-admission .*ModuleNotFoundError.*blocked"):
        build_server(tmp_path)


@pytest.mark.long
def test_a_failed_hook_stops_the_start(monkeypatch, tmp_path):
    @hookimpl
    def register_admission_plugins():
        raise ImportError("a library is missing")

    monkeypatch.setattr("windlass_admission.plugin.register_admission_plugins", register_admission_plugins)
    with pytest.raises(PluginError, match=r"plugin windlass-admission .*a library is missing.*blocked"):
        build_server(tmp_path)


@pytest.mark.parametrize(
    ("name", "distribution", "state"),
    [
        ("windlass-admission", "windlass", PluginState.BLOCKED),
        ("windlass-admission", "windlass", PluginState.SKIPPED),
        ("windlass-dashboard", "windlass", PluginState.FAILED),
        ("windlass-queues", "my-queues", PluginState.FAILED),
    ],
)
def test_other_missing_plugins_do_not(name, distribution, state):
    check_safeguards({name: PluginRecord(name, "module", distribution, "1", state)})


def test_the_list_has_each_plugin_that_checks_requests_and_what_that_needs():
    records = loaded().records
    checking = {name for name, record in records.items() if CHECKING_HOOKS.intersection(record.hooks)}
    assert checking.difference(SAFEGUARDS) == DISPENSABLE
    for name in SAFEGUARDS:
        needed = getattr(sys.modules[records[name].module], "windlass_requires", ())
        assert set(needed) <= set(SAFEGUARDS)
