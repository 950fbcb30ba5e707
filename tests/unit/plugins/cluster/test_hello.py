"""The example of `windlass hello` runs only where this machine's busybox does."""

import yaml

from windlass_cluster.commands.hello import MANIFEST, _manifest_for_containers
from windlass_cluster.images.busybox import ARCHITECTURE


def node(architecture):
    return {"metadata": {"name": architecture}, "status": {"nodeInfo": {"architecture": architecture}}}


def test_the_example_avoids_nodes_of_another_architecture():
    assert _manifest_for_containers([node(ARCHITECTURE)]) == MANIFEST.read_bytes()
    _, deployment = yaml.safe_load_all(_manifest_for_containers([node(ARCHITECTURE), node("s390x")]))
    assert deployment["spec"]["template"]["spec"]["nodeSelector"] == {"kubernetes.io/arch": ARCHITECTURE}
