"""`windlass remove` and the files that only the removed node has."""

import pytest

from windlass import WindlassError
from windlass_cluster.commands import ensemble

CLAIM = {
    "metadata": {"namespace": "default", "name": "out"},
    "status": {"conditions": [{"type": "unsent.windlass.dev/n2", "status": "True", "message": "1 file"}]},
}


def check(monkeypatch, name, ready):
    node = {"metadata": {"name": name}, "status": {"conditions": [{"type": "Ready", "status": ready}]}}
    objects = {"persistentvolumeclaims": [CLAIM], "nodes": [node]}
    monkeypatch.setattr(ensemble, "_list_objects", lambda _cluster, _data_dir, resource, _node: objects[resource])
    return ensemble._check_unsent_writes(None, None, name)


def test_only_a_lost_node_is_removed_with_unsent_files(monkeypatch):
    assert check(monkeypatch, "n1", "True") == []
    assert check(monkeypatch, "n2", "Unknown") == ["  claim default/out: 1 file"]
    with pytest.raises(WindlassError, match=r"claim default/out: 1 file\n.*until its Node is NotReady"):
        check(monkeypatch, "n2", "True")
