"""Unmodified device plugins and DRA drivers get the calls that a real kubelet has made."""

import asyncio

import pytest

from tests.reference.csi.recording import differences
from tests.reference.devices import recording

pytestmark = [pytest.mark.root, pytest.mark.busybox]
CDI_DEVICES = {
    "reusing/init": "plugin_gpu7",
    "reusing/main": "plugin_gpu6 plugin_gpu7 watched_nic0 watched_nic1",
    "claiming/main": "v1_a v1_c v1beta1_a",
    "claiming/other": "",
    "sharing/main": "v1_a v1_b",
    "single/main": "plugin_gpu1",
    "after-agent/main": "plugin_gpu3 v1_b",
}


@pytest.mark.parametrize(
    "runtime", ["process", pytest.param("containerd", marks=[pytest.mark.containerd, pytest.mark.long])]
)
def test_drivers_get_the_kubelets_calls_and_containers_their_own_devices(runtime):
    with recording.windlass_node(runtime) as node:
        assert not node.kubelet_dir.exists()
        scenario = asyncio.run(recording.run_scenario(node))
        changes = differences(recording.recorded(), scenario.steps)
        assert not changes, changes
        seen = {name: scenario.cdi[name].replace("CDI_", "").replace("=1", "") for name in CDI_DEVICES}
        assert seen == CDI_DEVICES
        node.cluster.down()
        assert [path.name for path in node.kubelet_dir.iterdir()] == ["plugins"]  # with the drivers' folders
