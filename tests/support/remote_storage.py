"""Shares for the remote volume driver, and a node that uses them as the agent does."""

import re
import subprocess
from base64 import b64encode
from contextlib import contextmanager
from pathlib import Path

from tests.support.pods import build_pod
from tests.support.waiting import wait_until
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.volume import CreateVolumeRequest, PublishRequest, VolumeAccess
from windlass.plugin.interfaces.volume_secrets import class_secret
from windlass.testing.conformance.provisioner import persistent_volume_of
from windlass_storage.remote.driver import RemoteDriver
from windlass_storage.remote.rclone.daemon import Daemon

PASSWORD = "first #secret; word"


class RcloneServer:
    """`rclone serve` for a directory, with the user `app`."""

    def __init__(self, root, protocol="webdav", host="127.0.0.1"):
        self.root = root
        self.protocol = protocol
        self.host = host
        self.port = 0
        self.cache = root.with_suffix(".cache")
        self.log = root.with_suffix(".log")
        root.mkdir(exist_ok=True)

    @property
    def url(self):
        return f"{self.protocol}://app@{self.host}:{self.port}"

    @property
    def known_hosts(self):
        return "".join(f"[{self.host}]:{self.port} {path.read_text()}" for path in self.cache.rglob("*.pub"))

    def requests(self):
        """Return the verbs of the WebDAV requests so far."""
        return re.findall(r": ([A-Z]+) from ", self.log.read_text(errors="replace"))

    def start(self, password=PASSWORD):
        flags = [f"--addr={self.host}:{self.port}", f"--cache-dir={self.cache}", "--dir-cache-time=0s", "--user=app"]
        with self.log.open("w") as file:
            self.process = subprocess.Popen(
                ["rclone", "serve", self.protocol, self.root, "--config=/dev/null", "--verbose", *flags],
                stderr=file,
                env={"PATH": "/usr/local/bin:/usr/bin", "RCLONE_PASS": password},
            )
        self.port = int(wait_until(lambda: re.search(rf"{self.host}:(\d+)", self.log.read_text()))[1])

    def stop(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()


@contextmanager
def cleaned_up(directory):
    """Remove the mounts' processes and mounts that a test leaves in a directory."""
    try:
        yield
    finally:
        for state in directory.glob("*/rclone/*"):
            Daemon(state).stop()
        for point in mounts.mounts_at_or_below(str(directory)):
            subprocess.run(["umount", "--lazy", "--no-canonicalize", point.path], check=False)


def mounted_share(path, size_bytes=64 << 20):
    path.mkdir()
    mounts.mount_tmpfs(str(path), size_bytes=size_bytes)
    return path


def parameters_of(url, owner="ours"):
    return {"url": str(url), "share": "id", "owner": owner}


async def check(driver, parameters, step, directory, namespace="kube-system"):
    """Perform a step of `windlass storage add`."""

    async def fetch(*_):
        return {"data": {key: b64encode(value.encode()) for key, value in class_secret().items()}}

    source = {"volumeAttributes": {**parameters, "check": step}, "nodePublishSecretRef": {"name": "secret"}}
    request = PublishRequest(build_pod("check", namespace=namespace), {"csi": source}, str(directory / "check"))
    await driver.node_publish_volume(request, VolumeAccess(fetch, None))
    await driver.node_unpublish_volume(request.target)


class Node:
    """A driver with one staging path and one pod."""

    def __init__(self, directory):
        directory.mkdir(exist_ok=True)
        self.directory = directory
        self.driver = RemoteDriver(directory, directory.name)
        self.staging = str(directory / "staging")
        self.target = directory / "pod"

    async def add(self, url):
        """Mark a share, and return a new volume on it."""
        await check(self.driver, parameters_of(url), "mark", self.directory)
        return await self.create(url)

    async def create(self, url, name="pvc-1", owner="ours", **fields):
        request = CreateVolumeRequest(name, 4096, parameters=parameters_of(url, owner), **fields)
        return persistent_volume_of(name, await self.driver.create_volume(request))

    async def mount(self, volume, **fields):
        await self.driver.node_stage_volume(volume, self.staging)
        pod = build_pod("web")
        request = PublishRequest(pod, {}, str(self.target), persistent_volume=volume, staging=self.staging, **fields)
        return Path((await self.driver.node_publish_volume(request, None)).path)

    async def unmount(self, volume):
        await self.driver.node_unpublish_volume(str(self.target))
        await self.driver.node_unstage_volume(volume, self.staging)

    async def condition(self, volume):
        return await self.driver.node_get_volume_condition(volume, self.staging)
