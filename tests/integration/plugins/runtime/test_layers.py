"""Unpacking layers: what they hold arrives, and nothing leaves its directory. Needs root: owners, overlays."""

import gzip
import json
import os
import stat
import tarfile
import tracemalloc

import pytest

from tests.support.odd_layers import header, pax, sparse, sparse_content
from tests.support.saved_images import Saved, docker_archive, entry, folder, layer, oci_archive
from windlass.errors import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass_oci.archive import ArchiveError
from windlass_runtime.linux import syscalls
from windlass_runtime.process.images import budget, layers, unpack
from windlass_runtime.process.images.store import ImageStore
from windlass_runtime.process.translate import Settings, container_record

pytestmark = pytest.mark.root
SYM, LNK = tarfile.SYMTYPE, tarfile.LNKTYPE


@pytest.fixture
def store(tmp_path):
    store = ImageStore(tmp_path / "state")
    store.prepare()
    return store


@pytest.fixture
def load(store, tmp_path):
    def load(*images, build=docker_archive):
        path = tmp_path / "image.tar"
        path.write_bytes(build(*images))
        return store.load(path)

    return load


def top(store, image="app:1"):
    return store.layers_dir / store.find(image).layers[-1]


def tree(directory):
    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*"))


def leftovers(store):
    return [path.name for path in [*store.layers_dir.iterdir(), *(store.root / "images").iterdir()]]


def test_a_layer_arrives_as_it_was_packed(store, load):
    load(
        Saved(
            [
                layer(
                    folder("bin", mode=0o700),
                    entry("./bin/tool", b"x" * 5000, mode=0o4755, uid=7),
                    entry("bin/link", kind=SYM, link="/bin/tool"),
                    entry("bin/hard", kind=LNK, link="bin/tool", mode=0o4755, uid=7),
                    entry("run/pipe", kind=tarfile.FIFOTYPE),
                    entry("made/below/file", b"1"),
                )
            ]
        )
    )
    root = top(store)
    tool = (root / "bin/tool").stat()
    assert (stat.S_IMODE(tool.st_mode), tool.st_uid, tool.st_size, tool.st_nlink) == (0o4755, 7, 5000, 2)
    assert stat.S_IMODE((root / "bin").stat().st_mode) == 0o700
    assert (root / "bin/link").readlink().as_posix() == "/bin/tool"
    assert stat.S_ISFIFO((root / "run/pipe").stat().st_mode)
    assert (root / "made/below/file").read_text() == "1"


def test_file_capabilities_stay(store, load):
    value = bytes.fromhex("0100000200040000000000000000000000000000")
    records = {"SCHILY.xattr.security.capability": value.decode(errors="surrogateescape")}
    load(Saved([layer(entry("ping", b"x", mode=0o755, pax=records))]))
    assert os.getxattr(top(store) / "ping", "security.capability") == value


def merged_tree(store, tmp_path):
    for name in ("merged", "upper", "work"):
        (tmp_path / name).mkdir()
    lower = ":".join(str(store.layers_dir / name) for name in store.find("app:1").lower.split(":"))
    options = f"lowerdir={lower},upperdir={tmp_path}/upper,workdir={tmp_path}/work"
    syscalls.mount("overlay", str(tmp_path / "merged"), "overlay", data=options)
    try:
        return tree(tmp_path / "merged")
    finally:
        syscalls.unmount(str(tmp_path / "merged"))


@pytest.mark.parametrize(
    ("above", "expected"),
    [
        ("app/.wh.old app/new", "app app/lib app/lib/old app/new"),
        ("app/.wh..wh..opq app/main", "app app/main"),
        ("app/.env app/.wh..wh..opq app/main", "app app/.env app/main"),
        ("app/lib/new app/old app/.wh..wh..opq", "app app/lib app/lib/new app/old"),
        ("app/new/.wh.old app/.wh.lib", "app app/new app/old"),
        ("app/old app/.wh.old app/.wh.lib", "app app/old"),
        ("app/.wh.old app/old app/.wh.lib", "app app/old"),
        ("app/lib/new .wh.app", "app app/lib app/lib/new"),
        (".wh.app app/lib/new", "app app/lib app/lib/new"),
        ("app/.wh.old .wh.app", ""),
    ],
)
def test_whiteouts_hide_only_lower_layers(store, load, tmp_path, above, expected):
    below = layer(entry("app/old"), entry("app/lib/old"), entry("link", kind=SYM, link="/app"))
    load(Saved([below, layer(*map(entry, above.split()))]))
    assert merged_tree(store, tmp_path) == [*expected.split(), "link"]


def test_the_umask_does_not_change_an_image(store, load):
    previous = os.umask(0o077)
    try:
        load(Saved([layer(entry("implied/file"))]))
    finally:
        os.umask(previous)
    assert [stat.S_IMODE((top(store) / name).stat().st_mode) for name in ("implied", "implied/file")] == [0o755, 0o644]


def test_equal_layers_are_stored_once(store, load):
    base = layer(entry("base", b"x" * 1000))
    load(Saved([base, layer(entry("one", b"1"))], ["one:1"]), Saved([base, layer(entry("two", b"2"))], ["two:1"]))
    assert store.find("one:1").layers[0] == store.find("two:1").layers[0]
    assert len([p for p in store.layers_dir.iterdir() if p.is_dir()]) == 3
    assert store.find("one:1").size == 1001


def test_images_are_listed_with_all_their_names(store, load):
    assert load(Saved([layer(entry("f", b"12345"))], ["a:1", "docker.io/library/b"])) == ["a:1", "b:latest"]
    (image,) = store.describe()
    assert sorted(image.repo_tags) == ["a:1", "b:latest"]
    assert image.size_bytes == 5
    assert store.find(image.id).size == 5
    assert store.find("b").id == store.find("docker.io/library/b:latest").id == image.id


def test_an_image_without_a_name_has_its_id(store, load):
    (name,) = load(Saved([layer(entry("f", b"1"))], []))
    assert store.find(name).id == name


def test_removal_deletes_unused_layers(store, load):
    base = layer(entry("base", b"x"))
    load(Saved([base, layer(entry("one", b"1"))], ["one:1"]), Saved([base, layer(entry("two", b"2"))], ["two:1"]))
    base_id, two_id = store.find("two:1").layers
    store.remove("two:1", in_use=[two_id])
    assert {p.name for p in store.layers_dir.iterdir() if p.is_dir()} >= {base_id, two_id}
    store.remove("one:1", in_use=[])
    assert list(store.layers_dir.iterdir()) == []
    store.remove("one:1", in_use=[])


def test_the_hosts_own_files_are_no_image_to_remove(store):
    store.remove("host", in_use=[])
    assert store.find("host").lower == "/"


def test_an_oci_layout_runs_the_same_way(store, load):
    load(Saved([layer(entry("f", b"1"))]), build=oci_archive)
    assert tree(top(store)) == ["f"]


LIMIT = 2_000_000


def hostile():
    yield "hard link out", [entry("evil", kind=LNK, link="../../../../etc/passwd")]
    yield "hard link to nothing", [entry("evil", kind=LNK, link="no/such")]
    yield "whiteout of dots", [entry(".wh...", b"")]
    yield "deep", [entry("/".join("d" * 300), b"x")]
    yield "sparse terabyte", [entry("big", size=1 << 40)]
    yield "unknown kind", [entry("x", kind=b"Z")]
    yield "more than fits", [entry("big", b"x" * LIMIT)]
    yield "empty files", [entry(f"f{n}") for n in range(LIMIT // 4000)]
    yield "implied directories", [entry(f"{n}/{'d/' * 100}f") for n in range(LIMIT // 400_000)]
    yield "deep through a symlink", [entry("a", kind=SYM, link="d/" * 1500), entry("a/f")]
    yield "symlink loop", [entry("a", kind=SYM, link="a"), entry("a/f")]
    yield "attributes", [entry(f"f{n}", pax={f"SCHILY.xattr.user.{k}": "v" for k in range(30)}) for n in range(30)]
    yield "owner out of range", [entry("f", uid=1 << 32)]


@pytest.mark.parametrize("entries", [pytest.param(entries, id=name) for name, entries in hostile()])
def test_a_hostile_layer_is_rejected_and_leaves_nothing(tmp_path, entries):
    store = ImageStore(tmp_path / "state", LIMIT)
    store.prepare()
    path = tmp_path / "image.tar"
    path.write_bytes(
        docker_archive(
            Saved(
                [
                    layer(*((info, data if len(data) == info.size else b"") for info, data in entries))
                    if entries[0][0].size < 1 << 30
                    else entries[0][0].tobuf(tarfile.GNU_FORMAT)
                ]
            )
        )
    )
    with pytest.raises(ArchiveError):
        store.load(path)
    assert leftovers(store) == []
    assert not (tmp_path / "evil").exists()


@pytest.mark.parametrize(
    "entries",
    [
        pytest.param([entry("a", kind=SYM, link="/"), entry("a/evil", b"x")], id="symlink to the root, then a write"),
        pytest.param(
            [entry("a", kind=SYM, link="../../../.."), entry("a/evil", b"x")], id="symlink with dots, then a write"
        ),
        pytest.param([entry("/evil", b"x")], id="an absolute name"),
        pytest.param([entry("../evil", b"x")], id="dots"),
        pytest.param([folder("a"), entry("a/../../evil", b"x")], id="dots inside"),
        pytest.param([entry("f", b"x"), entry("evil", kind=LNK, link="../../f")], id="a hard link with dots"),
    ],
)
def test_what_points_outside_lands_inside(store, load, entries):
    """As a process with the layer as its root would see it."""
    load(Saved([layer(*entries)]))
    assert (top(store) / "evil").read_text() == "x"
    assert not os.path.lexists("/evil")


def test_a_symlink_is_replaced_not_followed(store, load, tmp_path):
    """Symlink, then a file of the same name."""
    victim = tmp_path / "victim"
    victim.write_text("safe")
    load(Saved([layer(entry("f", kind=SYM, link=str(victim)), entry("f", b"mine"))]))
    assert victim.read_text() == "safe"
    assert (top(store) / "f").read_text() == "mine"


def test_attributes_of_a_link_do_not_reach_its_target(store, load, tmp_path):
    victim = tmp_path / "victim"
    victim.touch()
    before = victim.stat()
    fields = {"mode": 0o777, "uid": 7, "pax": {"SCHILY.xattr.user.a": "b"}}
    load(Saved([layer(entry("s", kind=SYM, link=str(victim), **fields), entry("h", kind=LNK, link="s", **fields))]))
    assert victim.stat() == before
    assert os.listxattr(victim) == []


def test_every_type_keeps_its_mode_and_time(store, load):
    fields = {"mode": 0o751, "mtime": 1000}
    tar = b"".join(
        [
            header("d", tarfile.DIRTYPE, **fields),
            header("d/fifo", tarfile.FIFOTYPE, **fields),
            header("d/tty", tarfile.CHRTYPE, devmajor=4, devminor=1, **fields),
            header("d/hard", LNK, linkname="d/tty", **fields),
            header("d/soft", SYM, linkname="nowhere", **fields),
        ]
    )
    load(Saved([b"", tar]))
    found = {path.name: path.lstat() for path in top(store).rglob("*")}
    assert {name: stat.filemode(info.st_mode) for name, info in found.items()} == {
        "d": "drwxr-x--x",
        "fifo": "prwxr-x--x",
        "tty": "crwxr-x--x",
        "hard": "crwxr-x--x",
        "soft": "lrwxrwxrwx",
    }
    assert {info.st_mtime for info in found.values()} == {1000}
    assert found["hard"].st_rdev == os.makedev(4, 1)


def test_a_sparse_file_has_its_content(store, load):
    load(Saved([sparse("s", "1.0")]))
    assert (top(store) / "s").read_bytes() == sparse_content()


def test_an_implied_directory_replaces_a_lower_layers_symlink(store, load, tmp_path):
    below = layer(folder("app", mode=0o711), entry("link", kind=SYM, link="/app"))
    load(Saved([below, layer(entry("link/new"))]))
    assert merged_tree(store, tmp_path) == ["app", "link", "link/new"]
    assert stat.S_IMODE((top(store) / "link").stat().st_mode) == 0o711


def multiplied():
    half = layer(entry("big", bytes(LIMIT // 2)))
    yield "layers", [Saved([half, half])]
    yield "hard links to a lower layer", [Saved([half, layer(entry("copy", kind=LNK, link="big"))])]
    yield "images", [Saved([layer(entry(name)), half], [f"{name}:1"]) for name in "ab"]
    yield "names", [Saved([], [f"app:{n}" for n in range(20)], {"Env": ["x" * (LIMIT // 10)]})]
    yield "holes", [Saved([pax(("GNU.sparse.size", 1 << 40), ("GNU.sparse.map", "0,0")) + header("f")])]


@pytest.mark.parametrize("images", [pytest.param(images, id=name) for name, images in multiplied()])
def test_the_size_limit_cannot_be_multiplied(store, load, images):
    store.max_bytes = LIMIT
    with pytest.raises(ArchiveError, match="max_image_bytes"):
        load(*images)
    assert leftovers(store) == []


def test_entries_are_limited_across_layers_that_the_node_has(store, load, monkeypatch):
    monkeypatch.setattr(budget, "MAX_IMAGE_ENTRIES", 15)
    files = layer(*(entry(f"f{n}") for n in range(10)))
    load(Saved([files]))
    with pytest.raises(ArchiveError, match="more than 15 files"):
        load(Saved([files, files]))


def test_an_import_does_not_use_the_last_free_space(store, load):
    syscalls.mount("tmpfs", str(store.layers_dir), "tmpfs", data="size=40m")
    try:
        (store.layers_dir / ".other").write_bytes(bytes(36 << 20))
        with pytest.raises(RuntimeDriverError, match="no space left"):
            load(Saved([layer(entry("f", bytes(7 << 19)))]))
    finally:
        syscalls.unmount(str(store.layers_dir))


def test_a_mislabelled_image_is_imported_but_does_not_replace_a_native_one(store, load):
    mislabelled = Saved([layer(entry("foreign"))], architecture="s390x")
    assert load(mislabelled) == load(mislabelled) == ["app:1"]
    load(Saved([layer(entry("native"))]))
    with pytest.raises(ArchiveError, match="labelled linux/s390x, so it does not replace"):
        load(mislabelled)
    assert tree(top(store)) == ["native"]


@pytest.mark.long
def test_long_paths_are_not_kept_in_memory(store, tmp_path):
    above = "/".join(["d" * 250] * 12)
    tar = layer(*(folder(f"{above}/{number:0250}") for number in range(3000)))
    (tmp_path / "image.tar").write_bytes(docker_archive(Saved([tar], pack=gzip.compress)))
    tracemalloc.start()
    try:
        store.load(tmp_path / "image.tar")
        assert tracemalloc.get_traced_memory()[1] < 6 << 20  # the paths have 10 MB
    finally:
        tracemalloc.stop()
    store.remove("app:1", ())
    assert leftovers(store) == []


def test_a_configuration_of_the_wrong_type_is_not_imported(store, load):
    with pytest.raises(ArchiveError, match=r"configuration of app:1 is invalid: `config\.Cmd` must be a list"):
        load(Saved([layer(entry("f"))], config={"Cmd": "sh"}))
    assert leftovers(store) == []


def test_a_configuration_that_a_release_stored_is_read_by_the_same_rules(store, load):
    """Version 0.2.0 stored the table as it came."""
    load(Saved([layer(entry("f"))]))
    (path,) = store.root.glob("images/*/image.json")
    record = json.loads(path.read_text())
    del record["platform"]
    path.write_text(json.dumps({**record, "config": {"user": "1000"}}))
    assert store.find("app:1").config == {"User": "1000"}
    path.write_text(json.dumps({**record, "config": {"User": 1000}}))
    with pytest.raises(RuntimeDriverError, match="`User` must be a string"):
        container_record(ContainerConfig(name="main", attempt=0, image="app:1"), store.find("app:1"), {}, Settings())
    store.remove("app:1", ())
    assert leftovers(store) == []


def test_too_many_entries(store, load, monkeypatch):
    """A million entries are cut off at the bound."""
    monkeypatch.setattr(unpack, "MAX_ENTRIES", 10)
    with pytest.raises(ArchiveError, match="more than 10 entries"):
        load(Saved([layer(*(entry(f"f{n}") for n in range(20)))]))
    assert leftovers(store) == []


def test_a_wrong_digest_never_becomes_an_image(store, load):
    with pytest.raises(ArchiveError, match="layer digest mismatch"):
        load(Saved([layer(entry("f", b"1")), layer(entry("g", b"2"))], wrong_digest=True))
    assert store.find("app:1") is None


def test_a_full_disk_is_named(store, load, monkeypatch):
    def full(*_args):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(unpack.os, "write", full)
    with pytest.raises(RuntimeDriverError, match="no space left"):
        load(Saved([layer(entry("f", b"1"))]))
    monkeypatch.undo()
    assert leftovers(store) == []


def test_what_a_killed_import_left_is_removed(store):
    (store.layers_dir / ".half" / "upper").mkdir(parents=True)
    store.prepare()
    assert leftovers(store) == []


def test_many_layers(store, load):
    """The kernel takes one page of mount options; images have up to 127 layers."""
    load(Saved([layer(entry(f"f{n}", b"x")) for n in range(100)]))
    image = store.find("app:1")
    assert len(image.layers) == 100
    assert len(image.lower) < 4096 - 300


@pytest.mark.parametrize("record", [None, ""], ids=["never written", "cut short"])
def test_a_layer_without_a_record_is_imported_again(store, load, record):
    image = Saved([layer(entry("file", b"whole"))])
    load(image)
    (top(store) / "file").write_bytes(b"")
    path = top(store).with_suffix(".json")
    path.unlink()
    if record is not None:
        path.write_text(record)
    store.prepare()
    load(image)
    assert (top(store) / "file").read_bytes() == b"whole"


def test_a_layer_that_was_half_removed_is_imported_again(store, load, monkeypatch):
    image = Saved([layer(entry("file", b"whole"), entry("other", b"1"))])
    load(image)
    directory, rmtree = top(store), layers.remove_tree

    def die_half_way(path):
        if path == directory:
            (path / "file").unlink()
            raise SystemExit
        rmtree(path)

    with monkeypatch.context() as patch:
        patch.setattr(layers, "remove_tree", die_half_way)
        with pytest.raises(SystemExit):
            store.remove("app:1", ())
    store.prepare()
    load(image)
    assert tree(top(store)) == ["file", "other"]
