"""The share's administrator restores one volume's directory while a pod has it."""

import shutil

import pytest

from tests.support.remote_storage import Node, cleaned_up, mounted_share

pytestmark = pytest.mark.root


async def test_the_pod_is_named_and_gets_the_new_directory(tmp_path):
    with cleaned_up(tmp_path):
        share = mounted_share(tmp_path / "share")
        node = Node(tmp_path / "node")
        volume = await node.add(share)
        path = await node.mount(volume)
        assert await node.condition(volume) == ""
        shutil.rmtree(share / "ours/pvc-1/data")
        (share / "ours/pvc-1/data/restored").mkdir(parents=True)
        assert "recreate the pod web" in await node.condition(volume)
        assert (path / "restored").is_dir()
        await node.unmount(volume)
