"""One command installs a plugin on three control planes and a worker, under traffic. The tests run in order."""

import json

import pytest

from tests.support.containers import RUN
from tests.support.environments import make_environment
from tests.support.small_wheels import write_wheel

pytestmark = [
    *(pytest.mark.long, pytest.mark.root, pytest.mark.zookeeper),
    *(pytest.mark.nginx, pytest.mark.nginx_lua, pytest.mark.busybox),
]
PLUGIN = """
from pathlib import Path

import marshmallow

from windlass import DriverRegistration, Published, SchedulerPluginRegistration, VolumeUsage, hookimpl


class Section(marshmallow.Schema):
    greeting = marshmallow.fields.String(required=True)


class Greeting:
    def __init__(self, config):
        self.text = config["greeting"]

    async def on_get(self, req, resp):
        resp.media = self.text


class Driver:
    sources = ("greeting.example.com",)
    stages = False

    def __init__(self, context):
        self.folder, self.text = context.state_dir / "folder", context.config["greeting"]

    async def node_stage_volume(self, persistent_volume, staging): ...

    async def node_unstage_volume(self, persistent_volume, staging): ...

    async def node_publish_volume(self, request, access):
        self.folder.mkdir(parents=True, exist_ok=True)
        (self.folder / "greeting").write_text(self.text)
        return Published(str(self.folder))

    async def node_unpublish_volume(self, target): ...

    async def node_get_volume_stats(self, path):
        return VolumeUsage()


def only_wanted_node(config):
    from windlass.plugin.interfaces.per_node import per_node_filter

    def reject(pod, node):
        return "is not wanted" if pod.name.startswith("machine") and pod.name != node.name else None

    return per_node_filter(reject)


@hookimpl
def register_config_schema():
    return {"section": "greeter", "schema": Section}


@hookimpl
def register_routes():
    return [DriverRegistration("greeting", lambda context: {"/greeting": Greeting(context.config)})]


@hookimpl
def register_scheduler_plugins():
    return [SchedulerPluginRegistration("OnlyWantedNode", only_wanted_node)]


@hookimpl
def register_volume_drivers():
    return [DriverRegistration("greeting", Driver)]
"""
EXITS_ON_MACHINE_2 = """
import os

from windlass import hookimpl


class Exit:
    async def run(self):
        if "/2/windlass/" in os.environ["WINDLASS_CLUSTER_PLUGINS"]:
            os._exit(3)


@hookimpl
def register_server_controllers():
    from windlass.plugin.apiserver import ServerRegistration

    return [ServerRegistration("exit", lambda server: Exit())]
"""
BLOCKS_ON_MACHINE_2 = """
import asyncio
import os
import time

from windlass import ControllerRegistration, hookimpl


class Block:
    async def run(self):
        while "/2/windlass/" in os.environ["WINDLASS_CLUSTER_PLUGINS"]:
            time.sleep(5)
        await asyncio.Event().wait()


@hookimpl
def register_controllers():
    return [ControllerRegistration("block", lambda context: Block())]
"""


def install(fleet, wheel, *options, check=True):
    command = ["plugins", "install", "--cluster", wheel, "--no-index", "--settle-seconds", "1", *options]
    return fleet.from_outside(*command, check=check)


def installed(fleet):
    """Return each machine's distributions."""
    files = {number: fleet.data_dir(number) / "rollouts/plugins.json" for number in fleet.numbers}
    return {number: [entry["name"] for entry in json.loads(path.read_text())] for number, path in files.items()}


def greeting_on(fleet, node):
    """Return what a pod reads from the plugin's volume, after the plugin's policy has placed it on the node of its name."""
    container = {"name": "main", "image": "host", "command": ["sh", "-c", f"cat /mnt/greeting; echo; {RUN}"]}
    container["volumeMounts"] = [{"name": "greeting", "mountPath": "/mnt"}]
    spec = {"containers": [container], "volumes": [{"name": "greeting", "csi": {"driver": "greeting.example.com"}}]}
    fleet.cluster.create("default", {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": node}, "spec": spec})
    fleet.cluster.wait_ready("default", node)
    assert fleet.cluster.get("pod", node)["spec"]["nodeName"] == node
    return fleet.cluster.wait(lambda: fleet.cluster.logs("default", node)).strip()


def test_one_command_installs_a_route_a_policy_and_a_driver(fleet, tmp_path):
    config = tmp_path / "greeter.toml"
    config.write_text('[plugins.config.greeter]\ngreeting = "ahoy"\n')
    before = fleet.pids()
    with fleet.undisturbed():
        install(fleet, write_wheel(tmp_path, "greeter", "1.0", plugin=PLUGIN), "--config", config)
    restarted = {name for (number, name), pid in fleet.pids().items() if before[number, name] != pid}
    assert restarted == {"apiserver", "manager", "hostagent"}
    assert [fleet.machines.cluster(number).request("GET", "/greeting") for number in (1, 2, 3)] == ["ahoy"] * 3
    assert [greeting_on(fleet, node) for node in ("machine2", "machine4")] == ["ahoy"] * 2
    assert "volume_drivers/greeting" in fleet.windlass(4, "plugins", "list").stdout


def test_a_wheel_that_fails_on_import_changes_nothing(fleet, tmp_path):
    before = fleet.pids()
    with fleet.undisturbed():
        result = install(fleet, write_wheel(tmp_path, "broken", "1.0", plugin="import no_such_library"), check=False)
    assert result.returncode == 1
    assert "no_such_library" in result.stderr
    assert fleet.pids() == before
    assert installed(fleet) == {number: ["greeter"] for number in fleet.numbers}


def test_all_machines_return_if_an_api_server_exits(fleet, tmp_path):
    before = fleet.pids()
    with fleet.undisturbed():
        result = install(fleet, write_wheel(tmp_path, "exits", "1.0", plugin=EXITS_ON_MACHINE_2), check=False)
    assert result.returncode == 1
    assert "rolled back: machine2: " in result.stderr
    assert "apiserver exited" in result.stderr
    assert {key for key, pid in fleet.pids().items() if before[key] != pid} == {(1, "apiserver"), (2, "apiserver")}
    assert installed(fleet) == {number: ["greeter"] for number in fleet.numbers}
    assert [fleet.machines.cluster(number).request("GET", "/greeting") for number in (1, 2, 3)] == ["ahoy"] * 3


def test_all_machines_return_if_a_standby_manager_would_block_as_the_leader(fleet, tmp_path):
    result = install(fleet, write_wheel(tmp_path, "blocks", "1.0", plugin=BLOCKS_ON_MACHINE_2), check=False)
    assert "rolled back: machine2: manager " in result.stderr
    assert installed(fleet) == {number: ["greeter"] for number in fleet.numbers}


def test_a_machine_that_joins_later_starts_with_the_plugin(fleet, tmp_path, monkeypatch):
    (tmp_path / "own.toml").write_text('[plugins.config.greeter]\ngreeting = "hello"\n')
    monkeypatch.setitem(fleet.machines.environment, "CONFIG", str(tmp_path / "own.toml"))
    make_environment(fleet.python(5).parents[1])
    fleet.machines("join", 5)
    assert fleet.machines.cluster(5).request("GET", "/greeting") == "hello"
    assert greeting_on(fleet, "machine5") == "hello"
    log = fleet.data_dir(5) / "logs/rollout.log"
    assert not log.exists() or "Applying" not in log.read_text()  # it never ran without it
    fleet.windlass(5, "down", "--grace", "0")
    fleet.windlass(1, "remove", "machine5")
