"""`windlass plugins install`, `check` and `uninstall` consider every plugin of the machine, with real installers."""

import json
import zipfile

import pytest
from uv import find_uv_bin

from tests.integration.core.plugin.conftest import SharedEnvironment
from tests.support.small_wheels import write_wheel

PLUGIN = "import windlass\n@windlass.hookimpl\ndef register_routes(): return []\n"
WITH_UV = f"""
from windlass.cli import installing, main
installing.find_spec = lambda _name: None
installing._find_uv = lambda: {find_uv_bin()!r}
main.main()
"""


class Machine:
    """An environment, a data directory, and a folder with two plugins that need different versions of a library."""

    def __init__(self, root):
        self.root = root
        self.program = ["windlass"]
        self.environment = SharedEnvironment(root / "environment")
        self.environment.variables |= {"WINDLASS_DATA_DIR": str(root / "data"), "UV_NO_CACHE": "1"}
        (root / "data").mkdir()
        write_wheel(root, "lib", "1")
        write_wheel(root, "lib", "2")
        write_wheel(root, "old", "1", "lib<2", plugin=PLUGIN)
        write_wheel(root, "new", "1", "lib>=2", plugin=PLUGIN)

    def plugins(self, *arguments):
        return self.environment.run(*self.program, "plugins", *arguments, check=False, cwd=self.root)

    def install(self, *arguments):
        return self.plugins("install", "--no-index", "-f", ".", *arguments)

    def pip(self, *arguments):
        self.environment.run("pip", "install", "--no-index", "-f", ".", *arguments, cwd=self.root)

    def installed(self):
        return sorted(path.stem for path in self.environment.root.glob("lib/*/site-packages/*.dist-info"))

    def unpack(self, name, directory):
        with zipfile.ZipFile(self.root / f"{name}-py3-none-any.whl") as wheel:
            wheel.extractall(directory)

    def add_from_cluster(self, name, *wheels):
        for wheel in wheels:
            self.unpack(wheel, self.root / "data/rollouts/wheels" / wheel)
        paths = [f"wheels/{wheel}" for wheel in wheels]
        entry = {"name": name, "version": "1", "entry_points": [name], "paths": paths}
        entry |= {"config": {}, "skipped_nodes": [], "hooks": []}
        (self.root / "data/rollouts/plugins.json").write_text(json.dumps([entry]))

    def add_file(self, source):
        (self.root / "files").mkdir()
        (self.root / "files/lone.py").write_text(source + PLUGIN)
        (self.root / "data/cluster.json").write_text(json.dumps({"plugins_dirs": str(self.root / "files")}))


@pytest.fixture
def machine(tmp_path):
    return Machine(tmp_path)


@pytest.fixture(params=["pip", "uv"])
def either(request, machine):
    if request.param == "uv":
        machine.program = ["python", "-P", "-c", WITH_UV]
    return machine


def test_a_library_that_a_plugin_needs_is_not_replaced(either):
    either.pip("old")
    done = either.install("new")
    assert done.returncode == 1
    assert "nothing was installed: old 1 needs lib<2, but this would install lib 2" in done.stderr
    assert either.installed() == ["lib-1", "old-1"]


def test_versions_that_agree_are_chosen(either):
    write_wheel(either.root, "new", "0.9", "lib", plugin=PLUGIN)
    either.pip("old")
    done = either.install("new")
    assert (done.returncode, either.installed()) == (0, ["lib-1", "new-0.9", "old-1"]), done.stderr
    assert "because old 1 needs lib<2" in done.stderr


def test_plugins_are_upgraded_together(either):
    either.pip("old")
    write_wheel(either.root, "old", "2", "lib>=2", plugin=PLUGIN)
    done = either.install("--upgrade", "old", "new")
    assert done.returncode == 0, done.stderr
    assert "Installed lib 2 (in place of 1), new 1, old 2 (in place of 1)" in done.stdout


def test_a_plugin_of_the_cluster_keeps_its_library(machine):
    machine.add_from_cluster("old", "old-1", "lib-1")
    assert "old 1 needs lib<2" in machine.install("new").stderr
    assert machine.installed() == []
    machine.pip("new")
    done = machine.plugins("check")
    assert done.returncode == 1
    assert "old 1 needs lib<2, but this machine has lib 2, for new 1" in done.stderr
    assert "lib 2 in Windlass's environment hides lib 1" in done.stderr


def test_a_plugin_file_keeps_a_library_that_it_declares(machine):
    machine.pip("lib==1")
    machine.add_file('# /// script\n# dependencies = ["lib<2"]\n# ///\n')
    assert "lone.py needs lib<2" in machine.install("new").stderr
    assert machine.installed() == ["lib-1"]


def test_a_plugin_file_that_no_longer_loads_is_named(machine):
    machine.pip("lib==1")
    machine.add_file("from importlib.metadata import version\nassert version('lib') == '1'\n")
    done = machine.install("new")
    assert done.returncode == 1
    assert "plugin lone (" in done.stderr


def test_another_plugins_module_is_not_overwritten(machine):
    machine.pip("old")
    with zipfile.ZipFile(write_wheel(machine.root, "rival", "1", plugin=PLUGIN), "a") as wheel:
        wheel.writestr("old.py", "")
    assert "old 1 and rival 1 both have the module old" in machine.install("rival").stderr
    assert machine.installed() == ["lib-1", "old-1"]


def test_an_installation_without_effect_is_reported(machine):
    (machine.root / "windlass.toml").write_text("[plugins]\nallowed = []\n")
    (machine.root / "data/cluster.json").write_text(json.dumps({"config": str(machine.root / "windlass.toml")}))
    assert machine.install("--dry-run", "old").stdout.endswith("Dry run: nothing was changed\n")
    assert "no plugin was installed" in machine.install("lib==1").stderr
    assert "will not load old, because it is not in [plugins] allowed" in machine.install("old").stderr
    assert "Nothing has changed" in machine.install("old").stdout
    assert "Installed lib 1, old 1" in machine.install("--force-reinstall", "old").stdout
    assert "Installed old 1" in machine.install("--force-reinstall", "--no-deps", "old").stdout


def test_a_plugin_that_another_needs_is_not_uninstalled(machine):
    write_wheel(machine.root, "by-metadata", "1", "old", plugin=PLUGIN)
    machine.pip("old")
    machine.add_from_cluster("by-metadata", "by_metadata-1")
    machine.add_file('windlass_requires = ("old",)\n')
    done = machine.plugins("uninstall", "old")
    assert "by-metadata 1 needs old; the plugin lone needs old" in done.stderr
    assert machine.plugins("uninstall", "--force", "old").returncode == 0
    assert machine.installed() == ["lib-1"]


def test_a_package_that_the_installer_skips_is_not_reported_as_uninstalled(machine):
    machine.unpack("old-1", machine.root / "elsewhere")
    machine.environment.variables["PYTHONPATH"] = str(machine.root / "elsewhere")
    done = machine.plugins("uninstall", "old")
    assert done.returncode == 1
    assert f"old 1 is still installed in {machine.root / 'elsewhere'}" in done.stderr


def test_a_package_whose_plugin_name_is_taken_is_uninstalled_by_its_own_name(machine):
    machine.pip("old", write_wheel(machine.root, "rival", "1", plugin=PLUGIN))
    (entry_points,) = machine.environment.root.glob("lib/*/site-packages/rival-1.dist-info/entry_points.txt")
    entry_points.write_text("[windlass]\nold = rival\n")
    assert machine.plugins("uninstall", "--force", "rival").returncode == 0
    assert machine.installed() == ["lib-1", "old-1"]
