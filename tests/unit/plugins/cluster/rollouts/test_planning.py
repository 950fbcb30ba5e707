"""What `plugins install --cluster` and `uninstall --cluster` plan, reject and show. No pip runs."""

from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest
from packaging.requirements import Requirement

from tests.support.small_wheels import linux, write_wheel
from windlass.errors import PluginError
from windlass.version import __version__
from windlass_cluster.commands.cluster_wide.plugins import _show_plugin
from windlass_cluster.resolving.platforms import Platform
from windlass_cluster.resolving.problem import Request
from windlass_cluster.resolving.resolution import follow_dependencies
from windlass_cluster.resolving.wheels import Wheel
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.client import MAX_FILE_BYTES, MAX_STORED_BYTES, Machine
from windlass_cluster.rollouts.model import Phase, Plugin, Report, Rollout, RolloutError
from windlass_cluster.rollouts.plugins import removal, transfer
from windlass_cluster.rollouts.plugins.overview import Overview, overview_of, read_overview
from windlass_cluster.rollouts.plugins.planning import Choices, Planner, build_for, later_machines

X86 = "py3-none-manylinux_2_17_x86_64"


def machine(name, **platform):
    report = Report(name, (name,), name == "control", accepts=True, version=__version__, environment=linux(**platform))
    return Machine(report, True, {name: {}})


class Index:
    """A resolver that takes the wheel of each name which was published last."""

    def __init__(self, directory):
        self.directory, self.wheels, self.installed, self.calls = directory, {}, {}, []

    def publish(self, name, version="1", *requirements, plugin="", **options):
        path = write_wheel(self.directory, name, version, *requirements, plugin=plugin, **options)
        self.wheels[name] = Wheel.read(path)
        return self.wheels[name]

    def resolve_all(self, requests, environment, pinned, preferred):
        self.calls.append((requests, set(pinned), [wheel.name for wheel in preferred]))
        if environment["markers"]["platform_machine"] == "riscv64":
            raise PluginError("no wheel")
        return [follow_dependencies(one.name, one.requirement.extras, self.wheels, environment) for one in requests]

    def plan(self, *texts, machines=(), wheel=None, **choices):
        self.calls.clear()
        planner = Planner(self, list(self.installed.values()), lambda file: self.directory / file.name)
        requests = [Request(text, Requirement(text), wheel) for text in texts]
        self.installed = planner.plan(requests, machines or [machine("control")], Choices(**choices)).plugins
        return {name: plugin.version for name, plugin in self.installed.items()}


@pytest.fixture
def index(tmp_path):
    index = Index(tmp_path)
    index.publish("demo")
    return index


@pytest.mark.parametrize(
    ("texts", "options", "message"),
    [
        (["windlass-orchestrator"], {}, "is Windlass itself"),
        (["windlass"], {}, "is Windlass itself"),
        (["demo", "demo"], {}, "named twice"),
        (["library"], {}, "is not a plugin"),
        (["windlass-queues"], {}, "the package windlass_queues is already a part of Windlass"),
        (["demo"], {"machines": [machine("control"), machine("odd", cpu="riscv64", demo="1")]}, "odd: demo is inst"),
        (["demo"], {"machines": [machine("odd", cpu="riscv64"), machine("control")]}, "odd: no wheel"),
        (["demo"], {"machines": [machine("worker")], "node_selector": "gpu"}, "no machine that accepts"),
        (["demo"], {"config": {"other": {}}}, "has no section"),
    ],
)
def test_what_cannot_be_installed_is_rejected(index, texts, options, message):
    index.publish("library", plugin=None)
    index.publish("windlass-queues")
    with pytest.raises(PluginError, match=message):
        index.plan(*texts, **options)


def test_a_plugin_is_resolved_again_only_if_it_does_not_satisfy_the_request(index):
    index.plan("demo")
    newer = index.publish("demo", "2")
    assert (index.plan("demo"), index.calls) == ({"demo": "1"}, [])
    assert index.plan("demo", wheel=newer) == {"demo": "2"}
    index.publish("demo", "3")
    assert index.plan("demo[extra]") == {"demo": "3"}


def test_each_plugin_gets_only_its_own_section(index):
    index.publish("other")
    index.plan("demo", "other", config={"demo": {"key": 1}})
    assert [plugin.config for plugin in index.installed.values()] == [{"demo": {"key": 1}}, {}]


def test_another_platform_gets_the_same_version_and_libraries_but_not_an_unusable_file(index):
    index.publish("library", plugin=None)
    index.publish("demo", "1", "library", tag=X86)
    index.plan("demo", machines=[machine("control"), machine("arm", cpu="aarch64")])
    (request,), _, preferred = index.calls[1]
    assert (str(request.requirement), request.wheel, preferred) == ("demo==1", None, ["library"])


def test_two_versions_of_a_library_are_rejected(index):
    for name, version in (("first", "1"), ("second", "2")):
        index.publish("library", version, plugin=None)
        index.publish(name, "1", "library")
        if name == "first":
            index.plan(name)
    with pytest.raises(PluginError, match="first uses library 1, but second uses 2"):
        index.plan("second")


def sized(name, size):
    return Plugin(
        name, "1", builds=({"files": [{"filename": f"{name}-1-py3-none-any.whl", "sha256": name, "size": size}]},)
    )


def test_files_with_urls_do_not_count_against_the_store():
    installed = transfer.with_urls([sized("large", MAX_STORED_BYTES)], [], "https://example.com/{}".format)
    assert transfer.with_urls([*installed, sized("small", 1)], installed, lambda _name: "") == [
        *installed,
        sized("small", 1),
    ]
    with pytest.raises(RolloutError, match="has 64 MiB"):
        transfer.with_urls([sized("large", MAX_FILE_BYTES + 1)], [], lambda _name: "")


def test_a_plugin_is_found_by_either_name_and_stays_while_another_needs_it():
    plugins = [Plugin("a-b", "1"), Plugin("demo", "1", entry_points=("short",))]
    assert [removal.find_plugin(plugins, name) for name in ("A_b", "short", "none")] == [*plugins, None]
    with pytest.raises(PluginError, match="user depends on demo"):
        removal.check_unneeded(plugins, [replace(sized("demo", 1), name="user")])


def test_only_a_plugins_chosen_drivers_are_obstacles():
    own = {"name": "demo", "state": "loaded", "drivers": ["stores/demo", "runtimes/demo", "controllers/demo"]}
    other = {"name": "other", "state": "loaded", "drivers": ["runtimes/other"]}
    reports = [{"spec": {"process": "hostagent", "instance": "node", "plugins": [own, other]}}]
    found = removal._needed_by_processes(reports, Plugin("demo", "1", entry_points=("demo",)))
    assert found == ["node uses stores/demo", "node uses runtimes/demo"]


async def test_only_objects_of_the_plugins_kinds_keep_it_installed(monkeypatch):
    entry = {"name": "demo", "state": "loaded", "distribution": "demo", "drivers": ["kinds/Thing"]}
    other = {**entry, "name": "other", "drivers": ["kinds/Other"]}
    client = AsyncMock()
    client.list.return_value = {"items": [{"spec": {"process": "apiserver", "plugins": [entry, other]}}]}
    served = [SimpleNamespace(kind=kind, resource=kind) for kind in ("Thing", "Other", "Pod")]
    monkeypatch.setattr(removal, "discover", AsyncMock(return_value=SimpleNamespace(resources=served)))
    monkeypatch.setattr(removal, "find_objects", AsyncMock(side_effect=lambda _client, own, others, _: own + others))
    assert await removal.find_obstacles(client, Plugin("demo", "1", entry_points=("demo",))) == ["Thing", "Other"]


def test_the_overview_shows_the_machines_that_exist_and_warns_once_the_rollout_has_ended():
    rollout = Rollout("id", plugins=(Plugin("demo", "1"),), previous_plugins=(Plugin("demo", "1"),))
    reports = [Report(name, (name,), accepts=True) for name in ("lacks", "deleted")]
    reports.append(Report("has", accepts=True, plugins={"demo": "1"}))
    objects = [wire.report_object(report) for report in reports]
    overview = overview_of(wire.rollout_object(rollout, {}), objects, [{"metadata": {"name": "lacks"}}])
    assert overview.machines_with(rollout.plugins[0]) == ["has"]
    assert [warning.split()[0] for warning in overview.warnings()] == ["lacks"]
    assert not list(Overview(replace(rollout, phase=Phase.ROLLING), reports).warnings())


def test_a_cluster_that_never_had_a_rollout_has_no_overview():
    assert read_overview(SimpleNamespace(get=lambda _path: {}), None, []) is None


def test_an_installed_plugin_gains_a_build_for_machines_that_join_later(index):
    control = machine("control")
    index.publish("demo", "1", tag=X86)
    index.plan("demo", machines=[control])
    arm = index.publish("demo", "1", tag="py3-none-manylinux_2_28_aarch64")

    index.plan("demo", machines=[control, *later_machines([Platform("aarch64", "3.13")], control)])

    joining = machine("joining", python="3.13", cpu="aarch64")
    assert build_for(index.installed["demo"], joining)["files"] == [arm.as_file()]
    assert X86 in build_for(index.installed["demo"], control)["files"][0]["filename"]


def test_a_later_platform_is_not_counted_as_a_machine(index, capsys):
    machines = [machine(name) for name in ("control", "two", "three")]
    later = later_machines([Platform("aarch64", "3.13")], machines[0])
    index.publish("demo", "1")
    index.plan("demo", machines=[*machines, *later])

    _show_plugin(index.installed["demo"], [machines, later])

    assert f"demo 1 for control, two, three, {later[0].name}:" in capsys.readouterr().out
