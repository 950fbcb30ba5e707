"""`windlass hostagent --cleanup` leaves no container and no mount; what is on the disk stays."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from windlass.config import PluginsConfig
from windlass.errors import ConfigError, NetworkDriverError, NetworkInUseError
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.network import NodeNetworkConfig
from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass.plugin.loading.in_use import write_in_use
from windlass.testing.clock import FakeClock
from windlass_hostagent import last_start
from windlass_hostagent.cleanup import REMOVALS, clean_up, release_volumes
from windlass_hostagent.main import AgentConfig
from windlass_hostagent.pods.observation import LABEL_GRACE, LABEL_NAME, LABEL_NAMESPACE
from windlass_hostagent.pods.volumes.uses import Use, VolumeUses
from windlass_hostagent.shutdown.unattended import UnattendedNode
from windlass_runtime.hollow.driver import build

pytestmark = pytest.mark.root
CONFIG = NodeNetworkConfig("n", "192.0.2.1", ["10.0.0.0/24"], [], [], "")


async def cleaned(runtime, data_dir, **options):
    return await clean_up(runtime, None, CONFIG, data_dir, **options)


async def test_sandboxes_and_mounts_are_removed_and_files_are_kept(tmp_path):
    runtime = build({"clock": FakeClock(), "node_name": "n"})
    await runtime.run_pod_sandbox(SandboxConfig("web", "default", "uid"))
    volume = tmp_path / "pods/uid/volumes/empty-dir"
    (volume / "memory").mkdir(parents=True)
    (volume / "disk").mkdir()
    (volume / "disk/f").write_text("kept")
    mounts.mount_tmpfs(str(volume / "memory"))
    assert await cleaned(runtime, tmp_path) == []
    assert mounts.mounts_at_or_below(str(tmp_path)) == []
    assert await runtime.list_pod_sandboxes() == []
    assert (volume / "disk/f").read_text() == "kept"
    assert await cleaned(runtime, tmp_path / "never-ran") == []


async def test_of_many_pods_some_are_removed_at_a_time(tmp_path, monkeypatch):
    runtime = build({"clock": FakeClock(), "node_name": "n"})
    for number in range(3 * REMOVALS):
        await runtime.run_pod_sandbox(SandboxConfig(f"web-{number}", "default", f"uid-{number}"))
    remove, under_way, seen = runtime.remove_pod_sandbox, set(), []

    async def remove_pod_sandbox(sandbox_id):
        under_way.add(sandbox_id)
        seen.append(len(under_way))
        await asyncio.sleep(0)
        await remove(sandbox_id)
        under_way.discard(sandbox_id)

    monkeypatch.setattr(runtime, "remove_pod_sandbox", remove_pod_sandbox)
    assert await cleaned(runtime, tmp_path) == []
    assert await runtime.list_pod_sandboxes() == []
    assert max(seen) == REMOVALS


async def test_what_is_busy_is_named(tmp_path):
    volume = tmp_path / "pods/uid/volumes/empty-dir/memory"
    volume.mkdir(parents=True)
    mounts.mount_tmpfs(str(volume))
    with open(volume / "f", "w"):
        (problem,) = await cleaned(build({"clock": FakeClock(), "node_name": "n"}), tmp_path)
    assert str(volume) in problem
    mounts.unmount_all(str(tmp_path))


async def test_what_drivers_staged_they_undo(tmp_path):
    class Driver:
        stages, staged = True, []

        async def node_stage_volume(self, volume, _staging):
            self.staged.append(volume["metadata"]["name"])

        async def node_unstage_volume(self, volume, _staging):
            self.staged.remove(volume["metadata"]["name"])

    drivers = {"disks": Driver()}
    use = Use("disks", {"metadata": {"name": "pv"}, "spec": {}})
    await VolumeUses(tmp_path, drivers).begin("uid", "vol", use)
    (problem,) = await release_volumes(tmp_path, {})
    assert "disks" in problem
    assert await release_volumes(tmp_path, drivers) == []
    assert Driver.staged == []


async def container(runtime, name, grace, **behaviour):
    """A running container of a pod that grants it `grace` seconds; None for what an older agent made."""
    told = {f"hollow.windlass.dev/{key}": value for key, value in behaviour.items()}
    sandbox = await runtime.run_pod_sandbox(SandboxConfig(name, "default", name))
    labels = {LABEL_NAME: name, LABEL_NAMESPACE: "default", **({} if grace is None else {LABEL_GRACE: grace})}
    made = await runtime.create_container(sandbox, ContainerConfig("main", 0, "app", labels=labels, annotations=told))
    await runtime.start_container(made)
    return made


async def test_containers_get_their_grace_period_up_to_a_limit(monkeypatch, tmp_path):
    """A database closes its files; what has ended is not asked again; whoever is cut short is named."""
    clock = FakeClock()
    runtime = build({"clock": clock, "node_name": "n"})
    graces = {"at-once": "0", "short": "7", "old": None, "patient": "600", "stubborn": "600"}
    made = {
        name: await container(runtime, name, grace, **({"stop-seconds": "100"} if name == "stubborn" else {}))
        for name, grace in graces.items()
    }
    ended = await container(runtime, "ended", "9")
    await runtime.stop_container(ended, 0)
    asked, stop = {}, runtime.stop_container

    async def stop_container(container_id, seconds):
        asked[container_id] = seconds
        await stop(container_id, seconds)

    monkeypatch.setattr(runtime, "stop_container", stop_container)
    messages = []
    ending = asyncio.create_task(UnattendedNode(runtime, tmp_path, clock, messages.append).stop_pods(60.0))
    await clock.advance(60)
    await ending
    assert messages[-1] == "pod default/stubborn has a grace period of 600 s, but was killed after 60 s"
    seconds = {name: asked.get(container_id) for name, container_id in made.items()}
    assert seconds == {"at-once": 2, "short": 7, "old": 30, "patient": 60, "stubborn": 60}
    assert ended not in asked


async def test_the_network_of_another_node_is_left_to_it(tmp_path):
    """A cluster that never came up beside another one can be taken down."""

    class Theirs:
        async def setup(self, config):
            raise NetworkInUseError("bridge wl0 is that of another node")

    runtime = build({"clock": FakeClock(), "node_name": "n"})
    assert await clean_up(runtime, Theirs(), CONFIG, tmp_path) == []


@pytest.mark.parametrize("pod_cidrs", [["10.0.0.0/24"], []])
async def test_a_network_that_cannot_be_set_up_is_torn_down_all_the_same(tmp_path, pod_cidrs):
    network = AsyncMock(**{f"{verb}.side_effect": NetworkDriverError("not set up") for verb in ("setup", "gc")})
    runtime = build({"clock": FakeClock(), "node_name": "n"})
    assert await clean_up(runtime, network, replace(CONFIG, pod_cidrs=pod_cidrs), tmp_path) == []
    network.teardown.assert_awaited_once()


def test_volumes_stay_staged_if_the_runtime_is_missing(tmp_path, monkeypatch):
    monkeypatch.setattr(last_start, "release_volumes", release := AsyncMock(return_value=[]))
    write_in_use(tmp_path, {"runtimes/toy": "toys"}, PluginsConfig())
    with pytest.raises(ConfigError, match=r"containers were not removed.*plugin toys is no longer installed$"):
        last_start.run_cleanup(AgentConfig(None, tmp_path, network="none"))
    release.assert_not_awaited()
