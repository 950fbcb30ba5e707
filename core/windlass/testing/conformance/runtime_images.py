"""Tests of the defaults that images rely on, because runc and containerd provide them. Part of `RuntimeConformance`.

`RuntimeDriver` does not require these defaults, so the tests run only if `follows_runc` is True.
"""

import hashlib
import io
import json
import platform
import tarfile
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerResources, ContainerState, Mount, RuntimeDriver
from windlass.testing.conformance.runtime_security import RuntimeSecurityConformance
from windlass.testing.dockerd import busybox_layer

_IMAGE = "windlass.test/conventions:1"
_CONFIG = {"User": "app", "Volumes": {"/data": {}}, "StopSignal": "SIGUSR1"}


def _add(tar: tarfile.TarFile, name: str, content: bytes = b"", **fields: Any) -> None:
    member = tarfile.TarInfo(name)
    for key, value in {"size": len(content), **fields}.items():
        setattr(member, key, value)
    tar.addfile(member, io.BytesIO(content))


def _upper_layer() -> bytes:
    """Return the files that the tests need besides busybox."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        _add(tar, "etc/passwd", b"root:x:0:0::/root:/bin/sh\napp:x:101:102::/home/app:/bin/sh\n")
        _add(tar, "etc/group", b"root:x:0:\napp:x:102:\nextra:x:103:app\n")
        _add(tar, "etc/app.conf", type=tarfile.SYMTYPE, linkname="../run/missing/app.conf")
        _add(tar, "link", type=tarfile.SYMTYPE, linkname="/missing/too")
        _add(tar, "root", type=tarfile.DIRTYPE, mode=0o700)
        _add(tar, "data", type=tarfile.DIRTYPE, mode=0o755, uid=101)
        _add(tar, "data/seed", b"seed\n")
        _add(tar, "bin/script", b"#!/no/such/shell\n", mode=0o755)
    return out.getvalue()


def _write_archive(path: Path, image: str, layers: dict[str, bytes], defaults: dict[str, Any]) -> None:
    digests = [f"sha256:{hashlib.sha256(layer).hexdigest()}" for layer in layers.values()]
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine()),
        "os": "linux",
        "config": defaults,
        "rootfs": {"type": "layers", "diff_ids": digests},
    }
    manifest = [{"Config": "config.json", "RepoTags": [image], "Layers": list(layers)}]
    with tarfile.open(path, "w") as tar:
        for name, layer in layers.items():
            _add(tar, name, layer)
        _add(tar, "config.json", json.dumps(config).encode())
        _add(tar, "manifest.json", json.dumps(manifest).encode())


class RuntimeImagesConformance(RuntimeSecurityConformance):
    """Tests with an image that has a user, a volume, a stop signal and dangling symlinks.

    They need a static busybox.
    """

    async def import_busybox(self, driver: RuntimeDriver, directory: Path) -> None:
        """Import this machine's static busybox as `image`, through an archive in `directory`. For the fixture."""
        archive = directory / "busybox.tar"
        _write_archive(archive, self.image, {"layer.tar": busybox_layer()}, {"Cmd": ["sh"]})
        await driver.import_images(str(archive))

    async def _use_image(self, driver: RuntimeDriver, directory: Path) -> None:
        self.needs("follows_runc")
        self.image = _IMAGE
        if await driver.image_status(_IMAGE) is None:
            layers = {"lower.tar": busybox_layer(), "upper.tar": _upper_layer()}
            _write_archive(directory / "image.tar", _IMAGE, layers, _CONFIG)
            await driver.import_images(str(directory / "image.tar"))

    async def test_the_images_user(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """The user is reported, and has the image's groups and home.

        It opens its streams, binds port 80 and may ping.
        """
        await self._use_image(driver, tmp_path)
        image = await driver.image_status(_IMAGE)
        assert image is not None
        assert image.user == "app"
        script = """
            exec 2>&1; id -u; id -G; echo $HOME; echo out >/dev/stdout; httpd -p 127.0.0.1:80 && echo bound
            cat /proc/sys/net/ipv4/ping_group_range
        """
        text = await self.printed(driver, script, env={"HOME": ""})
        assert text.split() == ["101", "102", "103", "/home/app", "out", "bound", "0", "2147483647"]

    async def test_when_a_container_fails(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """An unknown user fails the creation, which is retried. A bad directory or command counts as a failed start."""
        await self._use_image(driver, tmp_path)
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            with pytest.raises(RuntimeDriverError, match="stranger"):
                await driver.create_container(sandbox_id, self.container(user="stranger"))
            configs = [self.container(working_dir=path) for path in ("/etc/passwd", "/etc/passwd/below", "relative")]
            for attempt, config in enumerate([*configs, replace(self.container(), command=[""], args=["true"])]):
                container_id = await driver.create_container(sandbox_id, replace(config, attempt=attempt))
                with pytest.raises(RuntimeDriverError):
                    await driver.start_container(container_id)
                assert (await self.wait_state(driver, container_id, ContainerState.EXITED)).reason == "StartError"

    async def test_mounts_on_dangling_symlinks(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """The targets of the links are created, inside the container's root."""
        await self._use_image(driver, tmp_path)
        file = tmp_path / "file"
        file.write_text("mounted\n")
        mounts = (Mount(str(file), "/etc/app.conf"), Mount(str(file), "/link/deep/file"))
        text = await self.printed(driver, "cat /run/missing/app.conf /missing/too/deep/file", mounts=mounts, user="0")
        assert text == "mounted\n" * 2

    async def test_what_a_read_only_root_still_allows(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """A missing working directory is created. The image's volume has its files and owner, and is writable."""
        await self._use_image(driver, tmp_path)
        script = "pwd; echo new >>/data/file; echo shared >/dev/shm/file; cat /data/seed /data/file /dev/shm/file"
        text = await self.printed(driver, script, readonly_rootfs=True, working_dir="/new/work")
        assert text.split() == ["/new/work", "seed", "new", "shared"]

    async def test_the_first_process(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """It leads a session, blocks no signal, and starts even in a directory that its user cannot enter."""
        await self._use_image(driver, tmp_path)
        script = "pwd; umask; echo $PATH; busybox grep -E '^(NSsid|SigBlk):' /proc/self/status"
        directory, umask, path, *status = (await self.printed(driver, script, working_dir="/root")).split()
        assert (directory, umask) == ("/root", "0022")
        assert path == "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        assert status == ["NSsid:", "1", "SigBlk:", "0" * 16]

    async def test_kernel_file_systems(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """/dev has the standard entries and the user's terminal, and /sys/fs/cgroup shows the container's limits."""
        await self._use_image(driver, tmp_path)
        script = """
            cd /dev
            for name in null zero full random urandom tty ptmx console stdin stdout stderr shm mqueue; do
                test -w $name || echo "no $name"
            done
            cd /sys/fs/cgroup; cat memory.max memory/memory.limit_in_bytes 2>/dev/null; echo $TERM
        """
        text = await self.printed(driver, script, tty=True, resources=ContainerResources(memory_limit_bytes=64 << 20))
        assert text.split() == [str(64 << 20), "xterm"]

    async def test_a_program_without_its_interpreter(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """The container starts, and fails with the reason in its log."""
        await self._use_image(driver, tmp_path)
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, replace(self.container(), command=["script"]))
            assert "no such file or directory" in (await self.output_of(driver, container_id)).lower()
            assert (await self.wait_state(driver, container_id, ContainerState.EXITED)).reason == "Error"

    async def test_commands_and_the_stop_signal(self, driver: RuntimeDriver, tmp_path: Path) -> None:
        """A command runs as the image's user and opens its streams. `stop_container` sends the image's signal."""
        await self._use_image(driver, tmp_path)
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            config = self.container("trap 'exit 21' USR1; echo >/tmp/ready; sleep 1000 & wait")
            container_id = await self.run(driver, sandbox_id, config)
            command = ["sh", "-c", "until test -e /tmp/ready; do sleep 0.05; done; id -u >/dev/stderr"]
            assert (await driver.exec_sync(container_id, command, timeout_seconds=60)).output == b"101\n"
            await driver.stop_container(container_id, 60)
            assert (await self.wait_state(driver, container_id, ContainerState.EXITED)).exit_code == 21
