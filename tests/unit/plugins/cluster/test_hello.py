"""The example of `windlass hello`, and its image."""

import pytest
import yaml

from windlass_cluster.commands import images
from windlass_cluster.commands.hello import MANIFEST, _manifest_for_containers
from windlass_cluster.images import busybox
from windlass_cluster.images.busybox import ARCHITECTURE


def node(architecture):
    return {"metadata": {"name": architecture}, "status": {"nodeInfo": {"architecture": architecture}}}


def test_the_example_avoids_nodes_of_another_architecture():
    assert _manifest_for_containers([node(ARCHITECTURE)]) == MANIFEST.read_bytes()
    _, deployment = yaml.safe_load_all(_manifest_for_containers([node(ARCHITECTURE), node("s390x")]))
    assert deployment["spec"]["template"]["spec"]["nodeSelector"] == {"kubernetes.io/arch": ARCHITECTURE}


@pytest.mark.parametrize(
    ("holders", "copied_for", "receivers"),
    [
        ("", "", ["cluster", "a", "b"]),
        ("a", "", ["b"]),
        ("ab", "", []),
        ("", f"linux/{ARCHITECTURE}", []),
        ("a", "any", []),
        ("", "linux/s390x", ["cluster", "a", "b"]),
    ],
)
def test_no_image_of_that_name_is_replaced(monkeypatch, holders, copied_for, receivers):
    sent = []
    copies = {busybox.IMAGE: {"digests": {copied_for: "sha256:0"}}} if copied_for else {}
    monkeypatch.setattr(busybox, "busybox_archive", bytes)
    monkeypatch.setattr(busybox, "read_copies", lambda _server, _context: copies)
    monkeypatch.setattr(busybox, "_has_image", lambda _server, _context, name: name in holders)
    monkeypatch.setattr(busybox, "send_archive", lambda _server, _context, name, _path: sent.append(name))
    busybox.ensure_busybox("", None, ["a", "b"], lambda _path: sent.append("cluster"))
    assert sent == receivers


@pytest.mark.parametrize("problem", ["", "the disk is full"])
def test_a_failed_copy_is_reported(monkeypatch, capsys, problem):
    monkeypatch.setattr(images, "store_in_cluster", lambda _archive, _data_dir: problem)
    images.store_or_warn(None, None)
    assert capsys.readouterr().err.partition("the cluster has no copy: ")[2].strip() == problem


def test_the_example_needs_no_cgroup_controller():
    _, deployment = yaml.safe_load_all(MANIFEST.read_bytes())
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    assert "limits" not in container["resources"]
