"""The docker runtime against the suite of all runtimes, on a daemon of its own."""

import gzip
import json
import subprocess
import sys
import uuid
from dataclasses import replace
from pathlib import Path

import pytest

from tests.support.cdi import CdiOnRuntime
from tests.support.compose_runtimes import ComposeFeatures, UnsetsVariables
from tests.support.disk_use import MeasuresDiskUse
from tests.support.early_attach import AttachesBeforeStart
from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.slow_readers import SlowReaders
from tests.support.suites import without
from windlass.plugin.hostfs import mounts
from windlass.plugin.interfaces.runtime import ContainerState, Mount
from windlass.plugin.interfaces.runtime_features import KeptLayer
from windlass.testing.conformance.runtime import RuntimeConformance
from windlass.testing.dockerd import PrivateDockerd
from windlass_runtime import pause
from windlass_runtime.docker import scratch
from windlass_runtime.docker.driver import build
from windlass_runtime.linux import cgroups

pytestmark = [pytest.mark.docker, pytest.mark.busybox]


@pytest.fixture(scope="module")
def dockerd():
    """A daemon with defaults that must not reach pods."""
    with PrivateDockerd.temporary(options=["--init", "--log-driver=none"]) as daemon:
        daemon.import_busybox()
        yield daemon


def shim_of(dockerd, container_id):
    pid = dockerd.docker("inspect", "--format={{.State.Pid}}", container_id).strip()
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1]


@without("test_root_of_a_user_namespace", "test_another_user_of_a_user_namespace")
class TestDocker(
    AttachesBeforeStart,
    ComposeFeatures,
    UnsetsVariables,
    MeasuresDiskUse,
    SlowReaders,
    CdiOnRuntime,
    RuntimeConformance,
):
    follows_runc = True

    @pytest.fixture
    async def driver(self, dockerd, tmp_path_factory):
        state_dir = tmp_path_factory.mktemp("state")
        driver = build({"endpoint": dockerd.endpoint, "node_name": "node-1", "state_dir": str(state_dir)})
        await driver.start()
        yield driver
        await driver.close()

    async def test_a_renamed_or_restarted_container_gets_no_twin(self, driver, dockerd):
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        try:
            config = self.container("sleep 600")
            first = await self.run(driver, sandbox_id, config)
            dockerd.docker("rename", first, "familiar")
            assert await driver.create_container(sandbox_id, config) == first
            await driver.stop_container(first, 0)
            second = await driver.create_container(sandbox_id, replace(config, attempt=1))
            dockerd.docker("start", first)
            await driver.start_container(second)
            assert (await driver.container_status(first)).state is ContainerState.EXITED
        finally:
            await driver.remove_pod_sandbox(sandbox_id)

    async def test_a_pod_has_one_shim_since_docker_24(self, driver, dockerd):
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            first = await self.run(driver, sandbox_id, self.container("sleep 600"))
            await driver.stop_container(first, 0)
            second = await self.run(driver, sandbox_id, replace(self.container("sleep 600"), attempt=1))
            shims = {shim_of(dockerd, sandbox_id), shim_of(dockerd, second)}
        major = int((await driver.status()).version.partition(".")[0])
        assert len(shims) == (1 if major >= 24 else 2)

    async def test_a_container_outlives_its_sandbox(self, driver):
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container("sleep 600"))
            await driver.stop_container(sandbox_id, 0)
            assert (await driver.exec_sync(container_id, ["echo", "here"], timeout_seconds=60)).output == b"here\n"

    @pytest.mark.parametrize("tty", [False, True])
    async def test_the_log_file_has_what_the_daemon_sends(self, driver, tty):
        script = "printf 'a<b>\\r\\n\\377\\000\\n\\n'; printf '%040000d\\n' 0 >&2; seq 300; printf last"
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container(script, tty=tty))
            await self.wait_state(driver, container_id, ContainerState.EXITED)
            read = [line async for line in driver.container_logs(container_id, follow=False)]
            sent = [line async for line in driver.container_logs(container_id, follow=False, since=1.0)]
        assert len(read) == 305
        assert read == sent

    async def test_the_sandboxs_process_has_no_capabilities(self, driver):
        text = await self.printed(driver, "busybox grep ^Cap /proc/1/status", sandbox={"share_process_namespace": True})
        assert {int(line.split()[1], 16) for line in text.splitlines()} == {0}

    async def test_a_containers_root_cannot_trace_the_sandboxs_process(self, driver):
        script = "busybox readlink /proc/1/exe || echo refused; busybox grep ^[UG]id /proc/1/status"
        text = await self.printed(driver, script, sandbox={"share_process_namespace": True})
        assert text.split() == ["refused", "Uid:", *["65535"] * 4, "Gid:", *["65535"] * 4]

    async def test_the_sandboxs_shared_memory_is_open_to_every_user(self, driver):
        text = await self.printed(driver, "echo x > /dev/shm/x && busybox stat -c %a /dev/shm")
        assert text.strip() == "1777"

    @pytest.mark.parametrize("tty", [False, True])
    async def test_a_long_line_comes_back_whole(self, driver, tty):
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        try:
            script = "echo first; printf '%040000d\\n' 0; printf '%040000d\\n' 1"
            container_id = await self.run(driver, sandbox_id, self.container(script, tty=tty))
            await self.wait_state(driver, container_id, ContainerState.EXITED)
            expected = [b"first", b"0" * 40_000, b"0" * 39_999 + b"1"]
            for tail, count in ((-1, 3), (0, 0), (3, 1), (6, 2), (9, 3)):  # a long line is three entries
                lines = [line async for line in driver.container_logs(container_id, follow=tail == 6, tail=tail)]
                assert [line.content for line in lines] == [text + b"\n" for text in expected[3 - count :]]
        finally:
            await driver.remove_pod_sandbox(sandbox_id)

    async def test_a_submount_of_a_read_only_mount_stays_writable(self, driver, tmp_path):
        below = tmp_path / "below"
        below.mkdir()
        mounts.mount_tmpfs(str(below))
        try:
            script = "for file in /data/file /data/below/file; do busybox touch $file 2>/dev/null; echo $?; done"
            text = await self.printed(driver, script, mounts=[Mount(str(tmp_path), "/data", readonly=True)])
        finally:
            mounts.unmount(str(below))
        assert text.split() == ["1", "0"]

    async def test_the_daemon_receives_the_selinux_labels(self, driver, dockerd, tmp_path):
        driver._features = replace(driver._features, selinux=True)
        wanted = [Mount(str(tmp_path), f"/mnt-{mode}", selinux_relabel=mode) for mode in ("", "private", "shared")]
        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            config = self.container(mounts=wanted, selinux_options={"level": "s0:c1,c2"})
            [attrs] = json.loads(dockerd.docker("inspect", await self.run(driver, sandbox_id, config)))
        modes = {mount["Destination"]: mount["Mode"] for mount in attrs["Mounts"]}
        assert modes == {"/mnt-": "", "/mnt-private": "rw,Z", "/mnt-shared": "rw,z"}
        assert "label=level:s0:c1,c2" in attrs["HostConfig"]["SecurityOpt"]

    async def test_a_bound_docker_volume_is_in_use_and_outlasts_its_container(self, driver, dockerd, tmp_path):
        name = dockerd.docker("volume", "create").strip()  # anonymous, like those that are removed with a container
        directory = Path(dockerd.docker("volume", "inspect", "--format={{.Mountpoint}}", name).strip())
        other = tmp_path / name / "_data"
        other.mkdir(parents=True)
        for source, is_in_use in ((directory, True), (other, False)):
            (tmp_path / "target").mkdir(exist_ok=True)
            mounts.bind(str(source), str(tmp_path / "target"))
            try:
                async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
                    config = self.container("echo kept >/data/file", mounts=[Mount(str(tmp_path / "target"), "/data")])
                    container_id = await self.run(driver, sandbox_id, config)
                    await driver.keep_layer(KeptLayer("bound", container_id, {}))  # which must not take the volume
                    await self.wait_state(driver, container_id, ContainerState.EXITED)
                    assert (name not in dockerd.docker("volume", "ls", "--filter=dangling=true")) == is_in_use
            finally:
                mounts.unmount(str(tmp_path / "target"))
            assert (source / "file").read_text() == "kept\n"
        dockerd.docker("volume", "rm", name)

    async def test_dockers_own_features_stay_out_of_pods(self, driver, dockerd, tmp_path, monkeypatch):
        seed = dockerd.docker("create", "--health-cmd=true", "busybox:local").strip()
        dockerd.docker("commit", "--change=VOLUME /data", seed, "featured:1")
        dockerd.docker("rm", seed)
        (tmp_path / "config.json").write_text('{"proxies": {"default": {"httpProxy": "http://proxy.invalid"}}}')
        monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        try:
            config = replace(self.container('echo "$$ $HTTP_PROXY"'), image="featured:1")
            container_id = await self.run(driver, sandbox_id, config)
            assert await self.output_of(driver, container_id) == "1 \n"
            assert "Health" not in json.loads(dockerd.docker("inspect", container_id))[0]["State"]
            assert dockerd.docker("volume", "ls", "-q")
        finally:
            await driver.remove_pod_sandbox(sandbox_id)
        assert not dockerd.docker("volume", "ls", "-q")

    async def test_an_images_volume_lasts_as_long_as_the_kept_layer(self, driver, dockerd):
        seed = dockerd.docker(
            "run", "-d", "busybox:local", "sh", "-c", "busybox mkdir /db; echo image >/db/rows"
        ).strip()
        dockerd.docker("wait", seed)
        dockerd.docker("commit", "--change=VOLUME /db/", seed, "database:1")
        dockerd.docker("rm", seed)
        script = "busybox cat /db/rows; echo more >>/db/rows; busybox head -c 1000000 /dev/zero >/db/large"

        async def rows_in(sandbox_id, attempt):
            config = replace(self.container(script, attempt=attempt), image="database:1")
            container_id = await driver.create_container(sandbox_id, config)
            await driver.keep_layer(KeptLayer("db", container_id, {}))
            await driver.start_container(container_id)
            rows = (await self.output_of(driver, container_id)).split()
            assert sum(use.bytes for use in await driver.container_disk_use(container_id)) >= 1_000_000
            return rows

        async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            assert await rows_in(sandbox_id, 0) == ["image"]
            assert await rows_in(sandbox_id, 1) == ["image", "more"]
        assert not dockerd.docker("volume", "ls", "-q")
        assert await driver.kept_layer_bytes("db") >= 1_000_000
        async with self._running_sandbox(driver, self.sandbox(attempt=1)) as sandbox_id:
            assert await rows_in(sandbox_id, 2) == ["image", "more", "more"]
            await driver.remove_kept_layer("db")
            assert await rows_in(sandbox_id, 3) == ["image"]
            await driver.remove_kept_layer("db")

    async def test_the_policy_decides_about_the_images_groups(self, driver, dockerd, tmp_path):
        (tmp_path / "group").write_text("extra:x:50:nobody\nnobody:x:65534:nobody\n")
        seed = dockerd.docker("create", "busybox:local").strip()
        dockerd.docker("cp", str(tmp_path / "group"), f"{seed}:/etc/group")
        dockerd.docker("commit", seed, "groups:1")
        dockerd.docker("rm", seed)
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        try:
            for attempt, (user, strict, expected) in enumerate(
                [("65534:9", False, "9 7 50"), ("nobody", True, "65534 7")]
            ):
                config = self.container("id -G", user=user, supplemental_groups=(7,), strict_groups=strict)
                container_id = await self.run(driver, sandbox_id, replace(config, image="groups:1", attempt=attempt))
                assert await self.output_of(driver, container_id) == f"{expected}\n"
        finally:
            await driver.remove_pod_sandbox(sandbox_id)

    async def test_no_parent_cgroup_is_left_in_any_hierarchy(self, driver):
        top = f"windlass-test-{uuid.uuid4().hex}"
        sandbox_id = await driver.run_pod_sandbox(replace(self.sandbox(), cgroup_parent=f"/{top}/kubepods/pod1"))
        await driver.remove_pod_sandbox(sandbox_id)
        assert [one for one in cgroups.hierarchies() if (one / top).exists()] == []

    async def test_a_start_removes_only_this_nodes_scratch_containers(self, driver, dockerd):
        for node in ("node-1", "node-2"):
            dockerd.docker("create", f"--name={node}", f"--label={scratch.LABEL}={node}", "busybox:local")
        await driver.start()
        assert dockerd.docker("ps", "-a", f"--filter=label={scratch.LABEL}", "--format={{.Names}}") == "node-2\n"
        dockerd.docker("rm", "node-2")

    async def test_the_sandbox_image_is_rebuilt_after_its_removal(self, driver, dockerd):
        dockerd.docker("rmi", pause.IMAGE)
        sandbox_id = await driver.run_pod_sandbox(self.sandbox())
        assert (await driver.pod_sandbox_status(sandbox_id)).ready
        await driver.remove_pod_sandbox(sandbox_id)


async def test_only_images_that_windlass_added_may_be_collected(dockerd, tmp_path):
    def archive(name):
        image = Saved([layer(entry(name, b"x"))], names=[f"{name}:1"])
        (tmp_path / name).write_bytes(gzip.compress(docker_archive(image)))
        return str(tmp_path / name)

    config = {"endpoint": dockerd.endpoint, "state_dir": str(tmp_path / "state")}
    dockerd.docker("load", "-i", archive("existed"))
    driver = build(config)
    for name in ("existed", "ours", "tagged", "returned"):
        await driver.import_images(archive(name))
    dockerd.docker("tag", "tagged:1", "mine:1")
    await driver.import_images(archive("tagged"))
    await driver.remove_image("returned:1")
    dockerd.docker("load", "-i", archive("returned"))
    await driver.close()
    restarted = build(config)
    assert [image.repo_tags for image in await restarted.list_images() if not image.pinned] == [("ours:1",)]
    await restarted.close()


CHECK_HOST = """
import asyncio, sys
from windlass_runtime.docker.driver import build

async def main():
    driver = build({"endpoint": sys.argv[1], "state_dir": sys.argv[2]})
    await driver.start()
    print(await driver.check_host())
    await driver.close()

asyncio.run(main())
"""


@pytest.mark.parametrize(("propagation", "works"), [("private", False), ("unchanged", True)])
def test_another_mount_namespace_works_only_if_mounts_propagate(dockerd, tmp_path, propagation, works):
    subprocess.run(["mount", "--make-shared", "--bind", tmp_path, tmp_path], check=True)
    try:
        command = ["unshare", "--mount", f"--propagation={propagation}", sys.executable, "-c", CHECK_HOST]
        problem = subprocess.check_output([*command, dockerd.endpoint, tmp_path], text=True).strip()
    finally:
        subprocess.run(["umount", tmp_path], check=True)
    assert problem == "" if works else "mount namespace" in problem
    assert not [*tmp_path.iterdir()]
    assert not dockerd.docker("ps", "-aq")
