"""Docker's figures from inspect results, this very process standing in for a container's."""

import os

from windlass import RuntimeDriverError
from windlass.testing.clock import FakeClock
from windlass_runtime.docker import translate
from windlass_runtime.docker.stats import DISK_SECONDS, StatsReader
from windlass_runtime.usage import log_bytes


def attrs(identifier, *, pid=0, running=True, layer="", log=""):
    labels = {translate.NAME: "main", "io.kubernetes.pod.name": "web"}
    return {
        "Id": identifier,
        "State": {"Running": running, "Pid": pid},
        "Config": {"Labels": labels},
        "GraphDriver": {"Data": {"UpperDir": layer}},
        "LogPath": log,
    }


async def test_what_runs_is_measured_with_its_disk(tmp_path):
    layer = tmp_path / "layer"
    layer.mkdir()
    (layer / "file").write_bytes(b"x" * 8192)
    for name, size in (("c.log", 100), ("c.log.1", 50)):
        (tmp_path / name).write_bytes(b"x" * size)
    clock = FakeClock()
    reader = StatsReader(None, clock)
    mine = attrs("a", pid=os.getpid(), layer=str(layer), log=str(tmp_path / "c.log"))
    others = [attrs("b", running=False), attrs("gone", pid=2**22 + 1, layer=str(layer))]
    (found,) = await reader.read([mine, *others])
    assert (found.container_id, found.name, found.labels) == ("a", "main", {"io.kubernetes.pod.name": "web"})
    assert found.rootfs_bytes >= 8192
    assert found.log_bytes == 150
    assert found.timestamp == clock.now().timestamp()

    (layer / "more").write_bytes(b"x" * 1_000_000)
    (again,) = await reader.read([mine])
    assert again.rootfs_bytes == found.rootfs_bytes
    await clock.advance(DISK_SECONDS)
    (later,) = await reader.read([mine])
    assert later.rootfs_bytes > found.rootfs_bytes + 900_000
    assert await reader.read([]) == []


class Engine:
    def __init__(self, size):
        self.size = size

    async def request(self, _method, _path, *, params):
        assert params == {"size": "1"}
        if self.size is None:
            raise RuntimeDriverError("no answer")
        return {"SizeRw": self.size}


async def test_the_daemon_measures_layers_under_the_containerd_image_store():
    clock, engine = FakeClock(), Engine(4096)
    reader, container = StatsReader(engine, clock), attrs("a", pid=os.getpid()) | {"GraphDriver": None}
    assert (await reader.read([container]))[0].rootfs_bytes == 4096
    engine.size = 40 << 20
    assert (await reader.read([container]))[0].rootfs_bytes == 4096
    await clock.advance(DISK_SECONDS)
    assert (await reader.read([container]))[0].rootfs_bytes == 40 << 20


async def test_what_cannot_be_seen_is_minus_one():
    (found,) = await StatsReader(Engine(None), FakeClock()).read([attrs("a", pid=os.getpid())])
    assert (found.rootfs_bytes, found.log_bytes) == (-1, -1)
    assert log_bytes("/no/such/log") == -1
