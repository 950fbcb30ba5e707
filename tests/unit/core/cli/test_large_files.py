"""A command stops reading a user's files at their limit."""

import io
import os
import sys
from pathlib import Path

import click
import pytest

from windlass.cli.local.datadir import DataDir
from windlass.cli.manifest_files import MAX_FILE_BYTES, read_files
from windlass.cli.submission import _load_formats, _read_directory
from windlass.config.text import read_text
from windlass.errors import ConfigError

TOO_LARGE = "the input is larger than 9 MiB"


def sparse(path, size, start=""):
    path.write_text(start)
    os.truncate(path, size)
    return str(path)


def test_a_file_at_the_limit_is_read(tmp_path):
    path = sparse(tmp_path / "a.yaml", MAX_FILE_BYTES)
    assert len(read_files([path])[path]) == MAX_FILE_BYTES


def test_a_file_without_an_end_is_rejected():
    with pytest.raises(ConfigError, match=f"^/dev/zero: {TOO_LARGE}"):
        read_files(["/dev/zero"])
    with pytest.raises(ConfigError, match=r"^kubeconfig /dev/zero: the file is larger than 16 MiB"):
        read_text(Path("/dev/zero"), "kubeconfig")


def test_standard_input_without_an_end_is_rejected(monkeypatch):
    with io.TextIOWrapper(Path("/dev/zero").open("rb")) as endless:
        monkeypatch.setattr(sys, "stdin", endless)
        with pytest.raises(ConfigError, match=f"^<stdin>: {TOO_LARGE}"):
            read_files(["-"])


@pytest.mark.parametrize("as_directory", [False, True])
def test_the_limit_is_for_all_files_together(tmp_path, as_directory):
    paths = [sparse(tmp_path / f"{name}.yaml", MAX_FILE_BYTES // 2) for name in "abcd"]
    with pytest.raises(ConfigError, match=f"c.yaml: {TOO_LARGE}"):
        read_files([str(tmp_path)] if as_directory else paths)


@pytest.fixture
def read_directory(tmp_path):
    def read():
        with click.Context(click.Command("apply")) as context:
            context.params = {"data_dir": DataDir(tmp_path / "data")}
            return _read_directory(str(tmp_path), _load_formats, recursive=False)

    return read


def test_large_data_beside_a_compose_file_is_not_read(tmp_path, read_directory):
    (tmp_path / "compose.yaml").write_text("services: {web: {image: web}}")
    sparse(tmp_path / "data.json", 1 << 30)
    assert list(read_directory()) == [str(tmp_path / "compose.yaml")]


@pytest.mark.parametrize("start", ["apiVersion: v1\nkind: List\n" + "#\n" * 40_000, "{}"], ids=["manifest", "other"])
def test_the_start_of_a_large_file_is_never_submitted(tmp_path, read_directory, start):
    sparse(tmp_path / "app.yaml", 1 << 30, start)
    with pytest.raises(ConfigError, match=f"app.yaml: {TOO_LARGE}"):
        read_directory()
