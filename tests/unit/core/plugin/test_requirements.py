"""The requirements of all plugins of a machine are checked together."""

import zipfile

import pytest

from tests.support.small_wheels import write_wheel
from windlass.cli.install_conflicts import find_conflicts, find_overwrites, find_side_effects
from windlass.errors import PluginError
from windlass.plugin.files import PluginFile
from windlass.plugin.loading.requirements import Package, describe_unmet, find_newly_unmet, find_unmet, read_packages
from windlass.plugin.loading.shared_modules import find_shared_modules


def library(name, version, *requires):
    return Package(name, version, requires)


def plugin(name, *requires, extras=()):
    return Package(name, "1", requires, (name,), extras)


def machine(*packages):
    return {package.name: package for package in packages}


def unmet(*packages):
    found = machine(*packages)
    return [describe_unmet(need, found) for need in find_unmet(found)]


@pytest.mark.parametrize(
    ("packages", "message"),
    [
        (
            [plugin("old", "Lib<2"), plugin("new", "lib>=2"), library("lib", "2")],
            "old 1 needs lib<2, but this machine has lib 2, for new 1",
        ),
        ([plugin("old", "lib")], "old 1 needs lib, but this machine has no lib"),
        (
            [plugin("old", "mid"), library("mid", "1", "lib<2", "old"), library("lib", "2")],
            "old 1 needs lib<2 through mid 1, but this machine has lib 2",
        ),
        (
            [plugin("old", "mid[fast]"), library("mid", "1", "lib; extra == 'fast'", "other; extra == 'slow'")],
            "old 1 needs lib through mid 1, but this machine has no lib",
        ),
        (
            [plugin("windlass-orchestrator", "lib<2"), plugin("old", "windlass"), library("lib", "2")],
            "windlass-orchestrator 1 needs lib<2, but this machine has lib 2",
        ),
    ],
)
def test_an_unmet_requirement_is_named_once(packages, message):
    assert unmet(*packages) == [message]


def test_what_does_not_apply_is_ignored():
    requires = ("gone; sys_platform == 'never'", "gone; extra == 'test'", "not a requirement", "lib>=1", "odd")
    others = (library("lib", "2.0rc1"), library("odd", "no version"), library("program", "1", "gone"))
    assert unmet(plugin("old", *requires), *others) == []


def test_an_earlier_conflict_does_not_prevent_a_change():
    before = machine(plugin("old", "gone", "lib<2"), library("lib", "1"))
    after = before | machine(library("lib", "2"))
    assert [str(need) for need in find_newly_unmet(before, after)] == ["old 1 needs lib<2"]


def test_a_plugin_file_may_declare_its_libraries(tmp_path):
    file = PluginFile(tmp_path / "lone.py")
    file.path.write_text('# /// script\n# dependencies = [\n#   "lib<2",\n# ]\n# ///\nimport lib\n')
    assert [str(need) for need in find_unmet(read_packages([], [file]))] == [f"the plugin file {file.path} needs lib<2"]
    file.path.write_text('# /// script\n# dependencies = "lib"\n# ///\n')
    with pytest.raises(PluginError, match="not a list"):
        Package.of_file(file)


def test_an_incomplete_distribution_is_skipped(tmp_path):
    (tmp_path / "half-1.dist-info").mkdir()
    assert read_packages([str(tmp_path)]) == {}


def test_a_plugin_may_be_upgraded_with_its_libraries():
    packages = machine(plugin("old", "mid", "lib<2"), library("mid", "1", "lib<2"), library("lib", "1"))
    assert len(find_conflicts(packages, {}, {"lib": "2"})) == 2
    assert find_conflicts(packages, {}, {"old": "2", "lib": "2"}) == []


def test_a_library_of_the_cluster_is_not_hidden_by_another_version():
    cluster = machine(plugin("theirs", "lib"), library("lib", "1"))
    (conflict,) = find_conflicts(cluster, cluster, {"lib": "2"})
    assert (conflict.constraint, conflict.reason) == ("lib==1", "lib 1 was installed with --cluster for theirs 1")
    assert find_conflicts(cluster, cluster, {"lib": "1"}) == []


def test_extras_and_other_programs_get_a_warning():
    old = plugin("old", "lib<2; extra == 'fast'", extras=["fast"])
    packages = machine(old, library("program", "1", "lib<2"), library("lib", "1"))
    assert find_conflicts(packages, {}, {"lib": "2"}) == []
    assert list(find_side_effects(packages, {"lib": "2"})) == [
        "old 1 needs lib<2 for its extra fast, but lib changes to 2",
        "program 1 needs lib<2, but lib changes to 2",
    ]


@pytest.mark.parametrize(
    ("first", "second", "is_shared"),
    [
        ("shared.py,a,", "shared/__init__.py,b,", True),
        ("space/__init__.py,a,", "space/__init__.py,a,", False),
        ("space/one.py,a,", "space/two.py,b,", False),
        ("tests/__init__.py,a,", "tests/__init__.py,b,", False),
    ],
)
def test_different_copies_of_a_module_clash(tmp_path, first, second, is_shared):
    for name, row in (("first", first), ("second", second)):
        with zipfile.ZipFile(write_wheel(tmp_path, name, "1", plugin="")) as wheel:
            wheel.extractall(tmp_path)
        (tmp_path / f"{name}-1.dist-info/RECORD").write_text(row)
    packages = read_packages([str(tmp_path)])
    assert bool(find_shared_modules(packages.values())) == is_shared
    assert find_overwrites(packages, {}) == []
