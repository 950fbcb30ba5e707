"""A snapshot or clone of a directory shows one moment, or does not exist."""

import asyncio
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from windlass import RuntimeDriverError, VolumeDriverError
from windlass.plugin.interfaces.volume import CreateVolumeRequest
from windlass.testing.clock import FakeClock
from windlass.testing.conformance.provisioner import persistent_volume_of
from windlass_hostagent.pods.volumes.uses import Use, VolumeUses
from windlass_hostagent.provisioning.users import MAX_PAUSE_SECONDS, SPARED_SECONDS, PodUsers
from windlass_storage import copies
from windlass_storage.local import LocalDriver

SIZE = 1 << 20


class Node:
    """Its application writes a last time before each pause, and again after it."""

    def __init__(self, file):
        self.file = file
        self.clock = FakeClock()
        self.paused = []
        self.fails_after_seconds = None

    @asynccontextmanager
    async def pause(self, namespace, claim, *, max_seconds):
        self.paused.append((namespace, claim))
        self.file.write_text("at the pause")
        yield
        self.file.write_text("afterwards")
        if self.fails_after_seconds is not None:
            await self.clock.advance(self.fails_after_seconds)
            raise RuntimeDriverError("the containers resumed too early")


@pytest.fixture
async def rig(tmp_path):
    root = tmp_path / "volumes"
    driver = LocalDriver(str(root))
    volume = persistent_volume_of("data", await driver.create_volume(CreateVolumeRequest("data", SIZE)))
    volume["spec"]["claimRef"] = {"namespace": "shop", "name": "db"}
    node = Node(root / "data/file")
    node.file.write_text("at first")
    uses = VolumeUses(tmp_path / "agent", {"local": driver})
    adopted = asyncio.Event()
    adopted.set()
    driver.set_users(PodUsers(node, uses, adopted))

    async def use(used=volume):
        await uses.begin("uid", "files", Use("local", used))

    async def snapshot():
        await driver.create_snapshot("monday", volume)
        return root / ".snapshots/monday"

    async def clone():
        await driver.create_volume(CreateVolumeRequest("clone", SIZE, source=volume))
        return root / "clone"

    return SimpleNamespace(root=root, node=node, uses=uses, volume=volume, use=use, snapshot=snapshot, clone=clone)


@pytest.mark.parametrize("kind", ["snapshot", "clone"])
async def test_a_volume_in_use_is_copied_as_it_is_in_a_pause(rig, kind):
    await rig.use()
    copy = await getattr(rig, kind)()
    assert rig.node.paused == [("shop", "db")]
    assert {path.name: path.read_text() for path in copy.iterdir()} == {"file": "at the pause"}
    assert copy.stat().st_mode == (rig.root / "data").stat().st_mode
    assert not copy.with_name(f".{copy.name}").exists()


@pytest.mark.parametrize(("started", "content"), [("data", "at the pause"), ("other", "at first")])
async def test_an_idle_volume_needs_a_pause_only_if_a_pod_uses_it_meanwhile(rig, monkeypatch, started, content):
    loop = asyncio.get_running_loop()
    copy_tree = copies.copy_tree

    async def run_a_short_pod():
        await rig.use({**rig.volume, "metadata": {"name": started}})
        await rig.uses.end("uid")

    def copy_beside_a_pod(source, target):
        copy_tree(source, target)
        asyncio.run_coroutine_threadsafe(run_a_short_pod(), loop).result()

    monkeypatch.setattr(copies, "copy_tree", copy_beside_a_pod)
    assert Path(await rig.snapshot(), "file").read_text() == content


async def test_a_pause_that_ends_early_leaves_no_copy_and_is_repeated(rig):
    await rig.use()
    rig.node.fails_after_seconds = 0
    with pytest.raises(VolumeDriverError, match=r"resumed too early.*stop the pods"):
        await rig.snapshot()
    assert list((rig.root / ".snapshots").iterdir()) == []
    rig.node.fails_after_seconds = None
    assert (await rig.snapshot()).is_dir()


@pytest.mark.parametrize("remedy", ["wait", "stop the pod"])
async def test_retries_do_not_stall_the_pods_again_after_a_long_pause(rig, remedy):
    await rig.use()
    rig.node.fails_after_seconds = MAX_PAUSE_SECONDS
    for reason in ("resumed too early", "could not be copied within one pause"):
        with pytest.raises(VolumeDriverError, match=reason):
            await rig.snapshot()
    assert len(rig.node.paused) == 1
    rig.node.fails_after_seconds = None
    await (rig.node.clock.advance(SPARED_SECONDS) if remedy == "wait" else rig.uses.end("uid"))
    assert (await rig.snapshot()).is_dir()
