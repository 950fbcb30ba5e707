"""Plugins are loaded one at a time, by contract, and every one ends in a state that says why."""

import sys
from types import SimpleNamespace

import pytest

from windlass.config import PluginsConfig
from windlass.errors import ConfigError, InternalServerError, PluginError
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager, PluginState
from windlass.version import __version__

HEADER = "from windlass import DriverRegistration, hookimpl\n"


def load(*entry_points, probe=False, **config):
    """With `probe`, each plugin is first imported in a child process."""
    manager = PluginManager(PluginsConfig(**config), probes_imports=probe)
    manager.load(entry_points)
    return manager


GOOD = """
    @hookimpl
    def register_runtimes():
        from unittest.mock import Mock
        return [DriverRegistration("toy", lambda context: Mock(config=context.config))]
"""


def test_a_good_plugin_is_loaded_and_its_driver_built_by_name(make_plugin):
    manager = load(make_plugin("good", GOOD), probe=True)
    manager.check()
    record = manager.records["good"]
    assert (record.state, record.hooks, record.version) == (PluginState.LOADED, ["register_runtimes"], "1.2")
    assert manager.driver(hookspecs.register_runtimes, "toy", {"endpoint": "x"}).config == {"endpoint": "x"}
    assert record.drivers == ["runtimes/toy"]


@pytest.mark.parametrize("minimum", ["0.2", __version__, __version__.removesuffix(".0")])
def test_a_plugin_loads_from_its_minimum_version_on(make_plugin, minimum):
    manager = load(make_plugin("good", f"windlass_minimum_version = {minimum!r}"))
    assert manager.records["good"].state is PluginState.LOADED


def test_what_a_distribution_says_of_itself_is_parsed_once(make_plugin, monkeypatch):
    entry_point = make_plugin("good", GOOD)
    read, asked = entry_point.dist.read_text, []
    monkeypatch.setattr(entry_point.dist, "read_text", lambda name: asked.append(name) or read(name))
    load(entry_point)
    assert asked == ["METADATA", "entry_points.txt"]


@pytest.mark.parametrize("name", ["../../bin/ls", "os", "/bin/sh", "plug_good:register_runtimes"])
def test_a_driver_name_is_looked_up_and_nothing_else(make_plugin, name):
    """A name never becomes an import or a path."""
    manager = load(make_plugin("good", GOOD))
    with pytest.raises(PluginError, match=r"no driver named .*installed: toy"):
        manager.driver(hookspecs.register_runtimes, name, {})


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("raise ValueError('boom')", "ValueError: boom"),
        ("import no_such_module_anywhere", "No module named 'no_such_module_anywhere'"),
        ("import sys; sys.exit(3)", "exit code 3"),
        ("import os; os._exit(0)", "terminated the process"),
        ("x = bytearray(3 << 30)", "MemoryError"),
        ("import time\nwhile True: time.sleep(60)", "did not return within"),
    ],
)
def test_a_plugin_that_cannot_be_imported_is_named_and_the_others_go_on(make_plugin, body, expected):
    """Raise, missing dependency, sys.exit, os._exit, 2 GB, hang."""
    bad = make_plugin("bad", "pass")
    with open(sys.path[0] + "/plug_bad.py", "w") as file:
        file.write(body)
    manager = load(bad, make_plugin("good", GOOD), probe=True, deadline_seconds=2.0 if "while True" in body else 60.0)
    record = manager.records["bad"]
    assert record.state is PluginState.FAILED
    assert expected in record.reason
    assert list(manager.drivers(hookspecs.register_runtimes)) == ["toy"]
    manager.check()


def test_built_in_plugins_load_however_slow_the_machine_is():
    manager = PluginManager(PluginsConfig(deadline_seconds=1e-9, allowed=()))
    manager.load()
    assert "deployment" in manager.drivers(hookspecs.register_controllers)
    assert [record.name for record in manager.records.values() if record.state is PluginState.FAILED] == []


def test_a_required_plugin_that_fails_is_fatal(make_plugin):
    manager = load(make_plugin("bad", "raise ValueError('boom')"), required=("bad", "absent"))
    with pytest.raises(PluginError, match=r"(?s)bad.*boom.*absent.*not installed"):
        manager.check()


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("@hookimpl\ndef register_runtime():\n    return []", "did you mean register_runtimes"),
        ("@hookimpl\ndef place_pods():\n    return []", "available hooks: add_hooks, register_"),
        ("@hookimpl\ndef register_runtimes(surprise):\n    return []", "surprise"),
        ("windlass_hookspec_versions = (99,)", "this Windlass provides 1"),
        ("from windlass import of_the_future\nwindlass_minimum_version = '99.1'", "requires Windlass 99.1 or later"),
        ("windlass_minimum_version = str(99)", "requires Windlass 99 or later"),
        ("windlass_minimum_version = '0.10'", "requires Windlass 0.10 or later"),
        ("windlass_minimum_version = 0.3", "use a string such as"),
        ("windlass_minimum_version = '>=0.3'", "use a string such as"),
    ],
)
def test_a_broken_contract_stops_the_start_and_names_both_sides(make_plugin, body, expected):
    """Misspelt hook, wrong signature, unsupported hook-spec version."""
    entry_point = make_plugin("odd", "pass")
    with open(sys.path[0] + "/plug_odd.py", "w") as file:
        file.write(HEADER + body)
    manager = load(entry_point)
    with pytest.raises(PluginError, match=f"odd.*{expected}") as refused:
        manager.check()
    assert "\n" not in str(refused.value)
    load_again = PluginManager(PluginsConfig(on_contract_error="skip"), probes_imports=False)
    sys.modules.pop("plug_odd", None)
    load_again.load([entry_point])
    load_again.check()
    assert load_again.records["odd"].state is PluginState.FAILED


@pytest.mark.parametrize(
    ("written", "declared"),
    [
        ("def register_runtimes(config)", "def register_runtimes() -> Sequence[DriverRegistration]"),
        ("def register_runtimes(*, config)", "def register_runtimes() -> Sequence[DriverRegistration]"),
        ("async def register_commands()", "def register_commands() -> Sequence[Command | CommandRegistration]"),
        ("def on_shutdown(name: str) -> None", "def on_shutdown(process: str) -> None"),
    ],
)
def test_a_hook_with_a_wrong_signature_is_told_with_the_right_one(make_plugin, written, declared):
    with pytest.raises(PluginError) as refused:
        load(make_plugin("odd", f"@hookimpl\n{written}: ...")).check()
    assert str(refused.value) == f"plugin odd (plug_odd-dist 1.2): has `{written}`, but the hook is `{declared}`"


@pytest.mark.parametrize("rest", ["(): ...", "(**told): told['process']"])
def test_a_hook_need_not_name_its_arguments(make_plugin, rest):
    manager = load(make_plugin("terse", f"@hookimpl\ndef on_startup{rest}"))
    manager.notify(hookspecs.on_startup, process="manager")
    assert manager.records["terse"].state is PluginState.LOADED


@pytest.mark.parametrize(
    ("hook", "method", "expected"),
    [
        (
            "scheduler_plugins",
            "score(self, pod)",
            r"Odd has score\(self, pod\), which is called as score\(self, pod, nodes\)",
        ),
        ("scheduler_plugins", "scores(self, pod, nodes)", "Odd implements none of the expected methods: .* score,"),
        ("admission_plugins", "admit(self)", r"called as admit\(self, request\)"),
        ("runtimes", "stop_container(self, container)", r"called as stop_container\(self, container_id, "),
    ],
)
def test_a_driver_that_cannot_be_called_stops_the_start(make_plugin, hook, method, expected):
    """What a class lacks is found before it is needed."""
    made = "SchedulerPluginRegistration" if hook == "scheduler_plugins" else "DriverRegistration"
    manager = load(make_plugin("odd", f"""
        from windlass import SchedulerPluginRegistration
        class Odd:
            def {method}: ...
        @hookimpl
        def register_{hook}():
            return [{made}("odd", Odd)]
    """))  # fmt: skip
    with pytest.raises(PluginError, match=f"plugin odd .*{expected}"):
        manager.drivers(getattr(hookspecs, f"register_{hook}"))
    assert manager.records["odd"].state is PluginState.FAILED


@pytest.mark.parametrize(
    ("hook", "method"), [("scheduler_plugins", "score"), ("admission_plugins", "admit"), ("runtimes", "stop_container")]
)
def test_a_driver_that_a_function_builds_is_judged_when_it_is_built(make_plugin, hook, method):
    manager = load(make_plugin("odd", f"""
        from unittest.mock import Mock
        class Odd:
            def {method}(self): ...
        @hookimpl
        def register_{hook}():
            loose = Mock({method}=lambda *arguments: None)
            return [DriverRegistration("odd", lambda _: Odd()), DriverRegistration("loose", lambda _: loose)]
    """))  # fmt: skip
    registered = manager.drivers(getattr(hookspecs, f"register_{hook}"))
    assert registered["loose"].value.build({})
    with pytest.raises(PluginError, match=rf"plugin odd .*Odd has {method}\(self\), which is called as"):
        registered["odd"].value.build({})
    assert manager.records["odd"].state is PluginState.FAILED


@pytest.mark.parametrize(
    ("hook", "lacked"), [("runtimes", "run_pod_sandbox.*RuntimeDriver"), ("network_drivers", "add.*NetworkDriver")]
)
def test_a_driver_that_lacks_methods_is_refused_before_any_is_called(make_plugin, hook, lacked):
    manager = load(make_plugin("odd", f"""
        class Half:
            async def status(self): ...
        @hookimpl
        def register_{hook}():
            return [DriverRegistration("half", lambda _: Half())]
    """))  # fmt: skip
    with pytest.raises(PluginError, match=f"plugin odd .*Half lacks .*{lacked} must have"):
        manager.driver(getattr(hookspecs, f"register_{hook}"), "half", {})


def test_two_plugins_that_claim_one_driver_are_both_named(make_plugin):
    manager = load(make_plugin("first", GOOD), make_plugin("second", GOOD))
    with pytest.raises(PluginError, match="'toy' is claimed by plugin first and by plugin second"):
        manager.drivers(hookspecs.register_runtimes)


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("@hookimpl\ndef register_runtimes():\n    raise KeyError('x')", "register_runtimes raised KeyError"),
        ("@hookimpl\ndef register_runtimes():\n    import sys; sys.exit(1)", "raised SystemExit"),
        ("@hookimpl\ndef register_runtimes():\n    return 7", "must return a sequence"),
        (
            "@hookimpl\ndef register_runtimes():\n    import threading; threading.Event().wait()",
            "did not return within",
        ),
    ],
)
def test_a_hook_that_misbehaves_fails_its_plugin_only(make_plugin, body, expected):
    entry_point = make_plugin("odd", "pass")
    with open(sys.path[0] + "/plug_odd.py", "w") as file:
        file.write(HEADER + body)
    manager = load(entry_point, make_plugin("good", GOOD), deadline_seconds=1.0 if "wait()" in body else 60.0)
    assert list(manager.drivers(hookspecs.register_runtimes)) == ["toy"]
    assert expected in manager.records["odd"].reason


def test_blocked_and_not_allowed_plugins_say_so(make_plugin):
    manager = load(make_plugin("one", GOOD), make_plugin("two", GOOD), blocked=("one",), allowed=("one",))
    assert manager.records["one"].state is PluginState.BLOCKED
    assert manager.records["two"].state is PluginState.SKIPPED
    assert all(record.reason for record in manager.records.values())


WITH_CONFIG = (
    GOOD
    + """
    import marshmallow
    class Section(marshmallow.Schema):
        colour = marshmallow.fields.String(load_default="blue")

    @hookimpl
    def register_config_schema():
        return {"section": "good", "schema": Section}
"""
)


def test_a_plugin_gets_its_validated_section(make_plugin):
    manager = load(make_plugin("good", WITH_CONFIG), config={"good": {"colour": "green"}})
    assert manager.driver(hookspecs.register_runtimes, "toy", {}).config == {"colour": "green"}


def test_an_unknown_key_is_an_error_that_names_the_plugin(make_plugin):
    manager = load(make_plugin("good", WITH_CONFIG), config={"good": {"color": "green"}})
    with pytest.raises(ConfigError, match=r"(?s)color.*plugin good.*colour"):
        manager.driver(hookspecs.register_runtimes, "toy", {})


WITHOUT_SCHEMA = """
    @hookimpl
    def register_config_schema():
        raise RuntimeError("no schema today")
"""


def test_a_schema_that_cannot_be_had_names_its_plugin(make_plugin):
    """Before anything is built; and whoever asks what is installed still gets an answer."""
    manager = load(make_plugin("good", GOOD), make_plugin("odd", WITHOUT_SCHEMA))
    with pytest.raises(ConfigError, match="plugin odd: register_config_schema raised RuntimeError: no schema today"):
        manager.check()
    assert len(manager.problems()) == 1
    assert [plugin["metadata"]["name"] for plugin in manager.inventory()] == ["good", "odd"]


def test_every_builtin_plugin_loads_and_the_inventory_shows_its_drivers():
    manager = PluginManager()
    manager.load()
    inventory = {p["metadata"]["name"]: p["status"] for p in manager.inventory()}
    builtin = {name: status for name, status in inventory.items() if name.startswith("windlass-")}
    assert {status["state"] for status in builtin.values()} == {"loaded"}, builtin
    assert "runtimes/docker" in builtin["windlass-runtime-docker"]["drivers"]


FOREIGN_ADMISSION = """
    import threading
    class Plugin:
        name = "stuck"
        def admit(self, request):
            threading.Event().wait()
        def validate(self, request):
            raise SystemExit(3)
    @hookimpl
    def register_admission_plugins():
        return [DriverRegistration("stuck", lambda config: Plugin())]
"""


async def test_a_foreign_admission_plugin_is_guarded_and_its_record_says_what_it_did(make_plugin):
    """Beyond loading, too: `plugins list` and the API name the plugin and what it did."""
    manager = load(make_plugin("stuck", FOREIGN_ADMISSION), deadline_seconds=3.0)
    manager.check()
    plugin = manager.drivers(hookspecs.register_admission_plugins)["stuck"].value.build({})
    assert (plugin.name, manager.records["stuck"].is_third_party) == ("stuck", True)
    with pytest.raises(InternalServerError, match="SystemExit: 3"):
        await plugin.validate(SimpleNamespace(old=None))
    record = manager.records["stuck"].as_dict()["status"]
    assert (record["state"], record["reason"]) == ("loaded", "validate raised SystemExit: 3")
    with pytest.raises(InternalServerError, match="admit did not return within 3 s"):
        await plugin.admit(SimpleNamespace(old=None))
    record = manager.records["stuck"].as_dict()["status"]
    assert (record["state"], record["reason"]) == ("failed", "admit did not return within 3 s")
    assert manager.owner_of("plug_stuck.inner") == "stuck"
    assert manager.owner_of("windlass.client") == ""


def test_the_allow_list_is_about_other_peoples_plugins(make_plugin):
    """An empty list is the core alone, not nothing."""
    manager = PluginManager(PluginsConfig(allowed=()))
    manager.load()
    assert {record.state for record in manager.records.values() if record.distribution == "windlass-orchestrator"} == {
        "loaded"
    }
    manager = load(make_plugin("one", GOOD), allowed=())
    assert manager.records["one"].state is PluginState.SKIPPED


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ({"good": {"color": "green"}}, r"(?s)good\] color.*plugin good"),
        ({"god": {}}, r"\[plugins\.config\.god\]: no installed plugin has this section"),
    ],
)
def test_a_wrong_section_stops_the_start(make_plugin, config, expected):
    manager = load(make_plugin("good", WITH_CONFIG), config=config)
    with pytest.raises(ConfigError, match=expected):
        manager.check()


def test_problems_name_all_that_is_wrong_at_once(make_plugin):
    """One look at everything: a claimed name with both sides, a failed import, a bad section."""
    manager = load(
        make_plugin("first", GOOD),
        make_plugin("second", GOOD),
        make_plugin("bad", "raise ValueError('boom')"),
        config={"first": {"x": 1}},
    )
    problems = "\n".join(manager.problems())
    for part in (
        "plugin first and by plugin second",
        "plugin bad (plug_bad-dist 1.2): ValueError: boom",
        "takes no config",
    ):
        assert part in problems
    assert len(manager.problems()) == 3


def test_every_call_of_a_hook_is_traced(make_plugin):
    manager = load(
        make_plugin("good", GOOD), make_plugin("odd", "@hookimpl\ndef register_runtimes():\n    return 1 / 0")
    )
    manager.drivers(hookspecs.register_runtimes)
    traced = {(call.hook, call.plugin): call.outcome for call in manager.calls}
    assert traced["register_runtimes", "good"] == "toy"
    assert traced["register_runtimes", "odd"] == "register_runtimes raised ZeroDivisionError: division by zero"
    assert traced["import", "good"] == "plug_good"
