"""What the built-in runtimes do for Compose and image volumes, beyond the conformance suite."""

import os
import tarfile
from dataclasses import replace

from tests.support.saved_images import Saved, docker_archive, entry, folder, layer
from windlass.plugin.interfaces.runtime import ContainerState, Mount
from windlass.testing.conformance.runtime_subject import WAIT_SECONDS
from windlass.testing.dockerd import busybox_layer


class ComposeFeatures:
    """A mixin for a `RuntimeConformance` with isolated containers."""

    async def test_only_an_empty_volume_is_filled_from_the_image(self, driver, tmp_path):
        empty, used = tmp_path / "empty", tmp_path / "used"
        empty.mkdir(mode=0o700)
        os.chown(empty, 7, 7)
        used.mkdir()
        (used / "mine").touch()
        for volume, expected in ((empty, "passwd"), (used, "mine")):
            mounts = [Mount(str(volume), "/etc", fill_from_image=True)]
            assert expected in await self.printed(driver, "busybox ls /etc", mounts=mounts)
        assert "root" in (empty / "passwd").read_text()
        assert empty.stat().st_uid == 0
        assert not (used / "passwd").exists()

    async def test_an_image_is_inspected_and_can_be_found_by_its_id(self, driver, tmp_path):
        check = {"Test": ["CMD", "check"], "Interval": 10**9}
        config = {"Cmd": ["serve"], "Volumes": {"/data": {}}, "ExposedPorts": {"80/tcp": {}}, "Healthcheck": check}
        (tmp_path / "image.tar").write_bytes(docker_archive(Saved([layer(folder("data"))], ["declaring:1"], config)))
        await driver.import_images(str(tmp_path / "image.tar"))
        try:
            image = await driver.image_status("declaring:1")
            assert (await driver.image_status(image.id)).id == image.id
            assert config.items() <= (await driver.inspect_image("declaring:1"))["Config"].items()
        finally:
            await driver.remove_image("declaring:1")
        assert await driver.inspect_image("declaring:1") is None

    async def test_an_image_without_a_program_is_unpacked_for_a_volume(self, driver, tmp_path):
        link = entry("data/same", kind=tarfile.LNKTYPE, link="data/kept", mode=0o640, uid=7)
        lower = layer(folder("data"), entry("data/kept", b"kept", mode=0o640, uid=7), link, entry("data/deleted"))
        upper = layer(folder("data"), entry("data/.wh.deleted"))
        (tmp_path / "image.tar").write_bytes(docker_archive(Saved([lower, upper], ["files:1"], {})))
        await driver.import_images(str(tmp_path / "image.tar"))
        copy = tmp_path / "copy"
        copy.mkdir()
        try:
            async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
                await driver.unpack_image((await driver.image_status("files:1")).id, str(copy), sandbox_id)
        finally:
            await driver.remove_image("files:1")
        assert {path.name: path.read_text() for path in (copy / "data").iterdir()} == {"kept": "kept", "same": "kept"}
        found = (copy / "data/kept").stat()
        assert (found.st_uid, found.st_mode & 0o777, found.st_nlink) == (7, 0o640, 2)

    async def test_a_containers_stop_signal_replaces_sigterm(self, driver):
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            script = "trap 'exit 7' TERM; trap 'exit 21' USR1; echo ready; while :; do sleep 0.05; done"
            container_id = await self.run(driver, sandbox_id, self.container(script, stop_signal="SIGUSR1"))
            async for _ in driver.container_logs(container_id, follow=True):
                break
            await driver.stop_container(container_id, WAIT_SECONDS)
            assert (await self.wait_state(driver, container_id, ContainerState.EXITED)).exit_code == 21

    async def test_ulimits_apply_where_the_runtime_reports_them(self, driver):
        if (await driver.runtime_features())[""].ulimits:
            printed = await self.printed(driver, "echo $(ulimit -Sn) $(ulimit -Hn)", ulimits={"nofile": (100, 200)})
            assert "100 200" in printed
        else:
            assert (await driver.status()).name == "containerd"


class UnsetsVariables:
    """A mixin for a `RuntimeConformance` whose runtime can remove an image's variables."""

    async def test_an_unset_variable_of_the_image_is_missing(self, driver, tmp_path):
        image = Saved([busybox_layer()], ["variables:1"], {"Env": ["PATH=/bin", "A=image", "B=image", "C=image"]})
        (tmp_path / "image.tar").write_bytes(docker_archive(image))
        await driver.import_images(str(tmp_path / "image.tar"))
        config = self.container('echo "${A-unset} $B $C"', env={"B": "own"}, unset_env=["A", "B"])
        try:
            async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
                container_id = await self.run(driver, sandbox_id, replace(config, image="variables:1"))
                assert (await self.output_of(driver, container_id)).split() == ["unset", "own", "image"]
        finally:
            await driver.remove_image("variables:1")
