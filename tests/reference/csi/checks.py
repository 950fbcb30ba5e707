"""What must hold on every runtime. `tests/e2e` runs it on two, and `make test-vm` on Docker."""

import asyncio

from tests.reference.csi import recording
from tests.reference.csi.scenario import claimed, pod
from tests.support.csi_driver import append_to_log, read_log
from windlass.plugin.hostfs import mounts


def check_calls(node):
    """The drivers get the kubelet's calls, and no directory of a volume is left."""
    assert not node.kubelet_dir.exists()
    found = asyncio.run(recording.run_scenario(node))
    differences = recording.differences(*map(recording.without_queries, (recording.recorded(), found)))
    assert not differences, differences
    assert [*node.kubelet_dir.glob("pods/*"), *node.kubelet_dir.glob("plugins/kubernetes.io")] == []


def check_down(node):
    """The drivers are stopped last. It needs the objects that `check_calls` has created."""
    node.cluster.create("default", pod("late", node.image, claimed("grouped")))  # before its driver, as after a reboot
    node.start_drivers()
    node.cluster.wait_ready("default", "late")
    append_to_log(node.data, {"step": "down"})
    node.cluster.down()
    log = read_log(node.data)
    calls = [one["method"] for one in log[log.index({"step": "down"}) + 1 :] if "NodeUn" in one["method"]]
    assert calls == ["NodeUnpublishVolume", "NodeUnstageVolume"], calls
    assert [one for path in (node.kubelet_dir, node.data.parent) for one in mounts.mounts_at_or_below(str(path))] == []
    assert [path.name for path in node.kubelet_dir.iterdir()] == ["plugins"]  # with the drivers' sockets
