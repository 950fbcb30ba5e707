"""A copy from a laptop, from the user's directory to what the host agent unpacks."""

import base64
import os
import random
import stat

import pytest

from tests.support.compose import of_kind, translated
from tests.support.needs import needs
from windlass.plugin.hostfs.privileges import Ability
from windlass_compose.translation import TranslationError
from windlass_compose.translation.storage import copies
from windlass_hostagent.pods.volumes.archives import unpack


@pytest.fixture
def conf(tmp_path):
    (tmp_path / "shop/conf/sub").mkdir(parents=True)
    (tmp_path / "shop/conf/sub/a.conf").write_text("a")
    for name, mode in (("", 0o755), ("sub", 0o755), ("sub/a.conf", 0o644)):
        (tmp_path / "shop/conf" / name).chmod(mode)
    return tmp_path / "shop/conf"


def translate(conf, mount="./conf:/conf:ro"):
    translation = translated({"services": {"web": {"image": "a", "volumes": [mount]}}}, conf.parent)
    return translation, of_kind(translation, "Deployment")["web"]["spec"]["template"]


def unpacked(conf, mount):
    """Return the directory that the container would see."""
    translation, template = translate(conf, mount)
    archive, target = template["metadata"]["annotations"]["windlass.dev/unpack-volumes"].split("=")
    (projected,) = (volume["projected"] for volume in template["spec"]["volumes"] if volume["name"] == archive)
    parts, volume = conf.parent.with_name("parts"), conf.parent.with_name("volume")
    parts.mkdir()
    volume.mkdir()
    for secret in (source["secret"] for source in projected["sources"]):
        data = translation.uploads.get(secret["name"]) or of_kind(translation, "Secret")[secret["name"]]["data"]
        (parts / secret["items"][0]["path"]).write_bytes(base64.b64decode(data["part"]))
    assert unpack(str(parts), str(volume)) == []
    (used,) = template["spec"]["containers"][0]["volumeMounts"]
    assert (used["name"], used.get("readOnly", False)) == (target, mount.endswith(":ro"))
    assert template["spec"]["nodeSelector"] == {"windlass.dev/unpack-volumes": "true"}
    return volume / used["subPath"]


def listing(root):
    def content(path):
        return path.readlink() if path.is_symlink() else path.is_file() and path.read_bytes()

    return {path.relative_to(root): (path.lstat().st_mode, content(path)) for path in (root, *root.rglob("*"))}


@pytest.mark.parametrize("mount", ["./conf:/conf:ro", "./conf:/conf"])
def test_a_copy_is_the_directory(conf, tmp_path, mount):
    (conf / "empty").mkdir(mode=0o700)
    (conf / "key").touch(mode=0o600)
    (conf / "large").write_bytes(random.Random(0).randbytes(2_200_000))
    (conf / "inner").symlink_to("sub")
    (tmp_path / "private").write_text("private")
    (conf / "outer").symlink_to(tmp_path / "private")
    expected = listing(conf)
    os.mkfifo(conf / "pipe")
    assert listing(unpacked(conf, mount)) == expected


def test_a_single_file_is_writable(conf):
    assert unpacked(conf, "./conf/sub/a.conf:/a.conf").read_text() == "a"


@needs(Ability.CHOWN)
def test_a_private_file_keeps_its_owner(conf):
    os.chown(conf / "sub/a.conf", 999, 998)
    (conf / "sub/a.conf").chmod(0o640)
    status = unpacked(conf, "./conf/sub/a.conf:/key:ro").stat()
    assert (status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)) == (999, 998, 0o640)


def test_plain_files_need_only_a_secret(conf):
    (conf / "sub/a.conf").chmod(0o555)
    _, template = translate(conf)
    (item,) = template["spec"]["volumes"][0]["secret"]["items"]
    assert (item["path"], item["mode"]) == ("files/sub/a.conf", 0o555)
    assert template["spec"]["containers"][0]["volumeMounts"][0]["subPath"] == "files"
    assert "nodeSelector" not in template["spec"]


def test_only_a_change_of_the_files_redeploys(conf):
    (conf / "empty").mkdir()
    _, first = translate(conf)
    os.utime(conf / "sub/a.conf", (0, 0))
    assert translate(conf)[1] == first
    (conf / "sub/a.conf").write_text("b")
    assert translate(conf)[1] != first


@pytest.mark.parametrize("limit", ["MAX_COPY_BYTES", "MAX_ARCHIVE_BYTES"])
def test_too_large_a_copy_is_rejected(conf, monkeypatch, limit):
    monkeypatch.setattr(copies, limit, 50)
    with pytest.raises(TranslationError, match=r"\./conf cannot be copied: .* apply the project on a node"):
        translate(conf, "./conf:/conf")
