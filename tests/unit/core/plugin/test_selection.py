"""`[plugins] disabled` and `replaces=`."""

import pytest

from tests.support.api_server import serving
from tests.support.command_line import run_windlass
from windlass import DriverRegistration
from windlass.config import PLUGINS_VARIABLE, PluginsConfig
from windlass.errors import PluginError
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import label
from windlass.plugin.loading.selection import HOOKS, select
from windlass_cluster.planning.plugins import check_drivers

REPLACING = """
from windlass import ControllerRegistration, hookimpl

class Jobs:
    def __init__(self, context): ...
    async def run(self): ...

@hookimpl
def register_controllers():
    return [ControllerRegistration("job", Jobs, replaces="controllers/job")]
"""


def loaded(**config):
    manager = PluginManager(PluginsConfig(**config), probes_imports=False)
    manager.load()
    return manager


def test_every_listed_registration_can_be_disabled():
    listed = [name for one in loaded().inventory() for name in one["status"]["drivers"]]
    assert {"controllers/job", "authorizers/rbac", "kinds/Pod", "scheduler_plugins/NodePorts"} <= set(listed)
    manager = loaded(disabled=tuple(listed))
    assert [label(one.value) for hook in HOOKS.values() for one in manager.registrations(hook)] == []
    assert manager.mistakes() == []


def test_the_others_stay_and_a_disabled_driver_cannot_be_chosen():
    manager = loaded(disabled=("controllers/job", "stores/memory"))
    before, after = (set(one.drivers(hookspecs.register_controllers)) for one in (loaded(), manager))
    assert before - after == {"job"}
    with pytest.raises(PluginError, match="stores/memory is disabled by the configuration; available: sqlite"):
        manager.driver(hookspecs.register_stores, "memory", {})


async def test_a_disabled_kind_is_not_served(tmp_path):
    config = tmp_path / "windlass.toml"
    config.write_text("[plugins]\ndisabled = ['kinds/CronJob']")
    async with serving(tmp_path / "data", "memory", config) as server:
        assert [(await server.call("GET", f"/apis/batch/v1/{one}")).status for one in ("cronjobs", "jobs")] == [
            404,
            200,
        ]


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("controllers/jobs", "no loaded plugin registers 'controllers/jobs'; did you mean controllers/job?"),
        ("controller/job", "'controller/job' must be TYPE/NAME"),
        ("controllers", "'controllers' must be TYPE/NAME"),
        ("commands/apply", "no loaded plugin registers 'commands/apply'"),
    ],
)
def test_a_wrong_name_fails_check_and_is_a_warning_of_up(tmp_path, capsys, name, message):
    config = tmp_path / "windlass.toml"
    config.write_text(f"[plugins]\ndisabled = ['{name}']")
    result = run_windlass(["plugins", "check", "--config", str(config)])
    assert (result.exit_code, result.output.count(message)) == (1, 1)
    check_drivers(loaded(disabled=(name,)), {"runtime": "auto", "network": "none"})
    assert f"warning: [plugins] disabled: {message}" in capsys.readouterr().err


def test_a_plugin_replaces_one_controller_under_its_name(tmp_path, monkeypatch):
    (tmp_path / "jobs.py").write_text(REPLACING)
    manager = loaded(directories=(str(tmp_path),))
    controllers = manager.drivers(hookspecs.register_controllers)
    assert list(controllers) == list(loaded().drivers(hookspecs.register_controllers))
    assert controllers["job"].owner == "jobs"
    assert manager.problems() + manager.mistakes() == []
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    listed = run_windlass(["plugins", "list", "-o", "wide", "--data-dir", str(tmp_path)]).output
    assert "controllers/job (replaced by controllers/job)" in listed
    assert " more" not in listed


@pytest.mark.parametrize(
    ("added", "disabled", "expected", "mistake"),
    [
        ({"x": "b"}, [], "axc", ""),
        ({"x": ("authorizers/a", "c")}, [], "xb", ""),
        ({"x": "b"}, ["authorizers/x"], "abc", ""),
        ({"x": "b"}, ["authorizers/b"], "axc", ""),
        ({"x": "nothing"}, [], "abcx", "authorizers/x: replaces: no loaded plugin registers 'authorizers/nothing'"),
        ({"x": "b", "y": "b"}, [], "axyc", "authorizers/b is replaced by both authorizers/x and authorizers/y"),
    ],
)
def test_a_replacement_takes_the_place_of_the_original(added, disabled, expected, mistake):
    declared = dict.fromkeys("abc", ()) | added
    registrations = [DriverRegistration(name, dict, replaces=replaces) for name, replaces in declared.items()]
    selection = select("register_authorizers", registrations, disabled)
    assert "".join(registrations[index].name for index in selection.active) == expected
    assert "".join(selection.mistakes).partition(";")[0] == mistake


@pytest.mark.parametrize(
    ("third_party", "expected"),
    [
        ([], [2, 1]),
        ([DriverRegistration("a", dict)], [1, 3]),
        ([DriverRegistration("a", dict, replaces="a")], [3, 1]),
        ([DriverRegistration("x", dict, replaces="a")], [3, 1]),
    ],
    ids=["alone", "overridden", "replaced under its name", "replaced under another name"],
)
def test_a_built_in_that_replaces_a_placeholder_gives_way_like_any_other(third_party, expected):
    built_in = [
        DriverRegistration("a", dict),
        DriverRegistration("b", dict),
        DriverRegistration("a", dict, replaces="a"),
    ]
    selection = select("register_authorizers", [*built_in, *third_party], (), third_party={3})
    assert (selection.active, selection.mistakes) == (expected, [])
