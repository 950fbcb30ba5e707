"""An unmodified CSI driver in a DaemonSet."""

import asyncio

import pytest

from tests.reference.csi import recording
from tests.reference.csi.nodes import windlass_node
from tests.reference.csi.scenario import claimed, pod
from tests.support.csi_driver import append_to_log, read_log
from windlass.plugin.hostfs import mounts

pytestmark = [pytest.mark.root, pytest.mark.busybox, pytest.mark.loop]


@pytest.mark.long
def test_a_driver_gets_the_kubelets_calls_and_is_stopped_last():
    with windlass_node() as node:
        assert not node.kubelet_dir.exists()
        found = asyncio.run(recording.run_scenario(node))
        assert recording.without_queries(found) == recording.without_queries(recording.recorded())
        assert [*node.kubelet_dir.glob("pods/*"), *node.kubelet_dir.glob("plugins/kubernetes.io")] == []

        # The pod is there before its driver, as after a reboot.
        node.cluster.create("default", pod("late", node.image, claimed("grouped")))
        node.start_drivers()
        node.cluster.wait_ready("default", "late")
        append_to_log(node.data, {"step": "down"})
        node.cluster.down()
        log = read_log(node.data)
        calls = [one["method"] for one in log[log.index({"step": "down"}) + 1 :] if "NodeUn" in one["method"]]
        assert calls == ["NodeUnpublishVolume", "NodeUnstageVolume"]
        assert mounts.mounts_at_or_below(str(node.kubelet_dir.parent)) == []
        assert [path.name for path in node.kubelet_dir.iterdir()] == ["plugins"]  # with the drivers' sockets
