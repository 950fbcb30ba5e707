"""Volumes on a real server behind rclone, while the server, the password and the node fail."""

import signal
import subprocess
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.support.remote_storage import PASSWORD, Node, RcloneServer, mounted_share
from tests.support.waiting import wait_until
from windlass import VolumeDriverError
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.volume_secrets import using_secret
from windlass_backups.node.disks import Disk
from windlass_hostlib.copying.mirror import consistent_mirror
from windlass_storage.remote import calls, programs
from windlass_storage.remote.rclone import daemon
from windlass_storage.remote.rclone import mounts as rclone_mounts

pytestmark = [pytest.mark.root, pytest.mark.rclone]
FILE = "ours/pvc-1/data/file"


@pytest.fixture
def server(tmp_path):
    with RcloneServer(tmp_path / "served") as started, using_secret({"pass": PASSWORD}):
        yield started


def process_of(node):
    (path,) = node.directory.glob("rclone/*/pid")
    return path.read_text().strip()


def write_while_down(node, server):
    file = (node.target / "file").open("w")
    server.stop()
    file.write("cached")
    with pytest.raises(OSError, match="Input/output"):
        file.close()


async def test_volume_is_released_only_after_its_uploads(node, server, monkeypatch):
    volume = await node.add(server.url)
    await node.mount(volume)
    write_while_down(node, server)
    with monkeypatch.context() as patch:
        patch.setattr(rclone_mounts, "UPLOAD_SECONDS", 0)
        with pytest.raises(VolumeDriverError, match=r"1 file\(s\) wait for upload"):
            await node.unmount(volume)

    mounts.unmount_all(node.staging)  # as `windlass down` does, which has no Secret either
    server.start()
    with using_secret({}):
        await Node(node.directory).unmount(volume)
    assert (server.root / FILE).read_text() == "cached"
    assert [path.name for path in node.directory.rglob("*")] == ["rclone"]


@pytest.mark.parametrize("is_fenced", [True, False])
async def test_returning_node_does_not_overwrite_newer_data(node, server, tmp_path, is_fenced):
    volume = await node.add(server.url)
    await node.mount(volume)
    assert await node.driver.degradations() == []
    write_while_down(node, server)
    if is_fenced:
        await node.driver.node_fence_volume(volume, node.staging)
        server.start()
    else:
        daemon.Daemon(next(node.directory.glob("rclone/*"))).stop()
        server.start()
        await Node(tmp_path / "node2").mount(volume)
    (server.root / FILE).write_text("newer")
    await node.unmount(volume)
    assert (server.root / FILE).read_text() == "newer"
    assert [path.read_text() for path in node.directory.glob("unsent/pvc-1/*/file")] == ["cached"]
    assert [one.reason for one in await node.driver.degradations()] == ["UnsentWrites"]


async def test_changed_password_reaches_a_running_container(node, server, tmp_path):
    volume = await node.add(server.url)
    (await node.mount(volume) / "part").mkdir()
    (server.root / FILE).with_name("part").joinpath("old").write_text("old")
    inside = tmp_path / "inside"
    inside.mkdir()
    script = f"mount -o bind,ro {node.target}/part {inside}; echo; read _; cat {inside}/old; touch {inside}/new 2>&1"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(["unshare", "--mount", "sh", "-c", script], **pipes) as container:
        container.stdout.readline()
        write_while_down(node, server)
        server.start("second-word")
        assert "rejects the credentials" in await node.condition(volume)
        with using_secret({"pass": "second-word"}):
            await node.mount(volume)
            output, _ = container.communicate("\n")
            for part in ("cmdline", "environ"):
                assert "second-word" not in Path("/proc", process_of(node), part).read_text()
            await node.unmount(volume)
    assert output.startswith("old")
    assert "Read-only file system" in output
    assert (server.root / FILE).read_text() == "cached"


async def test_new_agent_adopts_rclone_and_replaces_it_after_a_crash(node, server):
    volume = await node.add(server.url)
    (server.root / FILE).write_text("kept")
    await node.mount(volume)
    first = process_of(node)
    node = Node(node.directory)
    await node.mount(volume)
    assert process_of(node) == first
    daemon.Daemon(next(node.directory.glob("rclone/*"))).stop()
    while await node.condition(volume):
        pass
    assert (node.target / "file").read_text() == "kept"


@pytest.mark.parametrize("is_container", [False, True])
async def test_pod_is_reported_only_while_its_container_keeps_a_dead_mount(
    node, server, tmp_path, monkeypatch, is_container
):
    """A mount inside a dead one prevents its replacement."""
    monkeypatch.setattr("windlass_storage.remote.driver.CONDITION_SECONDS", 100)
    volume = await node.add(server.url)
    (await node.mount(volume) / "part").mkdir()
    inside = tmp_path / "inside" if is_container else node.target
    inside.mkdir(exist_ok=True)
    script = f"mount --bind {node.target} {inside}; mount -t tmpfs none {inside}/part; echo; read _"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["unshare", "--mount", "sh", "-ec", script], **pipes) as process:
        process.stdout.readline()
        daemon.Daemon(next(node.directory.glob("rclone/*"))).stop()
        assert ("recreate the pod web" in await node.condition(volume)) == is_container
    assert await node.condition(volume) == ""


async def test_hung_server_is_named_and_blocks_only_its_own_volumes(node, server, tmp_path, monkeypatch):
    volume = await node.add(server.url)
    await node.mount(volume)
    server.process.send_signal(signal.SIGSTOP)
    with subprocess.Popen(["mkdir", node.target / "waited"]) as pod:
        try:
            with monkeypatch.context() as patch:
                patch.setattr(calls, "PROBE_SECONDS", 0.1)
                patch.setattr(calls, "SLOW_SECONDS", 0.1)
                with pytest.raises(VolumeDriverError, match="does not respond"):
                    await node.create(server.url, "pvc-2")
                assert await node.condition(volume) == f"{server.url}: the server does not respond"
            await node.add(mounted_share(tmp_path / "other"))
        finally:
            server.process.send_signal(signal.SIGCONT)
    assert pod.returncode == 0
    wait_until((server.root / "ours/pvc-2/data").exists)


async def test_cleanup_frees_the_processes_that_wait_for_a_hung_server(node, server, monkeypatch):
    volume = await node.add(server.url)
    await node.mount(volume)
    await node.driver.node_interrupt_volume(volume, node.staging)
    assert mounts.mounted_kind(node.staging)
    server.process.send_signal(signal.SIGSTOP)
    monkeypatch.setattr(calls, "PROBE_SECONDS", 0.5)
    with subprocess.Popen(["ls", node.target]) as pod:
        await node.driver.node_interrupt_volume(volume, node.staging)
    assert pod.returncode
    await node.unmount(volume)
    assert not mounts.mounts_at_or_below(str(node.directory))


async def test_forced_unmounts_fail_waiting_requests_and_keep_other_mounts(node, server):
    """It is meant for NFS, but FUSE reacts to them too."""
    await node.mount(await node.add(server.url))
    server.process.send_signal(signal.SIGSTOP)
    with subprocess.Popen(["ls", node.target]) as pod:
        programs.in_worker("keep_aborting", staging=node.staging, cleanup_pid=pod.pid)
    assert pod.returncode
    assert mounts.mounted_kind(str(node.target))


async def test_open_file_is_reported_and_backed_up(node, server, tmp_path, monkeypatch):
    volume = await node.add(server.url)
    (server.root / FILE).write_text("uploaded")
    (await node.mount(volume) / "part").mkdir()
    monkeypatch.setattr(rclone_mounts, "OVERDUE_SECONDS", 0)
    monkeypatch.setattr("windlass_storage.remote.driver.CONDITION_SECONDS", 60)
    mirror = tmp_path / "mirror"
    with (node.target / "part/log").open("wb", buffering=0) as log:
        log.write(b"cached")
        async with consistent_mirror(str(node.target), mirror, nullcontext, 1 << 20):
            assert (mirror / "file").read_text() == "uploaded"
            assert (mirror / "part/log").read_text() == "cached"
        log.write(b" again")  # a child process may have closed its copy of the descriptor, which uploads the file
        assert "such as 'log'" in await node.condition(volume)
    disk = await Disk.of(AsyncMock(eviction_thresholds=AsyncMock(return_value=(0, 0))), node.target)
    _, spare_inodes = await disk.spare()
    assert spare_inodes is None


async def test_sftp_checks_the_key_of_the_server(node, tmp_path):
    with RcloneServer(tmp_path / "served", "sftp") as server:
        with using_secret({"pass": PASSWORD, "known_hosts_file": server.known_hosts}):
            volume = await node.add(f"{server.url}/prefix")
            (await node.mount(volume) / "file").touch()
            await node.unmount(volume)
            assert (server.root / "prefix" / FILE).exists()
            for _ in range(2):
                await node.driver.delete_volume(volume)
        assert not list((server.root / "prefix/ours").iterdir())
        with using_secret({"pass": PASSWORD, "known_hosts_file": "\n"}), pytest.raises(VolumeDriverError, match="key"):
            await node.create(server.url)


def test_rclone_leaves_the_cgroup_of_a_systemd_unit(tmp_path, monkeypatch):
    (tmp_path / "own").write_text("0::/system.slice/windlass.service\n")
    (tmp_path / "cgroup.procs").touch()
    monkeypatch.setattr(daemon, "OWN_CGROUPS", tmp_path / "own")
    monkeypatch.setattr(daemon, "SYSTEMD_HIERARCHIES", [tmp_path])
    daemon.leave_unit(123)
    assert (tmp_path / "windlass-mounts/cgroup.procs").read_text() == "123"
