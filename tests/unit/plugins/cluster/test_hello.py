"""The example of `windlass hello`, and its image."""

import pytest
import yaml

from windlass_cluster.commands.hello import MANIFEST, _manifest_for_containers
from windlass_cluster.images import busybox
from windlass_cluster.images.busybox import ARCHITECTURE


def node(architecture):
    return {"metadata": {"name": architecture}, "status": {"nodeInfo": {"architecture": architecture}}}


def test_the_example_avoids_nodes_of_another_architecture():
    assert _manifest_for_containers([node(ARCHITECTURE)]) == MANIFEST.read_bytes()
    _, deployment = yaml.safe_load_all(_manifest_for_containers([node(ARCHITECTURE), node("s390x")]))
    assert deployment["spec"]["template"]["spec"]["nodeSelector"] == {"kubernetes.io/arch": ARCHITECTURE}


@pytest.mark.parametrize(("holders", "receivers"), [("", ["cluster", "a", "b"]), ("a", ["b"]), ("ab", [])])
def test_the_cluster_gets_a_copy_unless_a_node_has_an_image_of_that_name(monkeypatch, holders, receivers):
    sent = []
    monkeypatch.setattr(busybox, "busybox_archive", bytes)
    monkeypatch.setattr(busybox, "_has_image", lambda _server, _context, name: name in holders)
    monkeypatch.setattr(busybox, "send_archive", lambda _server, _context, name, _path: sent.append(name))
    busybox.ensure_busybox("", None, ["a", "b"], lambda _path: sent.append("cluster"))
    assert sent == receivers
