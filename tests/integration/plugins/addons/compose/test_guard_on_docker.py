"""Holds and the check for second writers, on a real Docker daemon."""

from types import SimpleNamespace

import pytest

from windlass import WindlassError
from windlass.testing.dockerd import PrivateDockerd
from windlass_compose.guard.holds import RECORD, Holds, purge
from windlass_compose.guard.requests import Hold
from windlass_compose.guard.writers import OtherWriters
from windlass_compose.markers import SHARES_DATA, SHARES_DATA_WITH
from windlass_hostlib.docker import DockerApiError, DockerEngine

pytestmark = [pytest.mark.docker, pytest.mark.busybox]


@pytest.fixture(scope="module")
def dockerd():
    with PrivateDockerd.temporary() as daemon:
        daemon.import_busybox()
        yield daemon


@pytest.fixture
async def engine(dockerd):
    engine = DockerEngine(dockerd.endpoint)
    yield engine
    await engine.close()


async def test_holds_keep_volumes_and_images_until_the_purge(dockerd, engine, tmp_path):
    docker = dockerd.docker
    docker("create", "--name=source", "busybox:local", "true")
    docker("commit", "--change=VOLUME /own", "--change=LABEL com.docker.compose.project=shop", "source", "db:1")
    docker("rm", "source")
    for name in ("first", "second"):
        docker("volume", "create", name)
    wanted = {"a": Hold("db:1", frozenset({"first", "lost"})), "b": Hold("absent", frozenset({"second"}))}
    holds = Holds(engine, tmp_path / "state")
    assert await holds.reconcile(wanted) == {}
    with pytest.raises(DockerApiError):  # as if the volume had been deleted after the list
        await holds._ensure("c", Hold("db:1", frozenset({"lost"})), ())
    assert docker("volume", "ls", "-q", "--filter=dangling=true") == ""
    assert docker("volume", "ls", "-q").split() == ["first", "second"]
    assert docker("ps", "-aq", "--filter=label=com.docker.compose.project=shop") == ""
    with pytest.raises(DockerApiError, match="conflict"):
        await engine.request("DELETE", "/images/db:1")

    before = docker("ps", "-aq")
    moved = (tmp_path / "state").rename(tmp_path / "moved")
    await Holds(engine, tmp_path / "other-cluster").reconcile({"a": Hold()})
    await Holds(engine, moved).reconcile(wanted)
    assert docker("ps", "-aq") == before

    await purge(moved)
    assert docker("ps", "-aq") == ""
    assert docker("images", "-q", "windlass/hold") == ""
    assert docker("volume", "ls", "-q", "--filter=dangling=true").split() == ["first", "second"]
    assert not any(moved.iterdir())


async def test_a_stopped_daemon_has_no_writers_but_keeps_its_holds(tmp_path):
    engine = DockerEngine(f"unix://{tmp_path}/none")
    assert await OtherWriters(engine, None).running() == []
    await engine.close()
    (tmp_path / RECORD).write_text(f'{{"owner": "me", "endpoint": "{engine.endpoint}"}}')
    with pytest.raises(WindlassError, match=r"remove them with `docker container prune .*hold-owner=me`"):
        await purge(tmp_path)


async def test_writers_are_found_through_any_mount_unless_they_are_allowed(dockerd, engine, tmp_path):
    dockerd.docker("volume", "create", "--opt=type=none", "--opt=o=bind", f"--opt=device={tmp_path}", "bound")
    others = {
        "by-path": [f"-v={tmp_path}:/data"],
        "by-volume": ["-v=bound:/data"],
        "reader": ["-v=bound:/data:ro", "-v=/scratch"],
        "labelled": ["-v=bound:/data", f"--label={SHARES_DATA}=true"],
    }
    for name, options in others.items():
        dockerd.docker("run", "-d", "--network=none", f"--name={name}", *options, "busybox:local", "sleep", "999")
    container = {"name": "db", "image": "db", "volumeMounts": [{"name": "v", "mountPath": "/data"}]}
    pod = {"metadata": {"name": "db"}, "spec": {"volumes": [{"name": "v", "persistentVolumeClaim": {}}]}}
    writers = OtherWriters(engine, SimpleNamespace(volume_path=lambda _pod, _volume: str(tmp_path)))
    running = await writers.running()
    assert [one.name for one in await writers.sharing(pod, container, running)] == ["by-path", "by-volume"]
    pod["metadata"]["annotations"] = {SHARES_DATA_WITH: "other, by-v*"}
    assert [one.name for one in await writers.sharing(pod, container, running)] == ["by-path"]
    dockerd.docker("rm", "-fv", *others)
    dockerd.docker("volume", "rm", "bound")
