"""A container of the process runtime costs the same, however many others there are. Needs root."""

import subprocess

import pytest

from windlass.plugin.hostfs import mounts
from windlass_runtime.process import records

pytestmark = [pytest.mark.root, pytest.mark.busybox]


@pytest.fixture
def shared_directory(tmp_path):
    """Make the state directory a shared mount, as everything is under systemd."""
    mounts.bind(str(tmp_path), str(tmp_path))
    subprocess.run(["mount", "--make-shared", tmp_path], check=True)
    yield
    subprocess.run(["umount", "--lazy", tmp_path], check=True)


async def test_a_container_is_built_in_the_template_and_adds_no_mount_to_the_host(shared_directory, box):
    await box.pod()
    before = mounts.mounts_at_or_below(str(box.root))
    container = await box.start()
    seen = await box.exec(container, "cat /proc/self/mountinfo; ls -l /proc/1/fd /proc/self/fd/")
    assert b"upperdir=/container/" in seen.output
    assert b"mnt:[" not in seen.output
    assert mounts.mounts_at_or_below(str(box.root)) == before


async def test_running_containers_are_listed_and_measured_without_parsing_their_records(box, monkeypatch):
    container = await box.start()
    listed = await box.driver.list_containers()
    with monkeypatch.context() as patch:
        patch.delattr(records, "read_json")
        assert await box.driver.list_containers(box.sandbox) == listed
        assert [sandbox.ready for sandbox in await box.driver.list_pod_sandboxes()] == [True]
        assert [stats.container_id for stats in await box.driver.container_stats()] == [container]
    await box.driver.stop_container(container, 0)
    assert (await box.driver.container_status(container)).exit_code == 137
