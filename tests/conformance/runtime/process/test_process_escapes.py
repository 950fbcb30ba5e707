"""Pods without privileges whose image or spec is hostile: the node stays out of their reach. Needs root."""

import json
import os
from pathlib import Path

import pytest

from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import Mount

pytestmark = [pytest.mark.root, pytest.mark.busybox]


async def test_a_forged_proc_keeps_no_capability_from_being_dropped(box, tmp_path):
    """The volume says that SETPCAP is not held, without which none can be dropped."""
    (tmp_path / "forged/self").mkdir(parents=True)
    (tmp_path / "forged/self/status").write_text("CapPrm:\t00000000002000c0\n")
    forged = Mount(str(tmp_path / "forged"), "/proc")
    script = "busybox mount -t tmpfs none /tmp 2>/dev/null && echo mounted || echo refused"
    assert await box.run(script, mounts=[forged], seccomp_profile="unconfined") == "refused"


@pytest.mark.parametrize(("user", "place"), [("0", ""), ("1000", "made")])
async def test_the_working_directory_is_not_the_nodes_by_way_of_the_sandbox(box, tmp_path, user, place):
    """Process 1 of a pod that shares its processes is closed to its containers, though it has no capabilities."""
    await box.pod(share_process_namespace=True)
    with pytest.raises(RuntimeDriverError, match="cannot create the working directory /proc/1/root"):
        await box.start(working_dir=f"/proc/1/root{tmp_path}/{place}", user=user)
    assert not (tmp_path / "made").exists()


async def test_nor_is_that_of_a_later_command(box, tmp_path):
    (tmp_path / "secret").write_text("of the node")
    await box.pod(share_process_namespace=True)
    container = await box.start(working_dir="/w")
    assert (await box.exec(container, f"busybox rmdir /w && busybox ln -s /proc/1/root{tmp_path} /w")).exit_code == 0
    with pytest.raises(RuntimeDriverError, match="working directory /w: permission denied"):
        await box.exec(container, "cat secret")


@pytest.mark.parametrize("name", ["proc", "sys", "dev"])
async def test_an_image_cannot_redirect_kernel_mounts(box, tmp_path, name):
    """With a volume over the link in between, nothing under /real would be masked or read-only."""
    image = box.root / "images/busybox%3Alocal/rootfs"
    for folder in (image / "real", image / "v", image / name, tmp_path / "empty"):
        folder.mkdir(exist_ok=True)
    (image / "v/link").symlink_to("../real")
    (image / name).rmdir()
    (image / name).symlink_to("v/link")
    with pytest.raises(RuntimeDriverError, match=f"/{name} in the image must not be a symbolic link"):
        await box.start(mounts=[Mount(str(tmp_path / "empty"), "/v")])


async def test_a_container_that_wrote_a_very_deep_tree_is_measured_and_removed(box):
    container = await box.start()
    assert (await box.exec(container, f"busybox mkdir -p {'/d' * 1200}")).exit_code == 0
    assert len(await box.driver.container_stats()) == 1
    await box.driver.remove_container(container)
    assert list((box.root / "containers").iterdir()) == []


async def test_a_forged_dev_null_opens_no_kernel_setting(box, tmp_path):
    """What masks files of /proc would be the setting itself, and writable."""
    (tmp_path / "forged").mkdir()
    (tmp_path / "forged/null").symlink_to("/proc/sys/kernel/ostype")
    masked = await box.run(
        "cat /proc/keys /proc/timer_list 2>&-; echo end", mounts=[Mount(str(tmp_path / "forged"), "/dev")]
    )
    assert masked == "end"


async def test_the_nodes_interpreter_cannot_be_changed_through_proc(box):
    """A command /proc/self/exe is the shim's program: the node's own file, not the image's."""
    container = await box.start(stdin=True)  # this shim remains an interpreter
    shim = json.loads((box.root / "containers" / container / "run.json").read_text())["shim"]
    assert os.statvfs(f"/proc/{shim}/exe").f_flag & os.ST_RDONLY
    for name in ("ns/mnt", "root", "cwd"):
        assert Path(f"/proc/{shim}/{name}").samefile(f"/proc/self/{name}")


@pytest.mark.parametrize("shared", [False, True])
async def test_the_sandboxs_process_has_no_capabilities(box, shared):
    sandbox = await box.driver.pod_sandbox_status(await box.pod(share_process_namespace=shared))
    await box.run("true")  # the exec of the pause program is over by then
    lines = (Path(sandbox.netns_path).parents[1] / "status").read_text().splitlines()
    assert {int(line.split()[1], 16) for line in lines if line.startswith("Cap")} == {0}


async def test_who_may_trace_the_sandbox_finds_nothing_of_the_node(box):
    await box.pod(share_process_namespace=True)
    script = "ls /proc/1/root/; ls /proc/1/cwd/../..; busybox chmod 777 /proc/1/exe 2>/dev/null || echo refused"
    assert (await box.run(script, add_capabilities=["SYS_PTRACE"])).split() == ["pause", "pause", "refused"]
