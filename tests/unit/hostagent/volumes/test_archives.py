"""Unpacking an archive never loses what a container has written, and never leaves the volume."""

import errno
import io
import os
import stat
import tarfile
from unittest.mock import Mock

import pytest

from tests.support.needs import needs
from windlass import RuntimeDriverError, VolumeDriverError
from windlass.plugin.hostfs.privileges import Ability
from windlass.plugin.interfaces.volume import Published
from windlass_hostagent.pod_fields import used_volumes
from windlass_hostagent.pods.volumes import archives
from windlass_hostagent.pods.volumes.records import PodVolume, PodVolumes
from windlass_hostagent.pods.volumes.unpacking import Unpacker


@pytest.fixture
def volume(tmp_path):
    for name in ("parts", "volume"):
        (tmp_path / name).mkdir()
    return tmp_path / "volume"


def pack(volume, files, **attributes):
    with tarfile.open(volume.with_name("parts") / "000", "w:gz") as archive:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            for key, value in {"size": len(text), **attributes}.items():
                setattr(member, key, value)
            archive.addfile(member, io.BytesIO(text.encode()))


def unpack(volume, files, **attributes):
    pack(volume, files, **attributes)
    return archives.unpack(str(volume.with_name("parts")), str(volume))


def texts(volume):
    return {path.name: path.read_text() for path in volume.glob("[!.]*")}


def test_a_later_archive_changes_only_what_differs_from_the_earlier_one(volume):
    unpack(volume, dict.fromkeys(["edited", "written", "consumed", "removed"], "1"))
    (volume / "written").write_text("container")
    (volume / "consumed").unlink()
    (volume / "edited").chmod(0o666)
    assert unpack(volume, {"edited": "2", "written": "1", "consumed": "1", "added": "2"}) == []
    assert texts(volume) == {"edited": "2", "written": "container", "removed": "1", "added": "2"}
    assert stat.S_IMODE((volume / "edited").stat().st_mode) == 0o666
    unpack(volume, {"edited": "2"}, mode=0o4750)
    assert stat.S_IMODE((volume / "edited").stat().st_mode) == 0o750


@pytest.mark.parametrize("was_unpacked", [False, True])
def test_a_conflict_changes_nothing_until_the_container_gives_up_its_file(volume, was_unpacked):
    unpack(volume, {"a": "1", "db": "1"} if was_unpacked else {"a": "1"})
    (volume / "db").write_text("container")
    assert unpack(volume, {"a": "2", "db": "2"}) == ["db"]
    assert texts(volume) == {"a": "1", "db": "container"}
    (volume / "db").unlink()
    assert unpack(volume, {"a": "2", "db": "2"}) == []
    assert texts(volume) == {"a": "2", "db": "2"}


def test_an_interrupted_unpacking_is_finished(volume):
    (volume / "a").write_text("1")
    (volume / archives.UNFINISHED).write_text("half")
    (volume / archives.RECORD).write_text("{")
    assert unpack(volume, {"a": "1", "b": "1"}) == []
    assert texts(volume) == {"a": "1", "b": "1"}


@needs(Ability.CHOWN)
def test_a_record_that_another_user_wrote_is_ignored(volume):
    unpack(volume, {"a": "1"})
    os.chown(volume / archives.RECORD, 1000, 1000)
    assert unpack(volume, {"a": "2"}) == ["a"]


def test_links_do_not_lead_out_of_the_volume(volume, tmp_path):
    outside = tmp_path / "outside"
    outside.mkdir()
    (volume / "directory").symlink_to(outside)
    (volume / "file").symlink_to(outside / "file")
    os.mkfifo(volume / "pipe")
    assert unpack(volume, {"directory/a": "1", "file": "1", "pipe": "1"}) == ["directory/a", "file", "pipe"]
    assert list(outside.iterdir()) == []


@pytest.mark.parametrize(
    ("name", "kind"),
    [("../a", tarfile.REGTYPE), ("/a", tarfile.REGTYPE), (archives.RECORD, tarfile.REGTYPE), ("a", tarfile.CHRTYPE)],
)
def test_an_invalid_member_is_rejected(volume, name, kind):
    with pytest.raises(VolumeDriverError, match="inside the volume"):
        unpack(volume, {name: ""}, type=kind)


def test_too_large_an_archive_is_rejected(volume, monkeypatch):
    monkeypatch.setattr(archives, "MAX_BYTES", 2048)
    with pytest.raises(VolumeDriverError, match="has more than"):
        unpack(volume, {"a": "1"})


def pod_volumes(volume, source, target, *, is_provisioned=False, readonly=False):
    spec = {"containers": [{"volumeMounts": [{"name": "data"}]}], "volumes": [{"name": "parts"}, {"name": "data"}]}
    pod = {"metadata": {"annotations": {"windlass.dev/unpack-volumes": "parts=data"}}, "spec": spec}
    assert used_volumes(pod) == spec["volumes"]
    parts = PodVolume({}, source, None, volume, Published(str(volume.with_name("parts"))))
    data = PodVolume({}, target, None, volume, Published(str(volume), readonly=readonly), is_provisioned)
    return PodVolumes(pod, {"parts": parts, "data": data})


async def test_a_conflict_is_reported_and_does_not_stop_the_pod(volume):
    events = []
    pack(volume, {"db": "1"})
    (volume / "db").write_text("container")
    entry = pod_volumes(volume, "projected", "persistentVolumeClaim", is_provisioned=True)
    await Unpacker(lambda _pod, *event: events.append(event)).fill(entry)
    ((kind, reason, message),) = events
    assert (kind, reason, "changed db;" in message) == ("Warning", "UnpackConflict", True)


@pytest.mark.parametrize(
    ("source", "target", "readonly"),
    [
        ("emptyDir", "emptyDir", False),
        ("secret", "hostPath", False),
        ("secret", "persistentVolumeClaim", False),
        ("secret", "emptyDir", True),
    ],
)
async def test_only_a_pods_own_storage_is_filled(volume, source, target, readonly):
    pack(volume, {"a": "1"})
    with pytest.raises(RuntimeDriverError, match="cannot unpack volume parts into data"):
        await Unpacker(print).fill(pod_volumes(volume, source, target, readonly=readonly))
    assert texts(volume) == {}


def test_link_that_the_storage_rejects_is_named(volume, monkeypatch):
    monkeypatch.setattr("pathlib.Path.symlink_to", Mock(side_effect=OSError(errno.EOPNOTSUPP, "not supported")))
    with pytest.raises(VolumeDriverError, match="'current' is a symbolic link, and the volume's storage has no links"):
        unpack(volume, {"current": ""}, type=tarfile.SYMTYPE, linkname="other")
