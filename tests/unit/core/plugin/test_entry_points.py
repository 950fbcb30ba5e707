"""The entry points that are read without `importlib.metadata` are the ones that it finds."""

import sys
import zipfile
from importlib import metadata
from types import SimpleNamespace

import pytest

from windlass.errors import ConfigError
from windlass.plugin import hookspecs
from windlass.plugin.loading.entry_points import (
    PROJECT,
    check_sole_owner,
    has_third_party_entry_points,
    own_entry_points,
)

PLUGIN = "[windlass]\nmine = mine\n"


def install(folder, entry_points):
    folder.mkdir(parents=True)
    (folder / "METADATA").write_text("Name: mine\nVersion: 1\n")
    (folder / "entry_points.txt").write_text(entry_points)
    return folder


def test_own_entry_points():
    own = metadata.distribution("windlass-orchestrator").entry_points
    assert hookspecs.PROJECT == PROJECT
    for group in (*own.groups, "absent"):
        assert own_entry_points(group) == {entry.name: entry.value for entry in own.select(group=group)}


@pytest.mark.parametrize(
    ("entry", "folder", "entry_points", "expected"),
    [
        (".", "mine-1.dist-info", "[console_scripts]\nmine = mine:main\n", False),
        (".", "mine-1.dist-info", "[console_scripts]\n# [windlass]\n", False),
        (".", "mine-1.dist-info", PLUGIN, True),
        (".", "windlass_mine-1.dist-info", PLUGIN, True),
        (".", "mine.egg-info", PLUGIN, True),
        ("mine-1.egg", "EGG-INFO", PLUGIN, True),
    ],
)
def test_distribution_in_a_folder(tmp_path, monkeypatch, entry, folder, entry_points, expected):
    install(tmp_path / entry / folder, entry_points)
    monkeypatch.syspath_prepend(tmp_path / entry)
    assert has_third_party_entry_points() is expected


@pytest.mark.parametrize("entry_points", [PLUGIN, "[console_scripts]\nwindlass = windlass.windlass:main\n"])
def test_two_distributions_with_the_same_files_are_reported(tmp_path, monkeypatch, entry_points):
    monkeypatch.syspath_prepend(tmp_path)
    install(tmp_path / "windlass-0.6.0.dist-info", entry_points)
    check_sole_owner()  # as during an upgrade, when the new release has its own folder
    install(tmp_path / "windlass_orchestrator-0.7.0.dist-info", PLUGIN)
    with pytest.raises(ConfigError, match="pip uninstall windlass windlass-orchestrator`"):
        check_sole_owner()


def test_distribution_in_an_archive(tmp_path, monkeypatch):
    with zipfile.ZipFile(tmp_path / "mine.zip", "w") as archive:
        archive.writestr("mine-1.dist-info/METADATA", "Name: mine\nVersion: 1\n")
        archive.writestr("mine-1.dist-info/entry_points.txt", PLUGIN)
    monkeypatch.syspath_prepend(tmp_path / "mine.zip")
    assert has_third_party_entry_points()


def test_distribution_from_a_custom_finder(tmp_path, monkeypatch):
    distribution = metadata.PathDistribution(install(tmp_path / "mine-1.dist-info", PLUGIN))
    finder = SimpleNamespace(find_spec=lambda *_: None, find_distributions=lambda _context: [distribution])
    monkeypatch.setattr(sys, "meta_path", [*sys.meta_path, finder])
    assert has_third_party_entry_points()
