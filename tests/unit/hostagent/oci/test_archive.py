"""Reading image archives: both forms, names, and everything that is wrong with them."""

import gzip
import io
import json
import lzma
import tarfile
import zlib
from compression import zstd

import pytest

from tests.support.saved_images import Saved, docker_archive, entry, folder, layer, oci_archive
from windlass_oci import archive
from windlass_oci.archive import ArchiveError, ImageArchive, normal_name

LAYER = layer(folder("etc"), entry("etc/issue", b"hello"))
LIMIT = 1 << 24


def images_of(path, data, limit=LIMIT, **options):
    path.write_bytes(data)
    with ImageArchive.opened(path, limit=limit) as opened:
        return opened.images(**options)


@pytest.fixture
def path(tmp_path):
    return tmp_path / "image.tar"


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ("busybox", "busybox:latest"),
        ("busybox:1.36", "busybox:1.36"),
        ("docker.io/library/busybox", "busybox:latest"),
        ("library/busybox:2", "busybox:2"),
        ("docker.io/me/app:3", "me/app:3"),
        ("localhost:5000/app", "localhost:5000/app:latest"),
        ("registry.example/app@sha256:abc", "registry.example/app@sha256:abc"),
    ],
)
def test_names_are_as_docker_shows_them(given, expected):
    assert normal_name(given) == expected


def test_a_saved_image_is_described(path):
    (image,) = images_of(path, docker_archive(Saved([LAYER], ["app:1", "app:2"])))
    assert image.names == ["app:1", "app:2"]
    assert image.id.startswith("sha256:")
    assert len(image.layers) == 1


def test_an_oci_layout_is_described(path):
    saved = Saved([LAYER], ["app:1"])
    (image,) = images_of(path, oci_archive(saved))
    assert image.names == ["app:1"]
    assert image.id == images_of(path, docker_archive(saved))[0].id, "the same image has the same id in both forms"


def test_of_several_platforms_this_machines_is_taken(path):
    other = Saved([LAYER], ["app:other"], architecture="s390x")
    found = images_of(path, oci_archive(other, Saved([LAYER], ["app:mine"])))
    assert [name for image in found for name in image.names] == ["app:mine"]


@pytest.mark.parametrize("build", [docker_archive, oci_archive])
def test_another_architecture_is_accepted_only_without_a_choice(path, build):
    mislabelled = Saved([LAYER], architecture="s390x")
    (image,) = images_of(path, build(mislabelled), accept_mislabelled=True)
    with pytest.raises(ArchiveError, match="s390x"):
        images_of(path, build(mislabelled))
    assert image.platform == {"architecture": "s390x"}
    with pytest.raises(ArchiveError, match="the archive has no image for this platform"):
        images_of(path, build(mislabelled, Saved([LAYER], architecture="ppc64le")), accept_mislabelled=True)


def saved_with(rows, config=b'{"ROOTFS": {"Diff_IDs": []}}'):
    return layer(entry("c", config), entry("manifest.json", json.dumps(rows).encode()))


def test_keys_match_in_any_case(path):
    (image,) = images_of(path, saved_with([{"config": "c", "repotags": ["a:1"], "layers": None}]))
    assert image.names == ["a:1"]


@pytest.mark.parametrize(
    ("rows", "padding", "message"),
    [
        ([{"Config": "c", "RepoTags": ["a:1"] * 10_001}], "", "may have 10000 image names"),
        ([{"Config": "c", "RepoTags": ["a" * 600]}], "", "each of 512 characters"),
        ([{"Config": "c"}], [[]] * 150_000, "more than 200000 values"),
        ([{"Config": "c"}] * 100, "x" * 3_000_000, "too many manifests and configurations"),
        ([{"Config": "c"}] * 100, [0] * 150_000, "too many manifests and configurations"),
    ],
    ids=["names", "long name", "values", "repeated bytes", "repeated values"],
)
def test_documents_are_limited_together(path, rows, padding, message):
    with pytest.raises(ArchiveError, match=message):
        images_of(path, saved_with(rows, json.dumps({"rootfs": {}, "padding": padding}).encode()))


@pytest.mark.parametrize("pack", [gzip.compress, lzma.compress, zstd.compress], ids=["gzip", "xz", "zstd"])
def test_an_archive_that_is_packed_as_a_whole(path, pack):
    (image,) = images_of(path, pack(docker_archive(Saved([LAYER]))))
    assert image.names == ["app:1"]
    assert [entry.name for entry in path.parent.iterdir()] == ["image.tar"]


@pytest.mark.parametrize("pack", [bytes, gzip.compress, zstd.compress], ids=["plain", "gzip", "zstd"])
def test_a_layer_is_unpacked_and_hashed(path, pack):
    path.write_bytes(docker_archive(Saved([LAYER], pack=pack)))
    with ImageArchive.opened(path, limit=LIMIT) as opened:
        (image,) = opened.images()
        stream = opened.open_layer(image.layers[0])
        assert stream.read(len(LAYER)) == LAYER
        stream.drain()
        assert f"sha256:{stream.hash.hexdigest()}" == image.layers[0].diff_id


def test_an_old_archive_that_links_equal_layers(path):
    """Older versions of Docker save a layer once and link to it."""
    saved = Saved([LAYER, LAYER])
    config = saved.image_config
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        members = {
            "one/layer.tar": LAYER,
            "c.json": config,
            "manifest.json": json.dumps(
                [{"Config": "c.json", "RepoTags": None, "Layers": ["one/layer.tar", "two/layer.tar"]}]
            ).encode(),
        }
        for name, data in members.items():
            info, _ = entry(name, data)
            tar.addfile(info, io.BytesIO(data))
        tar.addfile(entry("two/layer.tar", kind=tarfile.SYMTYPE, link="../one/layer.tar")[0])
    (image,) = images_of(path, out.getvalue())
    assert image.layers[0] == image.layers[1]
    assert image.names == []


def broken_archives():
    good = docker_archive(Saved([LAYER]))
    yield "empty", b""
    yield "text", b"this is no archive\n" * 100
    yield "zeros", bytes(10240)
    yield "cut", good[: len(good) // 3]
    yield "a tar of something else", layer(entry("readme", b"hello"))
    yield "gzip of nothing", gzip.compress(b"")
    yield "cut gzip", gzip.compress(good)[:200]
    yield "no json", layer(entry("manifest.json", b"{"))
    yield "json of another shape", layer(entry("manifest.json", b'{"a": 1}'))
    yield "deep json", layer(entry("manifest.json", b"[" * 200_000))
    yield (
        "a configuration that is not there",
        layer(entry("manifest.json", json.dumps([{"Config": "../../etc/passwd", "Layers": []}]).encode())),
    )
    yield (
        "an index with a digest of another kind",
        layer(entry("index.json", json.dumps({"manifests": [{"digest": "md5:../../x"}]}).encode())),
    )


@pytest.mark.parametrize("data", [pytest.param(data, id=name) for name, data in broken_archives()])
def test_a_file_that_is_not_an_image_archive_is_rejected(path, data):
    """Whatever it is, it is one clear error."""
    with pytest.raises(ArchiveError):
        images_of(path, data)


def test_a_recursive_index_is_rejected(path):
    body = b""
    index = {"manifests": [{"digest": "sha256:" + "0" * 64}]}
    members = [
        entry("index.json", json.dumps(index).encode()),
        entry(f"blobs/sha256/{'0' * 64}", json.dumps(index).encode()),
    ]
    with pytest.raises(ArchiveError):
        images_of(path, layer(*members))
    assert body == b""


def test_a_blob_with_the_wrong_digest_is_rejected(path):
    """A mismatch never runs."""
    data = oci_archive(Saved([LAYER])).replace(b'"schemaVersion": 2, "config"', b'"schemaVersion": 3, "config"')
    with pytest.raises(ArchiveError, match="digest mismatch: blob"):
        images_of(path, data)


def test_a_packed_bomb_is_cut_off(path):
    """More than the limit is not unpacked, whatever the headers say."""
    with pytest.raises(ArchiveError, match="unpacked data exceeds the limit"):
        images_of(path, gzip.compress(bytes(1 << 22)), limit=1 << 20)


def test_a_header_is_not_read_into_memory(path):
    """A long name of a gigabyte is refused by its declared size."""
    info = tarfile.TarInfo("././@LongLink")
    info.type, info.size = tarfile.GNUTYPE_LONGNAME, 1 << 30
    with pytest.raises(ArchiveError, match=r"tar header of .* exceeds the limit"):
        images_of(path, info.tobuf(tarfile.GNU_FORMAT) + bytes(10240))


def test_too_many_members(path, monkeypatch):
    monkeypatch.setattr(archive, "MAX_MEMBERS", 10)
    with pytest.raises(ArchiveError, match="more than 10 files"):
        images_of(path, layer(*(entry(f"f{n}") for n in range(20))))


@pytest.mark.parametrize(
    "pack",
    [
        lambda data: b"\x28\xb5\x2f\xfd" + data,
        lambda data: zstd.compress(data)[:-1],
        lambda data: zstd.compress(data) + b"not a frame",
    ],
    ids=["header", "truncated", "trailing data"],
)
def test_damaged_zstd_is_an_archive_error(path, pack):
    path.write_bytes(docker_archive(Saved([LAYER], pack=pack)))
    with ImageArchive.opened(path, limit=LIMIT) as opened, pytest.raises(ArchiveError, match="cannot be unpacked"):
        opened.open_layer(opened.images()[0].layers[0]).drain()


def test_random_damage_is_an_archive_error(path):
    """Every damaged byte ends in an image or in one kind of error."""
    good = docker_archive(Saved([LAYER]))
    step = max(1, len(good) // 400)
    for at in range(0, len(good), step):
        damaged = bytearray(good)
        damaged[at] ^= 0x55
        try:
            images_of(path, bytes(damaged))
        except ArchiveError:
            continue
        assert zlib.crc32(damaged)
