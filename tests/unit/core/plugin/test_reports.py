"""Processes publish their plugins, and plugins get a client and their configuration."""

from importlib import import_module

import pytest

from tests.support.command_line import run_windlass
from windlass.apis.resources import PLUGINREPORTS
from windlass.commands import plugin_options
from windlass.errors import ForbiddenError, InvalidError, PluginError
from windlass.plugin.reports import compare_reports
from windlass.version import __version__, commit, describe

SHOWING = """
import click
from windlass import hookimpl
from windlass.apis.resources import CONFIGMAPS
from windlass.commands import plugin_options

@click.command("{name}")
@plugin_options("any", light={light})
async def transport(client):
    await client.list(CONFIGMAPS)
    click.echo(type(client.transport).__name__)

@hookimpl
def register_commands():
    return [transport]
"""
SAVING = """
import click
from windlass import hookimpl
from windlass.apis.resources import CONFIGMAPS
from windlass.commands import plugin_options

@click.command()
@click.argument("name")
@plugin_options("windlass-controllers")
async def save(name, client, config):
    await client.create(CONFIGMAPS, {"metadata": {"name": name}, "data": {"a": config["cluster_cidrs"][0]}}, "default")

@hookimpl
def register_commands():
    return [save]
"""
GREETER = """
import asyncio
from marshmallow import Schema, fields
from windlass.apis.resources import CONFIGMAPS

@hookimpl
def register_config_schema():
    return {"section": "greeter", "schema": Schema.from_dict({"word": fields.Str(load_default="hi")})}

@hookimpl
async def on_startup(process, client, config):
    if process != "hostagent":
        await client.create(CONFIGMAPS, {"metadata": {"name": process}, "data": config}, "default")
        await asyncio.Event().wait()
    await client.list(CONFIGMAPS)
"""


def report(name, *plugins, process="hostagent", version="1"):
    instance = name.removeprefix(f"{process}:")
    spec = {"process": process, "instance": instance, "version": version, "plugins": list(plugins)}
    return {"metadata": {"name": name}, "spec": spec}


def plugin(name, state="loaded", **fields):
    return {"name": name, "state": state, **fields}


def entries(found):
    return {one["name"]: one for one in found.get("spec", {}).get("plugins", ())}


def test_differences_are_reported_with_the_majority_first():
    usual = plugin("gpus", version="2"), plugin("net", drivers=["network_drivers/bridge", "runtimes/docker"])
    odd = plugin("net", drivers=["network_drivers/cni", "runtimes/docker"])
    reports = [report(f"n{index}", *usual) for index in range(5)]
    reports += [report("a", odd), report("manager:m", plugin("gpus", version="3"), process="manager", version="2")]
    assert [one.describe() for one in compare_reports(reports)] == [
        "the Windlass version differs: 1 on a, n0, n1 and 3 more; 2 on manager:m",
        "the version of plugin gpus differs: 2 on n0, n1, n2 and 2 more; 3 on manager:m",
        "plugin gpus differs: loaded on n0, n1, n2 and 2 more; not installed on a",
        "the set of network_drivers differs: network_drivers/bridge on n0, n1, n2 and 2 more; network_drivers/cni on a",
    ]


def test_a_manager_without_a_plugin_of_the_api_server_is_reported():
    reports = [report("apiserver:a", plugin("sites"), process="apiserver"), report("manager:m", process="manager")]
    (finding,) = compare_reports([*reports, report("node1")])
    assert finding.values == {"loaded": ["apiserver:a"], "not installed": ["manager:m"]}


def test_a_failure_is_reported_even_if_all_processes_agree():
    broken = plugin("gpus", "failed", reason="ImportError")
    (finding,) = compare_reports([report("a", broken), report("b", broken), report("apiserver:x", process="apiserver")])
    assert (finding.is_failure, finding.describe()) == (True, "plugin gpus: failed (ImportError) on a, b")


def test_on_startup_gets_the_permissions_of_its_process(make_plugin, windlass_cluster_factory):
    module = import_module(make_plugin("greeter", GREETER).module)
    cluster = windlass_cluster_factory(
        plugins=[module], config={"greeter": {"word": "hello"}}, controllers=[], virtual_clock=True
    )
    for process in ("apiserver", "manager"):
        assert cluster.wait_for("configmaps", process)["data"] == {"word": "hello"}
    found = cluster.wait_for("pluginreports", "node1", lambda it: entries(it).get("plug-greeter", {}).get("reason"))
    assert entries(found)["plug-greeter"]["state"] == "failed"
    assert "on_startup raised ForbiddenError" in entries(found)["plug-greeter"]["reason"]


def test_reports_of_live_processes_stay_and_the_others_are_deleted(windlass_cluster_factory):
    cluster = windlass_cluster_factory(nodes=2, controllers=["garbagecollector"], scheduler=False, virtual_clock=True)
    before = cluster.wait_for("pluginreports", "node1")
    drivers = [name for one in entries(before).values() for name in one.get("drivers", ())]
    assert drivers == [
        "node_workers/volume-backups",
        "node_workers/compose-guard",
        "device_drivers/cdi",
        "device_drivers/device-plugins",
        "device_drivers/dra",
        "device_drivers/pod-resources",
        "node_workers/history",
        "image_providers/pushed",
        "runtimes/hollow",
    ]
    cluster.wait_for("pluginreports", "node2")
    cluster.delete("nodes", "node2")
    cluster.wait_for("pluginreports", "node2", lambda it: not it)
    cluster.run(lambda client: client.create(PLUGINREPORTS, report("manager:crashed:1", process="manager")))
    cluster.advance(170)
    assert cluster.get("pluginreports", "manager:crashed:1")
    cluster.wait_for("pluginreports", "manager:crashed:1", lambda it: not it, seconds=130)
    left = {one["spec"]["process"]: one for one in cluster.list("pluginreports", "")}
    assert left.keys() == {"apiserver", "manager", "hostagent"}
    assert left["hostagent"] == before
    used = entries(left["manager"])["windlass-garbage-collection"]["drivers"]
    assert [name for name in used if name.startswith("controllers/")] == ["controllers/garbagecollector"]
    assert "stores/memory" in {name for one in entries(left["apiserver"]).values() for name in one.get("drivers", ())}


@pytest.mark.windlass(controllers=[], scheduler=False)
class TestWithOneNode:
    @pytest.mark.parametrize(
        ("obj", "error"),
        [
            (report("node2"), ForbiddenError),
            (report("manager:x", process="manager"), ForbiddenError),
            (report("node3", process="manager"), InvalidError),
        ],
    )
    def test_a_node_writes_only_its_own_report(self, windlass_cluster, obj, error):
        node = windlass_cluster._parts._client_of("system:node:node3", "system:nodes")
        with pytest.raises(error):
            windlass_cluster.run(lambda _: node.create(PLUGINREPORTS, obj))
        with pytest.raises(ForbiddenError):
            windlass_cluster.run(lambda _: node.patch(PLUGINREPORTS, "node1", {"spec": {"version": "0"}}))

    def test_plugins_list_shows_the_nodes_and_their_differences(self, windlass_cluster, tmp_path):
        spec = windlass_cluster.wait_for("pluginreports", "node1")["spec"]
        extra = plugin("gpus", distribution="gpus", version="2\nb")
        other = report("node2", *spec["plugins"], extra, version=spec["version"])
        windlass_cluster.run(lambda client: client.create(PLUGINREPORTS, other))
        options = ["--data-dir", str(tmp_path), "--kubeconfig", str(windlass_cluster.kubeconfig)]
        result = run_windlass(["plugins", "list", *options], raises=True)
        assert f"windlass {spec['version']}, gpus 2 b, runtimes/hollow" in result.stdout
        assert spec.get("commit", "") == commit()
        assert f"windlass {describe(__version__, commit())}, runtimes/hollow" in result.stdout
        assert "warning: plugin gpus differs: not installed on node1; loaded on node2" in result.stderr

    def test_the_report_of_a_silent_node_is_shown_as_stale(self, windlass_cluster, tmp_path):
        windlass_cluster.wait_for("pluginreports", "node1")
        windlass_cluster.run(lambda client: client.create(PLUGINREPORTS, report("down", version="0.0.1")))
        status = {"conditions": [{"type": "Ready", "status": "Unknown"}]}
        windlass_cluster.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "down"}, "status": status})
        options = ["--data-dir", str(tmp_path), "--kubeconfig", str(windlass_cluster.kubeconfig)]
        result = run_windlass(["plugins", "list", *options], raises=True)
        assert [line.split()[1:] for line in result.stdout.splitlines() if "(stale)" in line] == [
            ["down", "(stale)", "windlass", "0.0.1"]
        ]
        assert "warning: the plugin report: stale (the node does not respond) on down\n" in result.stderr
        assert "0.0.1" not in result.stderr

    def test_a_command_gets_a_client_and_its_configuration(self, windlass_cluster, tmp_path):
        (tmp_path / "saving.py").write_text(SAVING)
        (tmp_path / "w.toml").write_text('[plugins.config.windlass-controllers]\ncluster_cidrs = ["10.7.0.0/16"]\n')
        options = ["saved", "--data-dir", str(tmp_path), "--config", str(tmp_path / "w.toml")]
        run_windlass(
            ["save", "--plugins-dir", tmp_path, *options, "--kubeconfig", str(windlass_cluster.kubeconfig)], raises=True
        )
        assert windlass_cluster.get("configmaps", "saved")["data"] == {"a": "10.7.0.0/16"}

    @pytest.mark.parametrize(("light", "transport"), [(False, "HttpTransport"), (True, "LightTransport")])
    def test_a_command_chooses_its_transport(self, windlass_cluster, tmp_path, light, transport):
        name = transport.lower()  # the process keeps the commands that it has loaded
        (tmp_path / f"{name}.py").write_text(SHOWING.format(name=name, light=light))
        options = ["--plugins-dir", tmp_path, "--data-dir", tmp_path, "--kubeconfig", windlass_cluster.kubeconfig]
        assert run_windlass([name, *options], raises=True).stdout == f"{transport}\n"


def test_a_command_with_a_client_must_be_async():
    with pytest.raises(PluginError, match="must be `async def`"):
        plugin_options("any")(lambda client: None)


def test_commits_are_compared_where_they_are_known():
    reports = [report(name) for name in ("a", "b", "unknown")]
    reports[0]["spec"]["commit"] = reports[1]["spec"]["commit"] = "111"
    assert compare_reports(reports) == []
    reports[1]["spec"]["commit"] = "222"
    assert [one.describe() for one in compare_reports(reports)] == ["the Windlass commit differs: 111 on a; 222 on b"]
