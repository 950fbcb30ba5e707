"""What `plugins install --cluster` plans for machines that differ, with the real pip."""

from dataclasses import replace

import pytest

from tests.support.small_wheels import linux, write_wheel
from windlass.errors import PluginError
from windlass.version import __version__
from windlass_cluster.resolving.resolver import Resolver
from windlass_cluster.rollouts.client import MAX_FILE_BYTES, Machine
from windlass_cluster.rollouts.model import Phase, Plugin, Report, Rollout, RolloutError, files_of
from windlass_cluster.rollouts.plugins import removal, transfer
from windlass_cluster.rollouts.plugins.overview import Overview
from windlass_cluster.rollouts.plugins.planning import Choices, Planner

X86, ARM = "py3-none-manylinux_2_17_x86_64", "py3-none-manylinux_2_17_aarch64"


def machine(name, *, is_live=True, labels=None, **platform):
    report = Report(name, (name,), name == "control", accepts=True, version=__version__, environment=linux(**platform))
    return Machine(report, is_live, {name: labels or {}})


@pytest.fixture
def plan(tmp_path):
    """Plan on top of the earlier calls, with `tmp_path` as the index and as the cluster's store."""
    installed = {}

    def plan(*texts, machines=(), **choices):
        with Resolver(["--no-index", f"--find-links={tmp_path}"]) as resolver:
            planner = Planner(resolver, list(installed.values()), lambda file: tmp_path / file.name)
            requests = [resolver.request(str(text)) for text in texts]
            installed.update(planner.plan(requests, [machine("control"), *machines], Choices(**choices)).plugins)
        return dict(installed)

    return plan


def filenames(plugin):
    return [[file.name for file in files_of(build)] for build in plugin.builds]


def with_file(name, filename, size=1):
    return Plugin(name, "1", builds=({"files": [{"filename": filename, "sha256": filename, "size": size}]},))


def test_one_build_serves_all_and_a_repeat_changes_nothing(plan, tmp_path):
    wheel = write_wheel(tmp_path, "demo", "1", plugin="")
    others = [machine("arm", cpu="aarch64", python="3.13")]
    first = plan("demo", machines=others, node_selector="a!=b", config={"demo": {"key": 1}, "other": {}})
    assert filenames(first["demo"]) == [[wheel.name]]
    assert (first["demo"].entry_points, first["demo"].config) == (("demo",), {"demo": {"key": 1}})
    write_wheel(tmp_path, "demo", "2", plugin="")
    assert plan("demo", machines=others) == plan(wheel, machines=others) == first
    with pytest.raises(PluginError, match=r"has no section \[plugins.config.demo\]"):
        plan("demo", config={"other": {}})


@pytest.mark.long
def test_each_platform_gets_its_wheels_of_the_same_versions(plan, tmp_path):
    write_wheel(tmp_path, "demo", "1", "fast", plugin="")
    write_wheel(tmp_path, "fast", "1", tag=X86)
    arms = [machine("arm1", cpu="aarch64"), machine("arm2", cpu="aarch64")]
    with pytest.raises(PluginError, match=r"arm1, arm2: no wheel of fast was found for Python 3.11 on aarch64"):
        plan("demo", machines=arms)
    assert len(plan("demo", machines=[replace(arms[0], is_live=False)])["demo"].builds) == 1
    assert len(plan("demo", machines=arms, node_selector="gpu")["demo"].builds) == 1
    for version in ("1", "2"):
        write_wheel(tmp_path, "fast", version, tag=ARM)
    write_wheel(tmp_path, "demo", "2", plugin="")
    assert filenames(plan("demo", machines=arms, node_selector="")["demo"]) == [
        ["demo-1-py3-none-any.whl", f"fast-1-{X86}.whl"],
        ["demo-1-py3-none-any.whl", f"fast-1-{ARM}.whl"],
    ]


@pytest.mark.long
def test_library_that_one_machine_lacks_is_shipped_to_it(plan, tmp_path):
    write_wheel(tmp_path, "demo", "1", "library", "other", plugin="")
    write_wheel(tmp_path, "other", "1")
    write_wheel(tmp_path, "library", "1")
    machines = [machine("has", library="5"), machine("again", library="6")]
    builds = filenames(plan("demo", machines=machines)["demo"])
    assert [len(files) for files in builds] == [3, 2]


@pytest.mark.long
def test_shared_library_changes_only_with_both_plugins(plan, tmp_path):
    for name in ("first", "second"):
        write_wheel(tmp_path, name, "1", "shared", plugin="")
    write_wheel(tmp_path, "shared", "1")
    first = plan("first")["first"]
    write_wheel(tmp_path, "shared", "2")
    both = plan("second", upgrade=True)
    assert (both["first"], filenames(both["second"])[0][1]) == (first, "shared-1-py3-none-any.whl")
    upgraded = plan("first", "second", upgrade=True)
    assert {filenames(plugin)[0][1] for plugin in upgraded.values()} == {"shared-2-py3-none-any.whl"}


@pytest.mark.long
@pytest.mark.parametrize(
    ("requirements", "source", "message"),
    [
        ([], None, "is not a plugin"),
        (["windlass-orchestrator>=99"], "", "demo 1 depends on windlass-orchestrator>=99"),
        (["windlass"], "", "Replace that name with `windlass-orchestrator`"),
    ],
)
def test_unusable_distribution_is_rejected(plan, tmp_path, requirements, source, message):
    with pytest.raises(PluginError, match=message):
        plan(write_wheel(tmp_path, "demo", "1", *requirements, plugin=source))


def test_windlass_and_its_environment_are_not_replaced(plan, tmp_path):
    with pytest.raises(PluginError, match="install it with `windlass upgrade`"):
        plan(write_wheel(tmp_path, "windlass-orchestrator", "99", plugin=""))
    wheel = write_wheel(tmp_path, "demo", "1", plugin="")
    with pytest.raises(PluginError, match="local: demo is installed in Windlass's own environment"):
        plan(wheel, machines=[machine("local", demo="1")])


def test_only_a_wheel_that_does_not_fit_gets_a_url():
    plugins = [with_file("large", "large.whl", MAX_FILE_BYTES + 1), with_file("small", "small.whl")]
    placed = transfer.with_urls(plugins, [], "https://example.com/{}".format)
    assert [file.url for file in transfer.all_files(placed)] == ["https://example.com/large.whl", ""]
    with pytest.raises(RolloutError, match=r"large\.whl has 64 MiB"):
        transfer.with_urls(plugins, [], lambda _: "")


def test_dependency_of_another_plugin_is_not_uninstalled():
    with pytest.raises(PluginError, match="user depends on demo"):
        removal.check_unneeded([Plugin("demo", "1")], [with_file("user", "demo-1-py3-none-any.whl")])


def test_overview_names_failures_and_machines_that_differ():
    installed = (Plugin("demo", "2", "demo"), Plugin("gpus", "1", "gpus", node_selector="gpu"))
    rollout = Rollout("id", phase=Phase.ROLLED_BACK, previous_plugins=installed, message="a: it exited")
    reports = [
        Report("a", accepts=True, plugins={"demo": "2"}),
        Report("b", accepts=True, plugins={"demo": "1"}),
        Report("c", accepts=True, problem="no wheel"),
        Report("d"),
    ]
    overview = Overview(rollout, reports)
    assert overview.lines()[0] == "cluster plugin demo 2, from demo: on a"
    failure, behind, stuck, opted_out = overview.warnings()
    assert failure.endswith("was rolled back: a: it exited")
    assert behind.endswith("it still has demo 1")
    assert stuck.endswith("no wheel")
    assert opted_out.startswith("d has opted out of rollouts, and lacks demo")
