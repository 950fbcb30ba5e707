"""The trial import of a plugin sees the same working directory as the process that loads it."""

import sys

import pytest

from windlass.plugin.isolation.startup import probe_import

pytestmark = pytest.mark.long


def test_files_in_the_working_directory_are_not_imported(tmp_path, monkeypatch):
    (tmp_path / "windlass.py").write_text("raise RuntimeError")
    monkeypatch.setattr(sys, "path", [entry for entry in sys.path if entry])
    monkeypatch.chdir(tmp_path)
    assert probe_import("json", seconds=120) is None


def test_a_plugin_there_is_found_if_the_directory_is_on_the_path(tmp_path, monkeypatch):
    (tmp_path / "local_plugin.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.chdir(tmp_path)
    assert probe_import("local_plugin", seconds=120) is None
