"""Where large temporary files go."""

import tempfile

from windlass import files
from windlass.cli.local.processes.environment import settings_in
from windlass.cli.local.processes.records import clean_environment


def test_the_first_usable_directory_is_chosen(tmp_path, monkeypatch):
    default = tempfile.gettempdir()
    monkeypatch.setattr(files, "LARGE_TEMPORARY_FILES", str(tmp_path / "disk"))
    monkeypatch.delenv("TMPDIR", raising=False)
    assert files.staging_directory() == default
    (tmp_path / "disk").mkdir()
    assert files.staging_directory() == str(tmp_path / "disk")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", "chosen")
    assert files.staging_directory() == str(tmp_path / "disk")
    (tmp_path / "chosen").mkdir()
    assert files.staging_directory() == str(tmp_path / "chosen")


def test_a_cluster_keeps_its_tmpdir_while_that_exists(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    assert settings_in(clean_environment({}))["TMPDIR"] == str(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path / "deleted"))
    assert "TMPDIR" not in clean_environment({})
