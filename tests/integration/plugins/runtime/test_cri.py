"""What the CRI driver adds to a real containerd, beyond the suite of all runtimes."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path

import pytest

from tests.support.containerd import running_containerd, started_driver
from tests.support.needs import not_applicable
from tests.support.registries import BASIC, MANIFEST, PASSWORD, USER, error, fake_registry
from tests.support.saved_images import Saved, docker_archive, entry, layer, oci_archive
from tests.support.waiting import eventually
from windlass import NetworkDriverError, PrerequisitesContext, RuntimeDriverError
from windlass.plugin.interfaces.prerequisites import Level
from windlass.plugin.interfaces.runtime import Mount, RegistryAuth
from windlass.testing.clock import FakeClock
from windlass.testing.conformance.runtime_subject import WAIT_SECONDS, RuntimeSubject
from windlass_oci.archive import ArchiveError
from windlass_runtime.cri import cni, logs, prerequisites
from windlass_runtime.cri.containerd import SANDBOX_IMAGE

pytestmark = [pytest.mark.containerd, pytest.mark.busybox]
pods = RuntimeSubject()


@pytest.fixture(scope="module")
def containerd():
    with running_containerd() as daemon:
        yield daemon


@pytest.fixture
def clock():
    return FakeClock()


@pytest.fixture
async def driver(containerd, clock):
    async with started_driver(containerd, clock=clock, log_max_bytes=4096) as driver:
        yield driver
        for sandbox in await driver.list_pod_sandboxes():
            await driver.remove_pod_sandbox(sandbox.id)


@pytest.fixture
async def container(driver):
    return await pods.run(driver, await driver.run_pod_sandbox(pods.sandbox()), pods.container())


async def shell(driver, container_id, script):
    done = await driver.exec_sync(container_id, ["sh", "-c", script], timeout_seconds=WAIT_SECONDS)
    return done.output.decode()


async def next_event(events, kind):
    async with asyncio.timeout(WAIT_SECONDS):
        return await anext(event async for event in events if event.type == kind)


async def test_a_new_driver_adopts_containers_after_a_crash_of_containerd(containerd, driver, container):
    before = await driver.container_status(container)
    await driver.close()
    containerd.kill()
    with pytest.raises(RuntimeDriverError) as caught:
        await driver.status()
    assert caught.value.reason == "RuntimeUnavailable"
    containerd.start()
    async with started_driver(containerd) as second, started_driver(containerd, node_name="node-2") as other:
        assert await second.list_containers() == [before]
        assert (await other.list_containers(), await other.list_pod_sandboxes()) == ([], [])
        stopped = asyncio.ensure_future(next_event(second.events(), "stopped"))
        later = await pods.run(second, before.sandbox_id, pods.container("busybox hostname", name="later"))
        assert (await stopped).container_id == later
        assert await pods.output_of(second, later) == "web\n"


async def test_logs_are_rotated_and_read_across_files(driver, clock, container):
    path = Path((await driver.container_status(container)).log_path)
    for turn in range(1, 5):
        await shell(driver, container, f"seq {turn}000 {turn}199 >/proc/1/fd/1")
        await eventually(lambda turn=turn: f"{turn}199\n" in path.read_text() and clock.sleepers())
        await clock.advance(logs.CHECK_SECONDS)
        await eventually(clock.sleepers)
        assert path.read_text() == ""
    assert sorted(one.name for one in path.parent.iterdir()) == ["main_0.log", "main_0.log.1", "main_0.log.2"]
    lines = [int(line.content) async for line in driver.container_logs(container, follow=False)]
    assert lines == [*range(3000, 3200), *range(4000, 4200)]
    await driver.remove_container(container)
    assert not [*path.parent.iterdir()]


async def test_a_disconnect_terminates_no_other_clients_command(driver, container):
    """Both commands start together, so the driver cannot tell which is whose until both clients are gone."""
    command = ["sh", "-c", "trap '' HUP; while read word; do echo $word; done; sleep 777"]
    leaving, staying = await asyncio.gather(*(driver.exec(container, command, stdin=True, tty=False) for _ in "ab"))
    await leaving.close()
    await staying.write(b"alive\n")
    assert await anext(staying.output()) == ("stdout", b"alive\n")
    await staying.close()
    assert "777" not in await shell(driver, container, "busybox ps")


async def test_a_command_that_cannot_start_is_an_error(driver, container):
    stream = await driver.exec(container, ["/missing"], stdin=False, tty=False)
    await pods.read_all(stream)
    with pytest.raises(RuntimeDriverError, match="/missing"):
        await stream.wait()
    await stream.close()


@pytest.mark.crun
async def test_a_handler_starts_after_its_sandbox_is_attached(containerd, driver):
    config, attached = replace(pods.sandbox(), runtime_handler="crun"), []

    async def attach(sandbox_id, netns_path):
        attached.append((sandbox_id, netns_path))
        assert not containerd.ctr("tasks", "list", "--quiet")
        return ["10.1.2.3", "fd00::3"]

    sandbox = await driver.pod_sandbox_status(await driver.run_attached_pod_sandbox(config, attach))
    assert attached == [(sandbox.id, sandbox.netns_path)]
    assert sandbox.ips == ("10.1.2.3", "fd00::3")
    container_id = await pods.run(driver, sandbox.id, pods.container())
    assert (containerd.root / "run/handlers/crun/k8s.io" / container_id / "status").exists()  # runc has state.json


async def test_a_failed_run_leaves_nothing(driver):
    async def attach(_sandbox_id, _netns_path):
        raise NetworkDriverError("no address is free")

    with pytest.raises(RuntimeDriverError, match="unknown") as caught:
        await driver.run_attached_pod_sandbox(replace(pods.sandbox(), runtime_handler="unknown"), attach)
    assert caught.value.reason == "CreatePodSandboxError"
    config = replace(pods.sandbox(), runtime_handler="runc", cgroup_parent="/windlass-test-cri/pod")
    with pytest.raises(NetworkDriverError):
        await driver.run_attached_pod_sandbox(config, attach)
    assert await driver.list_pod_sandboxes() == []
    assert not [*Path("/sys/fs/cgroup").glob("*/windlass-test-cri"), *Path("/sys/fs/cgroup").glob("windlass-test-cri")]
    assert not Path(f"{cni.FIFOS}{config.uid}.request").exists()


async def test_a_restriction_that_containerd_would_ignore_is_rejected(driver, tmp_path):
    if not (await driver.status()).version.lstrip("v").startswith("1."):
        not_applicable("containerd 2 enforces both")
    sandbox_id = await driver.run_pod_sandbox(pods.sandbox())
    mount = Mount(str(tmp_path), "/data", readonly=True, recursive_readonly=True)
    for config in (pods.container(strict_groups=True), pods.container(mounts=[mount])):
        with pytest.raises(RuntimeDriverError, match="does not support"):
            await driver.create_container(sandbox_id, config)


async def test_the_sandbox_image_is_rebuilt_after_its_removal(driver):
    await driver.remove_image(SANDBOX_IMAGE)
    assert (await driver.pod_sandbox_status(await driver.run_pod_sandbox(pods.sandbox()))).ready


async def test_only_images_that_windlass_added_may_be_collected(containerd, tmp_path):
    def archive(name, write=docker_archive):
        (tmp_path / name).write_bytes(write(Saved([layer(entry(name, b"x"))], names=[f"{name}:1"])))
        return str(tmp_path / name)

    containerd.ctr("images", "import", archive("existed"))
    async with started_driver(containerd, state_dir=tmp_path / "state") as driver:
        await eventually(lambda: driver.image_status("existed:1"))
        assert await driver.import_images(archive("ours", oci_archive)) == ["ours:1"]
        for name in ("existed", "tagged"):
            await driver.import_images(archive(name))
    containerd.ctr("images", "tag", "docker.io/library/tagged:1", "docker.io/library/mine:1")
    async with started_driver(containerd, state_dir=tmp_path / "state") as driver:
        await eventually(lambda: driver.image_status("mine:1"))
        collectable = {tag for image in await driver.list_images() if not image.pinned for tag in image.repo_tags}
        assert collectable - {"docker.io/library/busybox:local"} == {"docker.io/library/ours:1"}


async def test_archives_without_a_name_and_broken_ones(driver, tmp_path):
    path = tmp_path / "image.tar"
    path.write_bytes(docker_archive(Saved([layer(entry("nameless", b"x"))], names=[])))
    (image_id,) = await driver.import_images(str(path))
    assert (await driver.image_status(image_id)).id == image_id
    before = await driver.list_images()
    for content in (b"text", docker_archive(Saved([layer(entry("broken", b"x"))], wrong_digest=True))):
        path.write_bytes(content)
        with pytest.raises(ArchiveError):
            await driver.import_images(str(path))
    assert {one.id for one in await driver.list_images()} == {one.id for one in before}


@pytest.mark.parametrize("auth", [RegistryAuth(USER, PASSWORD), None], ids=["pod's login", "node's login"])
async def test_a_login_goes_to_the_registry_and_not_to_its_mirror(containerd, tmp_path, monkeypatch, auth):
    def require_login(request):
        if request.headers.get("Authorization") != BASIC:
            return error(401, WWW_Authenticate='Basic realm="test"')
        response = registry.serve(request)
        response.content_type = MANIFEST
        return response

    async with fake_registry() as registry, fake_registry() as mirror:
        registry.intercept = mirror.intercept = require_login
        registry.push(Saved([layer(entry("private", b"x"))]))
        login = {"username": USER, "password": "outdated" if auth else PASSWORD}
        (tmp_path / "config.json").write_text(json.dumps({"auths": {registry.host: login}}))
        monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
        settings = {"mirrors": {registry.host: [mirror.url]}, "plain_http": [registry.host]}
        async with started_driver(containerd, image_registries=settings) as driver:
            await driver.remove_image(await driver.pull_image(f"{registry.host}/app:1", auth))
    assert {request.headers.get("Authorization") for request in mirror.requests} == {None}


async def test_a_mirror_gets_the_nodes_login_for_it_and_the_registry_does_not(containerd, tmp_path, monkeypatch):
    def require_login(request):
        if request.headers.get("Authorization") != BASIC:
            return error(401, WWW_Authenticate='Basic realm="test"')
        response = mirror.serve(request)
        response.content_type = MANIFEST
        return response

    async with fake_registry() as registry, fake_registry() as mirror:
        registry.intercept = mirror.intercept = require_login
        mirror.push(Saved([layer(entry("mirrored", b"x"))]))
        login = {"username": USER, "password": PASSWORD}
        (tmp_path / "config.json").write_text(json.dumps({"auths": {mirror.host: login}}))
        monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
        settings = {"mirrors": {registry.host: [mirror.url]}, "plain_http": [registry.host]}
        async with started_driver(containerd, image_registries=settings) as driver:
            await driver.remove_image(await driver.pull_image(f"{registry.host}/app:1"))
            with pytest.raises(RuntimeDriverError):
                await driver.pull_image(f"{registry.host}/app:missing")
    assert {request.headers.get("Authorization") for request in registry.requests} == {None}


async def test_the_runtime_containerd_rejects_a_daemon_that_windlass_did_not_start(containerd, tmp_path):
    (tmp_path / "other.sock").symlink_to(containerd.socket)
    (tmp_path / "certs.d").mkdir()
    with pytest.raises(RuntimeDriverError, match="use --runtime cri"):
        async with started_driver(containerd, endpoint=f"unix://{tmp_path}/other.sock"):
            pass
    assert (tmp_path / "certs.d").is_dir()


async def test_another_runtime_gets_the_cni_plugin_until_the_teardown(containerd, tmp_path):
    (tmp_path / "loopback").write_text("the machine's")
    directories = {"cni_bin_dir": str(tmp_path), "cni_conf_dir": str(tmp_path)}
    async with started_driver(containerd, is_own_daemon=False, **directories) as driver:
        assert sorted(one.name for one in tmp_path.iterdir()) == ["00-windlass.conflist", "loopback", "windlass"]
        await driver.teardown()
    assert [one.read_text() for one in tmp_path.iterdir()] == ["the machine's"]


def test_doctor_names_the_runtime_at_a_socket(containerd, monkeypatch):
    monkeypatch.setenv(prerequisites.VARIABLE, containerd.endpoint)
    (finding,) = prerequisites.of_socket(PrerequisitesContext.of({"thorough": True})).check()
    assert (finding.level, finding.detail.split()[0]) == (Level.OK, "containerd")


async def test_containerd_receives_the_selinux_labels(driver, monkeypatch, tmp_path):
    assert not (await driver.runtime_features())[""].selinux
    monkeypatch.setattr("windlass_runtime.cri.selinux.is_enabled", lambda _: True)
    call = driver._client.call
    received = []

    async def recording(method, *arguments, **fields):
        response = await call(method, *arguments, **fields)
        if method == "CreateContainer":
            config = json.loads((await call("ContainerStatus", id=response.id, verbose=True)).info["info"])["config"]
            relabelled = [mount["container_path"] for mount in config["mounts"] if mount.get("selinux_relabel")]
            received.append((config["linux"]["security_context"]["selinux_options"], relabelled))
        return response

    monkeypatch.setattr(driver._client, "call", recording)
    options = {"user": "u", "role": "r", "type": "t", "level": "s0:c1,c2"}
    mounts = [Mount(str(tmp_path), f"/mnt-{mode}", selinux_relabel=mode) for mode in ("", "private", "shared")]
    sandbox_id = await driver.run_pod_sandbox(replace(pods.sandbox(), selinux_options=options))
    await pods.run(driver, sandbox_id, pods.container(mounts=mounts, selinux_options=options))
    assert received == [({"level": "s0"}, ["/mnt-shared"]), (options, ["/mnt-private"])]
    assert len((await call("ListContainers", filter={"pod_sandbox_id": sandbox_id})).containers) == 1
