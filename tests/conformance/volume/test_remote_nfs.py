"""The remote driver against the kernel's NFS server. `make test-vm` runs these."""

import errno
import shutil
import subprocess

import pytest

from tests.conformance.volume.test_remote import Remote
from tests.support.nfs import nfs_server
from tests.support.remote_storage import Node, cleaned_up
from tests.support.waiting import eventually
from windlass import VolumeDriverError

pytestmark = [pytest.mark.root, pytest.mark.nfs]
USER = 1234
GROUP = 4321


@pytest.fixture
def server(tmp_path):
    with nfs_server(tmp_path / "server") as server, cleaned_up(tmp_path):
        yield server


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path / "node")


class TestNfs(Remote):
    @pytest.fixture
    def url(self, server):
        return server.url


def as_user(directory, script):
    return subprocess.check_output(["sh", "-ec", script], cwd=directory, user=USER, group=USER, extra_groups=[GROUP])


async def test_private_files_are_shared_measured_cloned_and_deleted_under_root_squash(server, node):
    server.export("root_squash")
    volume = await node.add(server.url)
    path = await node.mount(volume)
    as_user(path, "umask 077; mkdir private; echo rows >private/file")
    with pytest.raises(PermissionError):
        (path / "private/file").read_text()
    assert (await node.driver.node_get_volume_stats(str(path))).used_inodes == 3
    await node.unmount(volume)

    clone = await node.create(server.url, "pvc-2", source=volume)
    path = await node.mount(clone, fs_group=GROUP)
    assert as_user(path, "cat private/file; stat -c '%g %a' private/file") == f"rows\n{GROUP} 660\n".encode()
    await node.unmount(clone)
    for created in (volume, clone):
        await node.driver.delete_volume(created)
    assert list(server.directory.glob("*/*")) == []


async def test_an_export_that_a_squashed_root_cannot_write_is_rejected(server, node):
    server.export("root_squash")
    server.directory.chmod(0o755)
    with pytest.raises(VolumeDriverError, match="no_root_squash"):
        await node.add(server.url)


@pytest.mark.parametrize("replaced", ["", "ours/pvc-1"])
async def test_a_stale_handle_is_reported_and_mounted_again(server, node, tmp_path, replaced):
    """The server's administrator restores the export, or one volume, from a copy."""
    volume = await node.add(server.url)
    path = await node.mount(volume)
    (path / "file").write_text("rows")
    shutil.copytree(server.directory / replaced, tmp_path / "copy")
    shutil.rmtree(server.directory / replaced)
    (tmp_path / "copy").rename(server.directory / replaced)
    with pytest.raises(OSError, match=f"Errno ({errno.ESTALE}|{errno.ENOENT})"):
        (path / "new").touch()

    assert "stale" in await node.condition(volume)
    (path / "new").write_text((path / "file").read_text())
    assert (server.directory / "ours/pvc-1/data/new").read_text() == "rows"
    await node.unmount(volume)


async def test_a_write_waits_for_a_stopped_server(server, node):
    volume = await node.add(server.url)
    path = await node.mount(volume)
    server.stop()
    with subprocess.Popen(["sh", "-c", f"echo rows >{path}/file"]) as writer:
        try:
            assert await node.condition(volume) == f"{server.url}: the server does not respond"
            with pytest.raises(VolumeDriverError, match=server.url):
                await node.create(server.url, "pvc-2")
            assert writer.poll() is None
        finally:
            server.start()
    assert (server.directory / "ours/pvc-1/data/file").read_text() == "rows\n"

    async def is_healthy():
        return not await node.condition(volume)

    await eventually(is_healthy)
    await node.unmount(volume)
