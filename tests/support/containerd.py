"""A containerd with the configuration that `windlass up` gives it. The first on the PATH is used."""

import socket
import subprocess
import tempfile
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path

from tests.support.saved_images import Saved, docker_archive
from tests.support.waiting import wait_until
from windlass.files import write_atomically
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.files import read_or_empty
from windlass.testing.dockerd import busybox_layer
from windlass_oci.registries.settings import RegistrySettings
from windlass_runtime.cri import containerd
from windlass_runtime.cri.driver import build

OLD_OCI_VERSION = """#!/bin/sh
for word; do
    [ "$previous" != --bundle ] || sed -i 's/"ociVersion":"[^"]*"/"ociVersion":"1.0.2"/' "$word/config.json"
    previous=$word
done
"""
"""Before 1.14.3, crun rejects the version that a newer containerd writes. Ubuntu 24.04 has such a pair."""
WITHOUT_CGROUP_V2 = """exec unshare --mount --propagation=slave sh -c 'umount /sys/fs/cgroup/unified && exec crun "$@"' sh "$@"
"""
"""crun rejects a machine where cgroups v1 and v2 both have controllers."""


def crun_handler(folder):
    """Return a program that runs crun."""
    is_hybrid = read_or_empty("/sys/fs/cgroup/unified/cgroup.controllers").strip()
    script = OLD_OCI_VERSION + (WITHOUT_CGROUP_V2 if is_hybrid else 'exec crun "$@"\n')
    write_atomically(folder / "crun", script, mode=0o700)
    return str(folder / "crun")


class Containerd:
    def __init__(self, root):
        self.root = root
        handlers = {"crun": crun_handler(root)}
        self._daemon = containerd.daemon(root / "data", root / "run", handlers, RegistrySettings())
        self.endpoint = self._daemon.endpoint
        self.socket = self.endpoint.removeprefix("unix://")
        for path, content in self._daemon.files.items():
            write_atomically(path, content, mode=0o700)

    def start(self):
        with (self.root / "log").open("ab") as log:
            self._process = subprocess.Popen(self._daemon.command, stdout=log, stderr=log, start_new_session=True)
        wait_until(lambda: self._process.poll() is not None or self._listens())
        assert self._process.poll() is None, (self.root / "log").read_text()

    def _listens(self):
        with socket.socket(socket.AF_UNIX) as probe:
            return probe.connect_ex(self.socket) == 0

    def kill(self):
        """Containers keep running."""
        self._process.kill()
        self._process.wait()

    def ctr(self, *arguments):
        return subprocess.check_output(["ctr", f"--address={self.socket}", "--namespace=k8s.io", *arguments], text=True)


@contextmanager
def running_containerd():
    with tempfile.TemporaryDirectory(prefix="wc-") as root:  # a socket's path must be short
        daemon = Containerd(Path(root))
        daemon.start()
        try:
            yield daemon
        finally:
            for task in daemon.ctr("tasks", "list", "--quiet").split():  # those of a failed test
                daemon.ctr("tasks", "delete", "--force", task)
            daemon.kill()
            mounts.unmount_all(root)


@asynccontextmanager
async def started_driver(daemon, *, is_own_daemon=True, **config):
    """Yield a driver whose runtime has the image busybox:local."""
    config = {"endpoint": daemon.endpoint, "node_name": "node-1", "state_dir": daemon.root / "agent", **config}
    driver = build(config, is_own_daemon=is_own_daemon)
    try:
        await driver.start()
        if await driver.image_status("busybox:local") is None:
            archive = daemon.root / "busybox.tar"
            archive.write_bytes(docker_archive(Saved([busybox_layer()], ["busybox:local"], {})))
            await driver.import_images(str(archive))
        yield driver
    finally:
        await driver.close()
