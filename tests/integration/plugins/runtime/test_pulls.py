"""Pulls into the process runtime's store: what is shared, what is replaced, and what a failure leaves."""

import asyncio
import json
import os
import threading
from compression import zstd
from dataclasses import replace

import pytest

from tests.support.registries import BASIC, PASSWORD, USER, ImpatientClock, error, fake_registry, packed, sha256
from tests.support.saved_images import Saved, docker_archive, entry, layer
from windlass import PrerequisitesContext, RuntimeDriverError
from windlass.clock import SystemClock
from windlass.plugin.interfaces.prerequisites import Level
from windlass.plugin.interfaces.pulls import PullProgress
from windlass.plugin.interfaces.runtime import RegistryAuth
from windlass.testing.conformance.runtime_subject import RuntimeSubject
from windlass.testing.dockerd import busybox_layer
from windlass.testing.ports import free_port
from windlass_runtime.linux import syscalls
from windlass_runtime.process.driver import build
from windlass_runtime.process.files import write_json
from windlass_runtime.process.images import unpack
from windlass_runtime.process.images.checks import check_pulls

pytestmark = pytest.mark.root
BASE, TOP, OTHER = (layer(entry(name, name.encode())) for name in ("base", "top", "other"))


@pytest.fixture(autouse=True)
def docker_config(tmp_path, monkeypatch):
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")  # loading the system's CAs would take most of the time
    return tmp_path / "config.json"


@pytest.fixture
async def registry():
    async with fake_registry() as registry:
        registry.app = f"{registry.host}/app"
        yield registry


@pytest.fixture
def state(tmp_path):
    return tmp_path / "state"


@pytest.fixture
async def start(state, registry):
    drivers = []

    async def start(mirrors=None, **config):
        registries = {"plain_http": [registry.host], "mirrors": mirrors or {}, "proxy": ""}
        drivers.append(build({"state_dir": state, "clock": ImpatientClock(), "image_registries": registries, **config}))
        await drivers[-1].start()
        return drivers[-1]

    yield start
    for driver in drivers:
        await driver.close()


@pytest.fixture
async def driver(start):
    return await start()


def files(state):
    return sorted(path.name for path in (state / "layers").glob("*/*"))


def leftovers(state):
    """Return the store's entries, and the files and mounts that are open in it."""
    opened = [os.path.realpath(path) for path in os.scandir("/proc/self/fd")]
    with open("/proc/self/mounts") as mounts:
        in_use = [one for one in (*opened, *mounts) if f"{state}/layers" in one]
    return [*(state / "layers").iterdir(), *(state / "images").iterdir(), *in_use]


def hold_back(registry, digest):
    """Delay the responses for a blob. Return the events that it was requested, and that lets it go."""
    requested, released = asyncio.Event(), asyncio.Event()

    async def intercept(request):
        if request.path.endswith(digest):
            requested.set()
            await released.wait()

    registry.intercept = intercept
    return requested, released


@pytest.mark.parametrize("pack", [packed, zstd.compress, bytes], ids=["gzip", "zstd", "tar"])
async def test_an_image_is_pulled(driver, registry, state, pack):
    image = Saved([BASE, layer(), TOP, layer()], config={"User": "app"})
    digest, _ = registry.push(image, pack=pack)
    assert await driver.pull_image(f"{registry.app}:1") == sha256(image.image_config)
    assert files(state) == ["base", "top"]
    for version in (":1", f"@{digest}", f":2@{digest}"):
        found = await driver.image_status(registry.app + version)
        assert (found.id, found.user, found.size_bytes) == (sha256(image.image_config), "app", 7)
    assert await driver.image_status(f"{registry.host}/other@{digest}") is None


async def test_a_mislabelled_image_has_a_warning(driver, registry):
    registry.push(Saved([BASE], config={"user": "1000"}, architecture="s390x"))
    registry.push(Saved([BASE]), "native")
    for tag in ("1", "native"):
        await driver.pull_image(f"{registry.app}:{tag}")
    found = await driver.image_status(f"{registry.app}:1")
    assert found.user == "1000"
    assert "labelled linux/s390x" in found.warning
    assert (await driver.image_status(f"{registry.app}:native")).warning == ""


@pytest.mark.busybox
async def test_a_container_runs_from_the_most_layers_and_reports_the_digest(start, registry):
    driver = await start(clock=SystemClock())  # a killed process takes real time to exit
    pods = RuntimeSubject()
    pods.image = f"{registry.app}:1"
    digest, _ = registry.push(Saved([busybox_layer(), *(layer(entry(f"f/{n}")) for n in range(126))]))
    image_id = await driver.pull_image(pods.image)
    sandbox_id = await driver.run_pod_sandbox(pods.sandbox())
    try:
        container_id = await pods.run(driver, sandbox_id, pods.container("ls /f"))
        assert len((await pods.output_of(driver, container_id)).split()) == 126
        status = await driver.container_status(container_id)
        assert (status.image_id, status.image_ref) == (image_id, f"{registry.app}@{digest}")
    finally:
        await driver.remove_pod_sandbox(sandbox_id)


async def test_layers_are_downloaded_in_parallel_and_progress_is_reported(driver, registry):
    _, (base, top) = registry.push(Saved([BASE, TOP]), pack=bytes)
    _, released = hold_back(registry, base)
    pull = asyncio.create_task(driver.pull_image(f"{registry.app}:1"))
    while await driver.pull_progress(f"{registry.app}:1") != PullProgress(len(TOP), len(BASE + TOP), 0, 2):
        assert not pull.done()
        await asyncio.sleep(0.001)
    released.set()
    await pull
    assert len(registry.requests_for(top)) == 1
    assert await driver.pull_progress(f"{registry.app}:1") is None


async def test_pulls_and_imports_share_layers(driver, registry, state, tmp_path):
    (tmp_path / "base.tar").write_bytes(docker_archive(Saved([BASE])))
    await driver.import_images(tmp_path / "base.tar")
    _, (base, top) = registry.push(Saved([BASE, TOP]))
    registry.push(Saved([BASE, TOP, OTHER]), "2")
    await asyncio.gather(*(driver.pull_image(f"{registry.app}:{tag}") for tag in "12"))
    assert (len(registry.requests_for(base)), len(registry.requests_for(top))) == (0, 1)
    assert files(state) == ["base", "other", "top"]


async def test_a_current_image_costs_one_head_request_that_checks_access(driver, registry):
    registry.push(Saved([BASE]))
    first = await driver.pull_image(f"{registry.app}:1")
    registry.requests.clear()
    assert await driver.pull_image(f"{registry.app}:1") == first
    assert [request.method for request in registry.requests] == ["HEAD"]
    registry.intercept = lambda request: error(405) if request.method == "HEAD" else None
    assert await driver.pull_image(f"{registry.app}:1") == first
    registry.intercept = lambda _: error(403, "denied")
    with pytest.raises(RuntimeDriverError, match="403 Forbidden: denied"):
        await driver.pull_image(f"{registry.app}:1")


async def test_an_image_that_loses_its_tag_can_be_collected(driver, registry, state):
    old, _ = registry.push(Saved([BASE, TOP]))
    await driver.pull_image(f"{registry.app}:1")
    registry.push(Saved([BASE, OTHER]))
    await driver.pull_image(f"{registry.app}:1")
    assert {one.repo_tags for one in await driver.list_images()} == {(f"{registry.app}:1",), (f"{registry.app}@{old}",)}
    await driver.remove_image(f"{registry.app}@{old}")
    assert files(state) == ["base", "other"]


async def test_an_image_that_a_release_imported_is_used_as_before(start, registry, state):
    """The files are those that version 0.2.0 wrote."""
    name, identifier = f"{registry.app}:1", "0123456789abcdef01234567"
    (state / "layers" / identifier).mkdir(parents=True)
    (state / "layers" / identifier / "imported").touch()
    (state / "layers" / f"{identifier}.json").write_text('{"size": 0}')
    (directory := state / "images" / name.replace(":", "%3A").replace("/", "%2F")).mkdir(parents=True)
    record = {"id": "sha256:1", "config": {}, "layers": [identifier], "size": 0, "name": name}
    (directory / "image.json").write_text(json.dumps(record))
    registry.push(Saved([BASE]))
    assert await (await start()).pull_image(name) == "sha256:1"
    assert (registry.requests, files(state)) == ([], ["imported"])


async def test_a_mirror_comes_first_and_gets_only_its_own_login(start, registry, docker_config):
    def require_password(request):
        return None if "Authorization" in request.headers else error(401, WWW_Authenticate="Basic")

    async with fake_registry() as mirror:
        closed = f"127.0.0.1:{free_port()}"
        driver = await start({registry.host: [f"http://{closed}", f"{mirror.url}/cache"]})
        mirror.intercept = registry.intercept = require_password
        mirror.push(Saved([BASE]), "cached")
        registry.push(Saved([TOP]))
        await driver.pull_image(f"{registry.app}:1", RegistryAuth(USER, PASSWORD))
        assert [one.headers.get("Authorization") for one in mirror.requests] == [None]
        assert registry.requests[-1].headers["Authorization"] == BASIC

        docker_config.write_text(json.dumps({"auths": {mirror.host: {"username": "node", "password": "x"}}}))
        registry.requests.clear()
        await driver.pull_image(f"{registry.app}:cached")
        assert not registry.requests
        assert (mirror.requests[1].path, mirror.requests[1].query["ns"]) == (
            "/v2/cache/app/manifests/cached",
            registry.host,
        )
        with pytest.raises(RuntimeDriverError, match=f"^{registry.host} responded 401.*; mirror {closed}: cannot.*404"):
            await driver.pull_image(f"{registry.app}:nowhere")


async def test_docker_hub_cannot_take_the_name_of_another_registry(start, registry):
    driver = await start({"docker.io": [registry.url]})
    registry.push(Saved([BASE]))
    await driver.pull_image("docker.io/library/app:1")
    await driver.pull_image("docker.io/r.example/app:1")
    assert registry.requests[0].path == "/v2/library/app/manifests/1"
    assert await driver.image_status("app:1")
    assert await driver.image_status("docker.io/r.example/app:1")
    assert await driver.image_status("r.example/app:1") is None


GOOD = Saved([BASE, TOP])


@pytest.mark.parametrize(
    ("image", "pack", "message"),
    [
        (replace(GOOD, wrong_digest=True), packed, "cannot unpack layer .*: layer digest mismatch"),
        (GOOD, lambda tar: packed(tar)[: -20 if tar == TOP else None], "cannot unpack layer .*: Compressed file ended"),
        (GOOD, lambda tar: packed(tar)[:-8] + bytes(8), "cannot unpack layer .*: CRC check failed"),
        (Saved([BASE, b"no tar" * 200]), packed, "cannot unpack layer .*: invalid header"),
        (Saved([BASE, layer(entry("a"), entry("a/b"))]), packed, "invalid entry 'a/b': not a directory"),
        (replace(GOOD, config={"User": 1000}), packed, "configuration is invalid: `config.User` must be a string"),
        (Saved([BASE, layer(entry("big", bytes(50_000)))]), packed, "exceeds the limit"),
        (Saved([BASE, layer(entry("big", bytes(50_000)))]), bytes, "`max_image_bytes` is 40000"),
    ],
)
async def test_a_corrupt_image_leaves_nothing(start, registry, state, image, pack, message):
    registry.push(image, pack=pack)
    with pytest.raises(RuntimeDriverError, match=message) as raised:
        await (await start(max_image_bytes=40_000)).pull_image(f"{registry.app}:1")
    assert raised.value.reason == "ErrImagePull"
    assert leftovers(state) == []


@pytest.mark.parametrize("pack", [packed, bytes], ids=["unpacking", "downloading"])
async def test_a_full_disk_leaves_nothing(driver, registry, state, pack):
    registry.push(Saved([BASE, layer(entry("big", bytes(1 << 20)))]), pack=pack)
    syscalls.mount("tmpfs", str(state / "layers"), "tmpfs", data="size=256k")
    try:
        with pytest.raises(RuntimeDriverError, match="no space left on the node's disk"):
            await driver.pull_image(f"{registry.app}:1")
        assert [one for one in leftovers(state) if not str(one).startswith("tmpfs")] == []
    finally:
        syscalls.unmount(str(state / "layers"))


def test_a_record_that_does_not_fit_leaves_no_temporary_file(tmp_path):
    syscalls.mount("tmpfs", str(tmp_path), "tmpfs", data="size=4k")
    try:
        with pytest.raises(OSError, match="No space left"):
            write_json(tmp_path / "record.json", "x" * (1 << 20))
        assert list(tmp_path.iterdir()) == []
    finally:
        syscalls.unmount(str(tmp_path))


@pytest.fixture
def unpacking_top(monkeypatch):
    """Pause where the file `top` is unpacked. Return the events that it was reached, and that lets it go."""
    reached, released, original = threading.Event(), threading.Event(), unpack.LayerUnpacker._file

    def pause(self, member, *arguments):
        if member.name == b"top":
            reached.set()
            released.wait()
        original(self, member, *arguments)

    monkeypatch.setattr(unpack.LayerUnpacker, "_file", pause)
    yield reached, released
    released.set()


async def test_a_cancelled_pull_leaves_nothing(driver, registry, state, unpacking_top):
    """One layer is complete, one is being unpacked, and one is being downloaded."""
    reached, released = unpacking_top
    _, (_, _, other) = registry.push(Saved([BASE, TOP, OTHER]))
    requested, _ = hold_back(registry, other)
    pull = asyncio.create_task(driver.pull_image(f"{registry.app}:1"))
    await asyncio.gather(requested.wait(), asyncio.to_thread(reached.wait))
    pull.cancel()
    asyncio.get_running_loop().call_later(0.01, released.set)
    with pytest.raises(asyncio.CancelledError):
        await pull
    assert leftovers(state) == []


async def test_a_pull_keeps_its_layers_while_others_fail_or_are_removed(driver, registry, state):
    registry.push(Saved([BASE]), "removed")
    await driver.pull_image(f"{registry.app}:removed")
    _, (_, _, other) = registry.push(Saved([BASE, TOP, OTHER]))
    registry.push(Saved([BASE, TOP, layer(entry("bad"))], wrong_digest=True), "bad")
    requested, released = hold_back(registry, other)
    pull = asyncio.create_task(driver.pull_image(f"{registry.app}:1"))
    await requested.wait()
    await driver.remove_image(f"{registry.app}:removed")
    with pytest.raises(RuntimeDriverError, match="digest mismatch"):
        await driver.pull_image(f"{registry.app}:bad")
    released.set()
    await pull
    assert files(state) == ["base", "other", "top"]


async def test_a_start_removes_the_layers_of_a_killed_pull(start, state):
    for name in ("complete", ".unpacking/upper"):
        (state / "layers" / name).mkdir(parents=True)
    (state / "layers" / "complete.json").write_text('{"size": 0}')
    await start()
    assert leftovers(state) == []


async def test_without_root_nothing_is_requested(start, registry):
    with pytest.raises(RuntimeDriverError, match="cannot pull from registries"):
        await (await start(isolated=False)).pull_image(f"{registry.app}:1")
    assert not registry.requests


async def test_doctor_tries_the_configured_servers(registry, docker_config):
    closed = f"127.0.0.1:{free_port()}"
    registry.intercept = lambda _: error(401)
    docker_config.write_text('{"credsStore": "missing"}')
    config = {"image_registries": {"mirrors": {"r.example": [registry.url]}, "plain_http": [closed], "proxy": ""}}
    findings = await asyncio.to_thread(list, check_pulls(PrerequisitesContext.of({**config, "thorough": True})))
    levels = {finding.detail: finding.level for finding in findings}
    assert levels[f"{docker_config} keeps logins in docker-credential-missing, which is not installed"] is Level.WARNING
    assert levels[f"pulls from {closed} may fail: cannot connect to {closed}: Connection refused"] is Level.WARNING
    assert levels[f"{registry.host} responds"] is Level.OK
    assert not any("from r.example" in detail for detail in levels)
    assert len(list(check_pulls(PrerequisitesContext.of(config)))) == 1
