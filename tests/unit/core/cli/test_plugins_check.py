"""Mistakes that `windlass plugins check` reports although a cluster starts with them."""

from pathlib import Path

import pytest

from tests.support.command_line import run_windlass
from tests.support.repository import ROOT
from windlass.config import PLUGINS_VARIABLE, load_config
from windlass.manager.schedulers import build_schedulers
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager

HEADER = """
from marshmallow import Schema, fields
from windlass import ControllerRegistration, DriverRegistration, SchedulerPluginRegistration, hookimpl
"""
DRIVER = """
class Mine:
    def __init__(self, config): ...
    {body}

@hookimpl
def register_{kind}():
    return [{registration}("mine", {build})]
"""
REGISTRATIONS = {"controllers": "ControllerRegistration", "scheduler_plugins": "SchedulerPluginRegistration"}
SCHEMA = """
class Section(Schema):
    limit = fields.Integer(load_default=1)

@hookimpl
def register_config_schema():
    return {"section": "odd", "schema": Section}
"""
KIND = """
from marshmallow import post_dump
from windlass.kinds import ApiObject, KindDefinition

class Pool(ApiObject):
    %s

@hookimpl
def register_kinds():
    return [KindDefinition("example.org", "v1", "Pool", "pools", "pool", True, Pool)]
"""
PAGE = """
from windlass_dashboard import Page

@hookimpl(optionalhook=True)
def register_dashboard_pages():
    return [Page("mine", "Mine", "/nowhere")]
"""
PROFILE = "[plugins.config.windlass-scheduler.profiles.batch.plugins.%s]\n%s"


def driver(kind, body, build="Mine"):
    return DRIVER.format(kind=kind, body=body, build=build, registration=REGISTRATIONS.get(kind, "DriverRegistration"))


def scorer(init):
    return driver("scheduler_plugins", f"def __init__(self, config): {init}\n    def score(self, pod, nodes): ...")


@pytest.fixture
def check(tmp_path, monkeypatch):
    """Return the errors of `check`, after asserting that the plugins load and the scheduler builds regardless."""
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    monkeypatch.setattr("windlass.plugin.loading.discovery.probe_import", lambda *_, **__: None)

    def run(source="", config=""):
        if source:
            (tmp_path / "odd.py").write_text(HEADER + source)
        path = tmp_path / "windlass.toml"
        path.write_text(config)
        run.manager = manager = PluginManager(load_config(path).plugins)
        manager.load()
        build_schedulers(manager)
        assert all(one["status"]["state"] == "loaded" for one in manager.inventory())
        manager.check()
        result = run_windlass(["plugins", "check", "--config", str(path)])
        assert result.exit_code == (0 if "nothing wrong" in result.output else 1)
        return result.stderr.removesuffix(f"windlass: {result.error}\n").splitlines() if result.exit_code else []

    return run


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("def register_controllers(): ...", "register_controllers is never called: mark it with @windlass.hookimpl"),
        (SCHEMA + "def on_startup(): ...", "on_startup is never called"),
        (KIND % "size = fields.Function(len)", "kind Pool: Pool.size: a field that is only dumped is ignored"),
        (KIND % "token = fields.String(load_only=True)", "Pool.token: load_only has no effect"),
        (KIND % "spec = fields.Nested('Missing')", "Pool.spec is ignored: RegistryError"),
        (KIND % "wrap = post_dump(lambda self, data, **_: data)", "Pool.wrap is never called"),
        ("def register_controler(): ...", "implements no hook"),
        (driver("scheduler_plugins", "async def filter(self, pod, nodes): ..."), "Mine.filter must not be `async def`"),
        (driver("scheduler_plugins", "def permit(self, pod, node): ..."), "Mine.permit must be `async def`"),
        (scorer("...\n    def prefilter(self, pod, nodes): ..."), "did you mean pre_filter?"),
        (driver("authorizers", ""), "Mine lacks authorize of the Protocol Authorizer"),
        (
            driver("authorizers", "def authorize(self, attributes): ..."),
            "is called as authorize(self, attributes, reader)",
        ),
        (driver("authenticators", "", "lambda context: Mine(context.reader)"), "Mine lacks authenticate"),
        (driver("authenticators", "async def authenticate(self, credentials): ..."), "must not be `async def`"),
        (driver("stores", ""), "Mine lacks start, close, create"),
        (driver("stores", "def __init__(self, config): raise OSError"), "Mine lacks start, close, create"),
        (driver("controllers", "", "lambda context: Mine(context.informers.informer(1))"), "Mine lacks run"),
        (driver("controllers", "def run(self): ..."), "Mine.run must be `async def`"),
        (driver("admission_plugins", "def check(self, request): ..."), "none of the expected methods: admit, validate"),
        (driver("volume_drivers", ""), "implements none of the expected methods"),
        (driver("metrics_sources", ""), "implements none of the expected methods"),
    ],
)
def test_mistakes_in_a_plugin(check, source, message):
    (error,) = check(source)
    assert error.startswith("plugin odd ")
    assert message in error


def test_a_dashboard_page_without_its_files(check):
    assert check(PAGE)[0].startswith("dashboard: page 'mine': /nowhere/page.js does not exist")


@pytest.mark.parametrize("key", ["blocked", "allowed"])
def test_a_misspelled_plugin_name(check, key):
    assert check(config=f"[plugins]\n{key} = ['windlass-controlers']") == [
        f"[plugins] {key}: no plugin is named 'windlass-controlers'; did you mean windlass-controllers?"
    ]


@pytest.mark.parametrize(
    ("source", "name", "options", "message"),
    [
        ("", "NodePorts", "enabled = 'false'", "enabled must be true or false, not 'false'"),
        ("", "NodePorts", "weight = true", "weight must be a number, not True"),
        ("", "NodeResourcesFit", "enabled = false\nshap = []", "unknown options: shap"),
        ("", "NodeResourcesFit", "ignored_resources = 'gpu'", "ignored_resources must be a list"),
        ("", "VolumeBinding", "bind_timeout_seconds = true", "bind_timeout_seconds must be a positive number"),
        (
            SCHEMA + scorer("self.config = config"),
            "mine",
            "limt = 2",
            "unknown option limt; valid options: enabled, limit",
        ),
        (SCHEMA + scorer("..."), "mine", "limit = 'many'", "limit: Not a valid integer"),
        (scorer("config.get('limit')"), "mine", "limt = 2", "unknown option limt; valid options: enabled, limit"),
    ],
)
def test_mistakes_in_a_scheduler_profile(check, source, name, options, message):
    (error,) = check(source, PROFILE % (name, options))
    assert error.startswith(PROFILE.strip("\n%s") % name + f" {message}")


@pytest.mark.parametrize("init", ["config.get('limit')", "self.config = config", "dict(config)"])
def test_options_that_a_plugin_without_a_schema_may_read_are_accepted(check, init):
    assert check(scorer(init), PROFILE % ("mine", "limit = 2")) == []


def test_a_profile_option_is_loaded_by_the_schema(check):
    assert check(SCHEMA + scorer("self.limit = config['limit']"), PROFILE % ("mine", "limit = '2'")) == []
    assert check.manager.drivers(hookspecs.register_scheduler_plugins)["mine"].value.build({"limit": "2"}).limit == 2


def test_the_examples_have_no_mistakes(check, monkeypatch):
    projects = sorted((ROOT / "examples").glob("**/windlass_*/plugin.py"))
    projects = [module for module in projects if "build" not in module.parts]
    directory = Path(load_config(None).plugins.directories[-1])
    for module in projects:
        monkeypatch.syspath_prepend(str(module.parents[1]))
        (directory / f"{module.parents[1].name}.py").write_text(f"from {module.parent.name}.plugin import *")
    assert len(projects) >= 10
    assert check(config="[plugins.config.macvlan-network]\nparent = 'eth0'") == []
