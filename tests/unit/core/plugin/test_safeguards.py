"""An API server does not start if a plugin that checks requests has failed."""

import sys
import tomllib
from importlib import metadata

import pytest

from tests.support.repository import ROOT
from windlass import PluginError, hookimpl
from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority
from windlass.clock import SystemClock
from windlass.config import PluginsConfig
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginState
from windlass.plugin.loading.safeguards import GROUP, check_safeguards
from windlass.version import OWN_DISTRIBUTION

ADD_ONS = list(ROOT.glob("plugins/addons/*/pyproject.toml"))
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


@pytest.fixture
def distribution(tmp_path):
    """Return a function that writes a distribution's metadata, and returns its plugins. None of them can be imported."""

    def write(name, plugins, safeguards):
        info = tmp_path / f"{name}-1.dist-info"
        info.mkdir()
        (info / "METADATA").write_text(f"Name: {name}\nVersion: 1\n")
        lines = ["[windlass]", *(f"{plugin} = absent_module" for plugin in plugins)]
        lines += [f"[{GROUP}]", *(f"{plugin} = absent_module" for plugin in safeguards)]
        (info / "entry_points.txt").write_text("\n".join(lines))
        return list(metadata.PathDistribution(info).entry_points.select(group="windlass"))

    return write


def records_of(sources, **config):
    plugins = PluginManager(PluginsConfig(**config), probes_imports=False)
    plugins.load(sources)
    return plugins.records


def test_a_third_partys_safeguard_stops_the_start(distribution):
    records = records_of(distribution("mine", ["guard"], ["guard"]))
    with pytest.raises(PluginError, match=r"plugin guard \(mine 1\): ModuleNotFoundError.*blocked"):
        check_safeguards(records)


@pytest.mark.parametrize(
    ("config", "state"), [({"blocked": ("guard",)}, PluginState.BLOCKED), ({"allowed": ()}, PluginState.SKIPPED)]
)
def test_a_safeguard_that_the_configuration_leaves_out_does_not(distribution, config, state):
    records = records_of(distribution("mine", ["guard"], ["guard"]), **config)
    check_safeguards(records)
    assert records["guard"].state is state


@pytest.mark.parametrize("name", ["windlass-orchestrator", "mine"])
def test_another_plugin_of_the_distribution_does_not(distribution, name):
    records = records_of(distribution(name, ["guard", "page"], ["guard"]), blocked=("guard",))
    check_safeguards(records)
    assert records["page"].state is PluginState.FAILED


def test_a_third_party_that_declares_nothing_does_not(distribution):
    records = records_of(distribution("mine", ["page"], []))
    check_safeguards(records)
    assert records["page"].state is PluginState.FAILED


def test_with_metadata_from_before_the_group_every_built_in_plugin_stops_the_start(distribution):
    records = records_of(distribution("windlass-orchestrator", ["windlass-admission"], []))
    with pytest.raises(PluginError, match="plugin windlass-admission"):
        check_safeguards(records)


def test_a_safeguard_whose_name_is_taken_stops_the_start(distribution):
    sources = [*distribution("first", ["guard"], []), *distribution("second", ["guard"], ["guard"])]
    with pytest.raises(PluginError, match=r"claimed by \S+first-1.dist-info and by \S+second-1.dist-info"):
        check_safeguards(records_of(sources, on_contract_error="skip"))


def test_a_declaration_for_a_plugin_that_the_distribution_lacks_is_a_mistake(distribution):
    records = records_of([*distribution("mine", ["page"], ["guard"]), *distribution("other", ["guard"], [])])
    assert not records["guard"].is_safeguard
    assert records["page"].mistakes == [
        "the entry point guard in windlass.safeguards has no effect: the distribution has no plugin of that name"
    ]


def test_each_built_in_plugin_that_checks_requests_is_declared_with_what_it_needs():
    records = loaded().records
    safeguards = {name for name, record in records.items() if record.is_safeguard and not record.is_third_party}
    checking = {name for name, record in records.items() if CHECKING_HOOKS.intersection(record.hooks)}
    assert checking - safeguards == DISPENSABLE
    assert "windlass-auth" in safeguards
    for name in safeguards:
        needed = getattr(sys.modules[records[name].module], "windlass_requires", ())
        assert set(needed) <= safeguards


@pytest.mark.parametrize("part", ["core", *sorted(f"plugins/addons/{path.parent.name}" for path in ADD_ONS)])
def test_a_part_that_installs_alone_declares_its_own_safeguards(part):
    groups = tomllib.loads((ROOT / part / "pyproject.toml").read_text())["project"]["entry-points"]
    of_all_parts = metadata.distribution(OWN_DISTRIBUTION).entry_points.select(group=GROUP).names
    assert groups.get(GROUP, {}) == {
        name: module for name, module in groups["windlass"].items() if name in of_all_parts
    }
