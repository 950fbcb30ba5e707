"""Tests of device isolation, and of the feature `cdi`. Part of `RuntimeConformance`."""

import json
import os
import stat
import sys
from dataclasses import replace
from pathlib import Path
from uuid import uuid4

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.hostfs.cdi import CdiEdits, CdiHook
from windlass.plugin.interfaces.runtime import ContainerConfig, Device, Mount, RuntimeDriver
from windlass.testing.conformance.runtime_features import RuntimeFeaturesConformance

_MAJOR = 60
"""Reserved for experiments, so no driver has it.

Opening such a device fails with ENXIO once access has been granted.
"""
_GRANTED = "No such device or address"
_DENIED = "Operation not permitted"
_NAME = "example.com/test=0"
_RECORD_HOOK = """
import json, os, sys
stage, log = sys.argv[1:]
state = json.load(sys.stdin)
if stage == "createContainer":
    with open(os.path.join(state["bundle"], "config.json")) as file:
        root = os.path.join(state["bundle"], json.load(file)["root"]["path"])
    os.symlink(os.path.basename(os.environ["TARGET"]), root + "/bin/linked")
    assert os.path.exists(root + os.environ["TARGET"])
seen = {"stage": stage, "network": os.readlink("/proc/self/ns/net"), "variable": os.environ.get("OWN")}
with open(log, "a") as file:
    print(json.dumps(seen), file=file)
"""
"""Like NVIDIA's hooks, this finds the root file system through the bundle, and links to a file that
is mounted there.
"""


def _device(directory: Path, minor: int) -> Device:
    node = directory / f"gpu{minor}"
    try:
        os.mknod(node, stat.S_IFCHR | 0o600, os.makedev(_MAJOR, minor))
    except PermissionError:
        pytest.skip("creating a device node requires root")
    return Device(str(node), f"/dev/gpu{minor}")


def _recording_hook(stage: str, log: Path) -> CdiHook:
    arguments = [sys.executable, "-ISc", _RECORD_HOOK, stage, str(log)]
    return CdiHook(stage, sys.executable, arguments, ["TARGET=/bin/library"])


def _shell_hook(stage: str, script: str) -> CdiHook:
    return CdiHook(stage, "/bin/sh", ["sh", "-c", script])


class RuntimeDevicesConformance(RuntimeFeaturesConformance):
    """Tests of devices, with character devices in place of GPUs."""

    async def _create_with_cdi(self, driver: RuntimeDriver, sandbox_id: str, config: ContainerConfig) -> str:
        """Create a container. Skip the test if the runtime rejects its edits as the feature allows."""
        try:
            return await driver.create_container(sandbox_id, config)
        except RuntimeDriverError as error:
            if _NAME not in str(error):
                raise
            pytest.skip(str(error))

    async def test_a_container_has_exactly_its_own_devices(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """A container neither sees nor opens the device of another container, even with a node that it creates."""
        self.needs_isolation()
        devices = [_device(tmp_path, minor) for minor in range(3)]
        owned = {"first": [0], "second": [1, 2], "none": []}
        script = "ls /dev | busybox grep gpu; for minor in 0 1 2; do"
        script += f" busybox mknod /dev/made$minor c {_MAJOR} $minor; cat /dev/made$minor; done"
        async with self._running_sandbox(driver, self.sandbox(uid=str(uuid4()))) as sandbox_id:
            for name, minors in owned.items():
                own = [devices[minor] for minor in minors]
                config = self.container(f"exec 2>&1; {script}", name=name, devices=own, add_capabilities=("MKNOD",))
                output = await self.output_of(driver, await self.run(driver, sandbox_id, config))
                opened = [_GRANTED if minor in minors else _DENIED for minor in range(3)]
                results = [line.rpartition(": ")[2] for line in output.splitlines()]
                assert results == [*(f"gpu{minor}" for minor in minors), *opened]

    async def test_a_device_keeps_its_permissions(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """A device with the permission `r` cannot be opened for writing, not even by a command executed later."""
        self.needs_isolation()
        config = self.container(devices=[replace(_device(tmp_path, 0), permissions="r")])
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, config)
            script = "exec 2>&1; cat /dev/gpu0 || true; (echo >/dev/gpu0) || true"
            output = " ".join(await self.executed(driver, container_id, script))
            assert output.index(_GRANTED) < output.index(_DENIED)

    async def test_cdi_hooks_and_mount_options(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """Hooks run in order, in their namespaces, and without the container's variables.

        They can edit a read-only root.
        """
        log = tmp_path / "log"
        library = tmp_path / "library"
        library.write_text("driver\n")
        stages = ["prestart", "createRuntime", "createContainer", "poststart", "poststop"]
        hooks = [_recording_hook(stage, log) for stage in stages]
        hooks.append(_shell_hook("startContainer", "cat /bin/linked >/dev/shm/started"))
        hooks.append(_shell_hook("createContainer", 'test -z "$OWN"'))
        config = self.container(
            "cat /dev/shm/started; busybox grep /bin/library /proc/self/mountinfo",
            env={"OWN": "1"},
            readonly_rootfs=True,
            mounts=[Mount(str(library), "/bin/library", readonly=True)],
            cdi=CdiEdits([_NAME], [str(tmp_path / "test.json")], hooks, {"/bin/library": ["nosuid", "noexec"]}),
        )
        async with self.pod_with(driver, "cdi") as sandbox_id:
            container_id = await self._create_with_cdi(driver, sandbox_id, config)
            await driver.start_container(container_id)
            started, mount = (await self.output_of(driver, container_id)).splitlines()
        assert started == "driver"
        assert {"ro", "nosuid", "noexec"} <= set(mount.split()[5].split(","))
        calls = _read_calls(log)
        assert [call["stage"] for call in calls] == stages
        assert {call["variable"] for call in calls} == {None}
        networks = {call["stage"]: call["network"] for call in calls}
        inside = networks.pop("createContainer")
        assert len(set(networks.values())) == 1
        assert inside not in networks.values()

    @pytest.mark.parametrize("stage", ["createRuntime", "createContainer"])
    async def test_a_failed_cdi_hook_fails_the_start(self, driver: RuntimeDriver, tmp_path: Path, stage: str) -> None:
        """The program does not run, and the error has the hook's output."""
        hook = _shell_hook(stage, "echo no driver >&2; exit 3")
        edits = CdiEdits([_NAME], [str(tmp_path / "test.json")], [hook])
        config = self.container("echo >/out/ran", mounts=[Mount(str(tmp_path), "/out")], cdi=edits)
        async with self.pod_with(driver, "cdi") as sandbox_id:
            container_id = await self._create_with_cdi(driver, sandbox_id, config)
            with pytest.raises(RuntimeDriverError, match="no driver"):
                await driver.start_container(container_id)
        assert not (tmp_path / "ran").exists()


def _read_calls(log: Path) -> list[dict[str, str]]:
    return [json.loads(line) for line in log.read_text().splitlines()]
