"""A path from the export of a container."""

import io
import tarfile

import pytest

from windlass import RuntimeDriverError
from windlass_runtime.docker.container_files import select_path

LONG = "r" * 120


@pytest.fixture
def export(tmp_path):
    (tmp_path / "app/out").mkdir(parents=True)
    (tmp_path / "app/first").write_text("report")
    (tmp_path / "app/out" / LONG).hardlink_to(tmp_path / "app/first")
    (tmp_path / "app/output").touch()
    file = io.BytesIO()
    with tarfile.open(fileobj=file, mode="w") as archive:
        archive.add(tmp_path / "app", "app")
    return file


@pytest.mark.parametrize(
    ("path", "names"), [("/app/out/", ["out", f"out/{LONG}"]), ("/app/out/.", [".", LONG]), ("/app/first", ["first"])]
)
def test_members_start_with_the_last_name(export, path, names):
    selected = io.BytesIO()
    select_path(export, path, selected)
    selected.seek(0)
    with tarfile.open(fileobj=selected) as archive:
        assert archive.getnames() == names
        assert archive.extractfile(names[-1]).read() == b"report"


def test_a_missing_path_is_an_error(export):
    with pytest.raises(RuntimeDriverError, match="has no /app/ou"):
        select_path(export, "/app/ou", io.BytesIO())
