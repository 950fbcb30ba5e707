"""Saved images on their way to Docker's loader, and credentials on their way to a registry."""

import gzip
import json
import tarfile

import pytest

from tests.support.saved_images import Saved, docker_archive, entry, layer, oci_archive
from windlass.plugin.interfaces.runtime import Image, RegistryAuth
from windlass_oci.archive import ArchiveError
from windlass_runtime.docker import images
from windlass_runtime.owned_images import OwnedImages
from windlass_runtime.saved import loadable


@pytest.mark.parametrize(
    ("auth", "expected"),
    [
        (None, None),
        (RegistryAuth(server_address="r"), None),
        (RegistryAuth("u", "p", server_address="*"), {"username": "u", "password": "p", "serveraddress": "r"}),
        (RegistryAuth("u", "p", "t", "r"), {"identitytoken": "t", "serveraddress": "r"}),
    ],
)
def test_credentials(auth, expected):
    assert images.auth_config(auth, "r") == expected


def test_loaded_names_are_parsed():
    assert images.loaded_names("Loaded image: app:1\nLoaded image ID: sha256:0\nother\n") == ["app:1", "sha256:0"]


def test_the_user_of_an_image():
    store = images.Images(None, OwnedImages(None))
    assert store._image({"Id": "i", "Config": {"User": "app:web"}}).user == "app:web"
    assert store._image({"Id": "i", "Size": 3, "RepoTags": None}).user == ""


@pytest.mark.parametrize(
    ("name", "tags"),
    [("docker.io/library/app", ["app:latest"]), ("r:5000/app:1@sha256:0", ["r:5000/app@sha256:0"]), ("other", [])],
)
def test_a_pull_claims_only_the_tag_that_it_named(name, tags):
    assert images.tags_for([name], Image("i", ("app:latest", "mine:1", "r:5000/app@sha256:0"), 1)) == tags


def test_a_users_tag_stays_the_users_when_a_pull_moves_it():
    owned = OwnedImages(None)
    owned.add({"built": ["app:latest"]}, {"pulled": ["app:latest"]})
    assert not owned.is_collectable("built", [])
    assert not owned.is_collectable("pulled", ["app:latest"])
    assert owned.is_collectable("pulled", [])


def test_our_tag_stays_ours_when_a_pull_moves_it():
    owned = OwnedImages(None)
    owned.add({}, {"old": ["app:latest"]})
    owned.add({"old": ["app:latest"]}, {"new": ["app:latest"]})
    assert owned.is_collectable("old", [])
    assert owned.is_collectable("new", ["app:latest"])


@pytest.mark.parametrize("content", ["", "[1]", '{"i": 1}'])
def test_a_damaged_record_owns_nothing(tmp_path, content):
    (tmp_path / "images.json").write_text(content)
    assert OwnedImages(tmp_path / "images.json").ids() == set()


IMAGE = Saved([layer(entry("file", b"content"))])


def test_a_docker_archive_is_sent_unchanged(tmp_path):
    whole = docker_archive(IMAGE)
    (tmp_path / "a.tar").write_bytes(whole)
    with loadable(str(tmp_path / "a.tar")) as data:
        assert data.read() == whole


def test_an_oci_layout_gets_dockers_index(tmp_path):
    """Older daemons load only what `docker save` writes; the configuration stays byte by byte, for the image's id."""
    (tmp_path / "a.tar").write_bytes(oci_archive(IMAGE))
    with loadable(str(tmp_path / "a.tar")) as data, tarfile.open(fileobj=data) as tar:
        (row,) = json.load(tar.extractfile("manifest.json"))
        assert row["RepoTags"] == ["app:1"]
        assert tar.extractfile(row["Config"]).read() == IMAGE.image_config
        assert [gzip.decompress(tar.extractfile(name).read()) for name in row["Layers"]] == IMAGE.layers


def test_a_shared_layer_is_converted_once(tmp_path):
    (tmp_path / "a.tar").write_bytes(oci_archive(IMAGE, Saved(IMAGE.layers * 3, ["other:1"])))
    with loadable(str(tmp_path / "a.tar")) as data, tarfile.open(fileobj=data) as tar:
        assert sum(name.endswith(".layer") for name in tar.getnames()) == 1


A, B = (f"sha256:{digit * 64}" for digit in "ab")


@pytest.mark.parametrize(
    ("name", "repo_digests", "expected"),
    [
        ("nginx:1", [f"r.example/nginx@{A}", f"nginx@{B}"], f"docker.io/library/nginx@{B}"),
        ("retagged:1", [f"r.example/nginx@{A}"], f"r.example/nginx@{A}"),
        (f"nginx:1@{B}", [f"nginx@{A}", f"nginx@{B}"], f"docker.io/library/nginx@{B}"),
        ("built:1", ["<none>@<none>"], ""),
    ],
)
def test_reference_of_a_containers_image(name, repo_digests, expected):
    assert images.reference_of(name, repo_digests) == expected


@pytest.mark.parametrize("content", [b"", b"junk" * 1000])
def test_what_is_no_archive(tmp_path, content):
    (tmp_path / "a.tar").write_bytes(content)
    with pytest.raises(ArchiveError), loadable(str(tmp_path / "a.tar")):
        raise AssertionError("accepted")
