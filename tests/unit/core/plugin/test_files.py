"""Plugins that are one file: found, named, imported, refused."""

import pytest

from windlass.config import PLUGINS_VARIABLE, PluginsConfig, load_config
from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.files import PluginFile, find_files
from windlass.plugin.loading import in_use
from windlass.plugin.loading.manager import PluginManager, PluginState

TOY = """
from windlass import DriverRegistration, hookimpl

@hookimpl
def register_runtimes():
    return [DriverRegistration("toy", dict)]
"""


@pytest.fixture
def written(tmp_path):
    """Write a plugin file; return its path."""

    def write(name, text=TOY):
        (tmp_path / name).write_text(text)
        return tmp_path / name

    return write


def loaded(*directories, **config):
    manager = PluginManager(PluginsConfig(directories=tuple(map(str, directories)), **config))
    manager.load()
    return manager


def test_a_file_is_a_plugin_under_its_name(written, tmp_path):
    path = written("toy_runtime.py")
    written("_not_one.py", "raise ValueError")
    manager = loaded(tmp_path, tmp_path / "absent")
    manager.check()
    record = manager.records["toy-runtime"]
    assert (record.state, record.distribution, record.module) == (PluginState.LOADED, "file", str(path))
    assert manager.drivers(hookspecs.register_runtimes)["toy"].owner == "toy-runtime"
    assert manager.owner_of("windlass_plugin_file_toy_runtime") == "toy-runtime"
    assert not [name for name in manager.records if "not" in name]


@pytest.mark.parametrize("name", ["._toy.py", ".#toy.py", ".toy.py", "#toy.py", "~$toy.py", "toy.py~", "#toy.py#"])
def test_hidden_files_and_those_of_editors_are_ignored(written, tmp_path, name):
    written(name)
    (tmp_path / "folder.py").mkdir()
    assert find_files([tmp_path]) == []


def test_a_directory_that_is_given_twice_counts_once(written, tmp_path):
    path = written("toy.py")
    (tmp_path / "link").symlink_to(tmp_path)
    assert find_files([tmp_path, tmp_path, tmp_path / "link"]) == [PluginFile(path)]


def test_a_clash_gives_both_paths(written, tmp_path):
    (tmp_path / "other").mkdir()
    first = written("toy.py")
    second = written("other/toy.py")
    record = loaded(tmp_path, second.parent).records["toy"]
    assert record.reason == f"the name is claimed by {first} and by {second}"
    copy = written("toy copy.py")
    with pytest.raises(PluginError, match=f"from {first} and {copy}"):
        loaded(tmp_path).drivers(hookspecs.register_runtimes)


def test_a_file_named_as_a_module_of_python_clashes_with_nothing(written, tmp_path):
    written("json.py")
    assert loaded(tmp_path).drivers(hookspecs.register_runtimes)["toy"].owner == "json"


def test_a_file_that_anybody_may_write_is_refused(written, tmp_path):
    written("toy.py").chmod(0o666)
    record = loaded(tmp_path).records["toy"]
    assert record.state is PluginState.FAILED
    assert "is world-writable" in record.reason


def test_directories_come_from_file_and_environment(written, tmp_path, monkeypatch):
    monkeypatch.setenv(PLUGINS_VARIABLE, "/one:/two")
    config = written("windlass.toml", '[plugins]\ndirectories = ["/three"]\n')
    assert load_config(config).plugins.directories == ("/etc/windlass/plugins.d", "/one", "/two", "/three")
    assert load_config(None).plugins.directories == ("/etc/windlass/plugins.d", "/one", "/two")


def test_recorded_settings_are_read_without_those_that_no_longer_exist(written, tmp_path):
    written(in_use.SETTINGS, '{"directories": ["/one"], "allow_deprecated": []}')
    assert in_use.read_settings(tmp_path) == PluginsConfig(directories=["/one"])
