import io
import tarfile

import pytest

from tests.support.saved_images import entry, folder, layer
from windlass_run.extraction import Extraction


def link(name, target, kind=tarfile.SYMTYPE):
    return entry(name, kind=kind, link=target)


@pytest.fixture
def outside(tmp_path):
    """A directory beside the output, which must stay as it is."""
    (tmp_path / "outside").mkdir()
    (tmp_path / "outside/file").write_text("mine")
    yield tmp_path / "outside"
    assert {path.name for path in tmp_path.iterdir()} <= {"out", "outside"}
    assert [(path.name, path.read_text(), path.stat().st_nlink) for path in (tmp_path / "outside").iterdir()] == [
        ("file", "mine", 1)
    ]


def names_in(directory):
    return [path.name for path in (directory / "out").iterdir()]


def unpack(directory, *members, prefix=()):
    extraction = Extraction(directory / "out")
    extraction.unpack(io.BytesIO(layer(*members)), prefix)
    return extraction


def test_files_links_and_empty_directories_arrive(tmp_path):
    members = folder("."), folder("./empty"), entry("./a/b", b"text", mode=0o4755), folder("./lost+found")
    done = unpack(tmp_path, *members, link("latest", "a"), link("c", "./a/b", tarfile.LNKTYPE), prefix=["7"])
    top = tmp_path / "out/7"
    assert sorted(path.name for path in top.iterdir()) == ["a", "c", "empty", "latest"]
    assert ((top / "latest/b").read_text(), (top / "c").read_text(), done.skipped) == ("text", "text", [])
    assert (top / "a/b").stat().st_mode & 0o7777 == 0o755


@pytest.mark.parametrize(
    "member",
    [
        entry("../outside/file", b"x"),
        entry("a/../../outside/new", b"x"),
        entry("/absolute", b"x"),
        link("up", "../outside"),
        link("root", "/etc"),
        link("hard", "../outside/file", tarfile.LNKTYPE),
        entry("pipe", kind=tarfile.FIFOTYPE),
        entry("device", kind=tarfile.CHRTYPE),
        entry("n" * 300, b"x"),
    ],
)
def test_what_could_leave_the_directory_is_skipped_and_the_rest_arrives(tmp_path, outside, member):
    done = unpack(tmp_path, member, entry("good", b"x"))
    assert (len(done.skipped), names_in(tmp_path)) == (1, ["good"])


def test_local_links_are_never_followed(tmp_path, outside):
    (tmp_path / "out").mkdir()
    (tmp_path / "out/directory").symlink_to(outside)
    (tmp_path / "out/symbolic").symlink_to(outside / "file")
    (tmp_path / "out/hard").hardlink_to(outside / "file")
    through = entry("directory/file", b"x"), folder("directory/new"), link("copy", "directory/file", tarfile.LNKTYPE)
    indirect = link("second", "directory"), entry("second/file", b"x")
    done = unpack(tmp_path, *through, *indirect, entry("symbolic", b"x"), entry("hard", b"x"))
    assert len(done.skipped) == 4
    assert (tmp_path / "out/symbolic").read_text() == (tmp_path / "out/hard").read_text() == "x"


def test_a_local_directory_is_not_replaced_by_a_file(tmp_path):
    unpack(tmp_path, entry("model/weights", b"old"))
    assert unpack(tmp_path, entry("model", b"new")).skipped == ["model: a local file, directory or link is in its way"]
    assert names_in(tmp_path) == ["model"]


def test_a_cut_archive_leaves_the_earlier_file_whole(tmp_path):
    unpack(tmp_path, entry("model", b"old"))
    with pytest.raises(tarfile.TarError):
        Extraction(tmp_path / "out").unpack(io.BytesIO(layer(entry("model", bytes(50_000)))[:20_000]))
    assert [(path.name, path.read_text()) for path in (tmp_path / "out").iterdir()] == [("model", "old")]


def test_a_full_disk_is_an_error(tmp_path, monkeypatch):
    def fill(*_):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr("shutil.copyfileobj", fill)
    with pytest.raises(OSError, match="No space"):
        unpack(tmp_path, entry("model", b"new"))
    assert names_in(tmp_path) == []


def test_a_local_file_that_differs_is_kept_elsewhere(tmp_path):
    unpack(tmp_path, entry("step", b"900"), entry("same", b"x"))
    extraction = Extraction(tmp_path / "out", tmp_path / "run")
    extraction.unpack(io.BytesIO(layer(entry("step", b"1"), entry("same", b"x"))))
    assert ([path.read_text() for path in extraction.moved], (tmp_path / "out/step").read_text()) == (["900"], "1")
