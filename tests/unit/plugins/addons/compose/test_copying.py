"""`compose cp` extracts what a container has sent."""

import io
import tarfile

import pytest

from windlass_compose.commands.cp import extract


def archive_of(*entries):
    """Return an archive of (name, type, link) entries. Every file contains `new`."""
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w") as archive:
        for name, kind, link in (("./data", tarfile.DIRTYPE, ""), *entries):
            member = tarfile.TarInfo(name)
            member.type, member.linkname, member.mode = kind, link, 0o4750
            member.size = 3 if member.isfile() else 0
            archive.addfile(member, io.BytesIO(b"new"))
    file.seek(0)
    return tarfile.open(fileobj=file)


def test_modes_and_links_are_kept(tmp_path):
    entries = [("./data/a", tarfile.REGTYPE, ""), ("./data/b", tarfile.LNKTYPE, "./data/a")]
    extract(archive_of(*entries, ("./data/c", tarfile.SYMTYPE, "/etc")), "data", tmp_path / "copy")
    assert (tmp_path / "copy/b").read_text() == "new"
    assert (tmp_path / "copy/a").stat().st_mode & 0o7777 == 0o750
    assert str((tmp_path / "copy/c").readlink()) == "/etc"


@pytest.mark.parametrize(
    "entries",
    [
        [("./data/../outside", tarfile.REGTYPE, "")],
        [("./outside", tarfile.REGTYPE, "")],
        [("./data/up", tarfile.SYMTYPE, ".."), ("./data/up/outside", tarfile.REGTYPE, "")],
        [("./data/hard", tarfile.LNKTYPE, "../outside")],
    ],
)
def test_nothing_outside_the_target_is_written(tmp_path, entries):
    (tmp_path / "outside").write_text("old")
    with pytest.raises(OSError, match=r"not requested|through a link|no file of the archive"):
        extract(archive_of(*entries), "data", tmp_path / "copy")
    assert (tmp_path / "outside").read_text() == "old"


def test_a_file_replaces_a_link_instead_of_following_it(tmp_path):
    (tmp_path / "outside").write_text("old")
    entries = [("./data/a", tarfile.SYMTYPE, "../outside"), ("./data/a", tarfile.REGTYPE, "")]
    extract(archive_of(*entries), "data", tmp_path / "copy")
    assert [(tmp_path / name).read_text() for name in ("outside", "copy/a")] == ["old", "new"]
