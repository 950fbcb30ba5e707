"""What pip does not count as installed is no plugin."""

import zipfile

import pytest

from windlass.distributions import installed_distributions, installed_entry_points
from windlass.plugin.loading.entry_points import has_third_party_entry_points
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.requirements import read_packages
from windlass_cluster.resolving.environments import describe_environment


def install(folder, name="tidy", version="1"):
    folder.mkdir(parents=True)
    (folder / "METADATA").write_text(f"Name: {name}\nVersion: {version}\n")
    (folder / "entry_points.txt").write_text("[windlass]\ntidy = json\n")
    return folder


@pytest.mark.parametrize("leftover", ["~idy-1.dist-info", "~-dy-1.dist-info", "-idy-1.dist-info", "._tidy-1.dist-info"])
def test_a_leftover_is_not_installed(tmp_path, monkeypatch, leftover):
    install(tmp_path / leftover)
    monkeypatch.syspath_prepend(tmp_path)
    assert not has_third_party_entry_points()
    assert "tidy" not in installed_entry_points("windlass").names
    assert read_packages([str(tmp_path)]) == {}
    assert describe_environment([str(tmp_path)])["distributions"] == {}


def test_the_first_complete_copy_on_the_path_counts(tmp_path):
    (tmp_path / "empty" / "tidy_up-1.dist-info").mkdir(parents=True)
    install(tmp_path / "first" / "Tidy.Up-2.dist-info", "Tidy.Up", "2")
    install(tmp_path / "second" / "tidy_up-3.dist-info", "tidy-up", "3")
    path = [str(tmp_path / name) for name in ("empty", "first", "second")]
    assert [found.version for found in installed_distributions(path)] == ["2"]


def test_eggs_and_archives_count(tmp_path):
    install(tmp_path / "old-1.egg" / "EGG-INFO", "old")
    (tmp_path / "flat-1.egg-info").write_text("Name: flat\nVersion: 1\n")
    with zipfile.ZipFile(tmp_path / "packed.zip", "w") as archive:
        archive.writestr("packed-1.dist-info/METADATA", "Name: packed\nVersion: 1\n")
    path = [str(tmp_path / name) for name in ("old-1.egg", "", "packed.zip")]
    assert [found.name for found in installed_distributions(path)] == ["old", "flat", "packed"]


def test_a_clash_gives_both_paths(tmp_path, monkeypatch):
    folders = [install(tmp_path / f"{name}-1.dist-info", name) for name in ("one", "two")]
    monkeypatch.syspath_prepend(tmp_path)
    manager = PluginManager(probes_imports=False)
    manager.load(installed_entry_points("windlass").select(name="tidy"))
    assert all(str(folder) in manager.records["tidy"].reason for folder in folders)
