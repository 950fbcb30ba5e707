"""Which files a volume with a spare copy has."""

import stat

import pytest

from windlass import RuntimeDriverError
from windlass_compose.translation.inputs import LocalFile, LocalTree
from windlass_compose.translation.storage.copies import read_only_archive
from windlass_hostagent.pod_fields import spare_volumes
from windlass_hostagent.pods.volumes.spares import Spare


@pytest.fixture
def spare(tmp_path):
    (tmp_path / "archive").mkdir()
    return Spare("key", tmp_path / "real", tmp_path / "archive", tmp_path / "copies")


def store(spare, content, mode=stat.S_IFREG | 0o600):
    tree = LocalTree(is_directory=False, files=[LocalFile("", content, mode)])
    (spare.archive / "part").write_bytes(read_only_archive(tree))


def test_the_latest_copy_is_used_only_while_the_path_is_missing(spare):
    for content in (b"first", b"second"):
        store(spare, content)
        copy = spare.source()
        assert (copy.read_bytes(), stat.S_IMODE(copy.stat().st_mode)) == (content, 0o600)
    spare.remove_copies(copy)
    assert spare.copies() == (copy,)
    spare.path.touch()
    assert spare.source() == spare.path


def test_a_missing_copy_or_a_link_is_an_error(spare):
    with pytest.raises(RuntimeDriverError, match=r"real is missing.*too large"):
        spare.source()
    store(spare, b".", stat.S_IFLNK | 0o777)
    with pytest.raises(RuntimeDriverError, match="no file or directory"):
        spare.source()


@pytest.mark.parametrize(
    ("mount", "source", "expected"),
    [
        ({"readOnly": True}, "hostPath", {"site": "copy"}),
        ({}, "hostPath", {}),
        ({"readOnly": True, "subPath": "a"}, "hostPath", {}),
        ({"readOnly": True}, "nfs", {}),
    ],
)
def test_only_a_whole_read_only_host_path_has_a_spare(mount, source, expected):
    spec = {
        "containers": [{"volumeMounts": [{"name": "site", **mount}]}],
        "volumes": [{"name": "site", source: {"path": "/site"}}, {"name": "copy", "secret": {"secretName": "a"}}],
    }
    metadata = {"annotations": {"windlass.dev/spare-volumes": "copy=site other=site copy=other"}}
    assert spare_volumes({"metadata": metadata, "spec": spec}) == expected
