"""Add-ons that are installed beside the whole or on the core alone, and built-in plugins whose files are missing."""

import sys
from importlib import metadata

import pytest

from tests.support.command_line import run_windlass
from windlass.cli import plugin_commands
from windlass.cli.uninstalling import distribution_of
from windlass.errors import PluginError
from windlass.plugin.loading.installation import check_packages
from windlass.plugin.loading.manager import PluginManager
from windlass.testing.replay import compare_policies
from windlass.version import CORE_VERSION

REPAIR = "pip install --force-reinstall --no-deps"


@pytest.fixture
def install(tmp_path, monkeypatch):
    """Return a function that writes a distribution with the plugin `windlass-queues`, and returns its entry point."""

    def write(name, module="windlass_queues.plugin", version="1"):
        info = tmp_path / f"{name.replace('-', '_')}-{version}.dist-info"
        info.mkdir()
        (info / "METADATA").write_text(f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
        (info / "entry_points.txt").write_text(f"[windlass]\nwindlass-queues = {module}\n")
        (info / "RECORD").write_text(f"{module}.py,,\n")
        (tmp_path / f"{module}.py").touch()
        monkeypatch.syspath_prepend(tmp_path)
        (entry_point,) = metadata.PathDistribution(info).entry_points
        return entry_point

    return write


def loaded(*entry_points):
    manager = PluginManager(probes_imports=False)
    manager.load(entry_points)
    return manager


def test_a_copy_over_the_built_in_files_is_reported_and_not_uninstalled(install):
    manager = loaded(install("windlass-orchestrator"), install("windlass-queues"))
    assert "same package as the built-in plugin" in manager.records["windlass-queues"].warnings[0]
    with pytest.raises(PluginError, match=f"shares its files with Windlass.*{REPAIR}"):
        distribution_of(manager, "windlass-queues")


def test_only_windlass_s_own_packages_are_rejected():
    check_packages(["windlass_mine", "mine.py"])
    with pytest.raises(PluginError, match="the package windlass_queues is already a part of Windlass"):
        check_packages(["windlass_mine", "windlass_queues"])


def test_a_copy_with_another_package_replaces_the_built_in_and_can_be_uninstalled(install):
    manager = loaded(install("windlass-orchestrator"), install("my-queues", "my_queues"))
    assert manager.records["windlass-queues"].state == "loaded"
    assert distribution_of(manager, "windlass-queues") == "my-queues"


def test_a_built_in_without_its_files_says_how_to_repair_it(install):
    manager = loaded(install("windlass-orchestrator", "windlass_deleted.plugin"))
    manager.check()
    assert f"{sys.executable} -m {REPAIR}" in manager.records["windlass-queues"].reason


def test_commands_work_while_the_files_of_another_plugin_are_missing(monkeypatch):
    tables = {**plugin_commands.own_entry_points(plugin_commands.TABLES), "windlass-dashboard": "windlass_deleted:ALL"}
    monkeypatch.setattr(plugin_commands, "own_entry_points", lambda _group: tables)
    assert run_windlass(["describe", "--help"]).exit_code == 0
    result = run_windlass(["--help"])
    assert result.exit_code == 0
    assert "windlass-dashboard" in result.stderr
    assert REPAIR in result.stderr


@pytest.mark.parametrize("source", ['windlass_requires = ("windlass-kinds-batch",)', "import windlass_absent"])
def test_an_addon_on_the_core_alone_asks_for_the_whole(install, make_plugin, source):
    install("windlass-orchestrator", version=CORE_VERSION)
    assert "only the core of Windlass is installed" in loaded(make_plugin("mine", source)).records["mine"].reason


def test_compare_policies_names_the_missing_addon(monkeypatch):
    monkeypatch.setattr(metadata, "distributions", list)
    with pytest.raises(PluginError, match="needs the replay add-on"):
        compare_policies([], ["default"])
