"""A third party's name wins over a built-in that 0.1.0 did not have, with a warning."""

import pytest

from tests.support.command_line import run_windlass
from windlass.config import PLUGINS_VARIABLE, PluginsConfig
from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.reserved import is_reserved
from windlass.plugin.loading.selection import HOOKS
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass.testing.cluster.parts import chosen_plugins

NAMED = """
@hookimpl(specname="register_{group}")
def register_{group}_{index}():
    return [DriverRegistration("{name}", lambda config: None)]
"""
SECTION = """
import marshmallow

@hookimpl
def register_config_schema():
    return {"section": "windlass-audit", "schema": marshmallow.Schema.from_dict({"mine": marshmallow.fields.Int()})}
"""
SERVED = """
from windlass.kinds import ApiObject, Int, KindDefinition

class Mine(ApiObject):
    size = Int("")

class Page:
    async def on_get(self, req, resp):
        resp.text = "mine"

@hookimpl
def register_kinds():
    return [
        KindDefinition("windlass.dev", "v2", "PluginReport", "reports", "report", False, Mine),
        KindDefinition("", "v1", "ComponentStatus", "componentstatuses", "componentstatus", False, Mine),
    ]

@hookimpl
def register_routes():
    return [DriverRegistration("pages", lambda config: {"/dashboard": Page()})]
"""
COMMANDS = """
import click, windlass

NAMES = ("apply", "compose", "create", "dashboard", "doctor", "fence", "status", "storage", "version")
register_commands = windlass.hookimpl(lambda: [click.Command(name, help="Mine.") for name in NAMES])
"""


def loaded(*sources, **config):
    manager = PluginManager(PluginsConfig(**config), probes_imports=False)
    manager.load([*chosen_plugins(()), *sources])
    manager.check()
    return manager


def test_every_unreserved_built_in_registration_gives_way(make_plugin):
    listed = [name.split("/", 1) for one in loaded().inventory() for name in one["status"]["drivers"]]
    newer = [(group, name) for group, name in listed if group != "kinds" and not is_reserved(group, name)]
    # Webhooks take another name and keep running; see tests/unit/plugins/apiserver/api/server_parts/test_blocking.py.
    newer = [(group, name) for group, name in newer if not name.endswith("AdmissionWebhook")]
    assert {("network_drivers", "cni"), ("controllers", "windlass-acme"), ("commands", "dashboard")} <= set(newer)
    source = "".join(NAMED.format(group=group, name=name, index=index) for index, (group, name) in enumerate(newer))
    manager = loaded(make_plugin("old", source))
    assert [manager.drivers(HOOKS[group])[name].owner for group, name in newer] == ["old"] * len(newer)
    assert sorted(one.partition(" overrides")[0] for one in manager.records["old"].warnings) == sorted(
        map("/".join, newer)
    )
    assert manager.records["windlass-network-cni"].disabled == {
        "network_drivers/cni": "overridden by a third-party plugin"
    }
    assert {record.state for record in manager.records.values()} == {"loaded"}
    assert manager.mistakes() == []


def test_a_reserved_name_stays_taken(make_plugin):
    manager = loaded(make_plugin("old", NAMED.format(group="network_drivers", name="bridge", index=0)))
    with pytest.raises(PluginError, match="'bridge' is claimed by plugin windlass-network-bridge and by plugin old"):
        manager.drivers(hookspecs.register_network_drivers)


def test_a_section_belongs_to_the_third_party(make_plugin):
    manager = loaded(make_plugin("old", SECTION), config={"windlass-audit": {"mine": 3}})
    assert manager.section("old") == {"mine": 3}
    assert manager.section("windlass-audit") == loaded().section("windlass-audit")
    assert manager.records["old"].warnings[0].startswith("the section windlass-audit overrides the built-in")


def test_a_plugin_keeps_its_name_if_it_may_load(make_plugin):
    source = make_plugin("windlass-audit", SECTION)
    record = loaded(source).records["windlass-audit"]
    assert (record.state, record.is_third_party, len(record.warnings)) == ("loaded", True, 1)
    record = loaded(source, allowed=()).records["windlass-audit"]
    assert (record.state, record.is_third_party, record.warnings) == ("loaded", False, [])


def test_kinds_and_routes_are_served_by_the_third_party(make_plugin, tmp_path):
    options = ClusterOptions(nodes=0, plugins=[make_plugin("old", SERVED).load()])
    with InProcessCluster(tmp_path, options) as cluster:
        for version, kind in (("v1", "ComponentStatus"), ("windlass.dev/v2", "PluginReport")):
            (created,) = cluster.apply({"apiVersion": version, "kind": kind, "metadata": {"name": "a"}, "size": 2})
            assert created["size"] == 2
        assert cluster.get("componentstatuses", "a")["size"] == 2
        assert cluster.run(lambda client: client.raw("GET", "/dashboard")).body == b"mine"
        warnings = cluster.get("plugins", "plug-old")["status"]["warnings"]
    overriding = {one.partition(" overrides")[0] for one in warnings}
    assert overriding == {"kinds/PluginReport", "kinds/ComponentStatus", "the route /dashboard"}


def test_a_command_wins_unless_its_name_is_reserved(tmp_path, monkeypatch):
    (tmp_path / "old.py").write_text(COMMANDS)
    (tmp_path / "broken.py").write_text("raise SystemExit")
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    monkeypatch.setattr("windlass.plugin.loading.discovery.probe_import", lambda *_, **__: None)
    for name in ("apply", "compose", "create", "dashboard", "doctor", "fence", "storage"):
        result = run_windlass([name, "--help"])
        assert "Mine." in result.stdout
        assert f"warning: plugin old overrides the built-in command {name}" in result.stderr
    assert "kubectl" not in run_windlass(["create", "--unknown"]).output
    for name in ("status", "version", "builtin:apply", "builtin:dashboard", "builtin:doctor"):
        result = run_windlass([name, "--help"])
        assert (result.exit_code, "Mine." in result.output, result.stderr) == (0, False, "")


@pytest.mark.parametrize("trylast", [False, True])
def test_a_third_party_source_has_its_metrics_before_an_adapter(make_plugin, trylast):
    source = f"""
@hookimpl(trylast={trylast})
def register_metrics_sources():
    return [DriverRegistration("mine", lambda config: None)]
"""
    order = loaded(make_plugin("zebra", source)).drivers(hookspecs.register_metrics_sources)
    assert list(order) == ["published", "mine", "custom-metrics-api", "external-metrics-api"]
