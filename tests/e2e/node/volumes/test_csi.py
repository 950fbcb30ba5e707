"""An unmodified CSI driver in a DaemonSet."""

import pytest

from tests.reference.csi.checks import check_calls, check_down
from tests.reference.csi.nodes import windlass_node

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox, pytest.mark.loop]


@pytest.mark.parametrize("runtime", ["process", pytest.param("containerd", marks=pytest.mark.containerd)])
def test_a_driver_gets_the_kubelets_calls_and_is_stopped_last(runtime):
    with windlass_node(runtime) as node:
        check_calls(node)
        check_down(node)
