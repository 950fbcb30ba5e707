"""Call order, wrappers and plugin-declared hooks, including their failures."""

from importlib import import_module
from importlib.metadata import entry_points

import pytest

from windlass.config import PluginsConfig
from windlass.errors import PluginError
from windlass.manager.schedulers import build_schedulers
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import GROUP, PluginManager, PluginState

BUILT_IN = ["admin", "health", "node", "bootstrap", "rbac"]
AUTH_PLUGINS = ("windlass-auth", "windlass-kinds", "windlass-kinds-core", "windlass-api-node-revocation")
"""The node authorizer needs the kind Node."""
DECLARES = """
    from windlass import hookspec
    class Hooks:
        @hookspec
        def pick_colour(self, shade): ...
    @hookimpl
    def add_hooks(pluginmanager):
        pluginmanager.add_hookspecs(Hooks)
"""


def load(*plugins, own=AUTH_PLUGINS, **config):
    manager = PluginManager(PluginsConfig(**config), probes_imports=False)
    manager.load([*plugins, *(one for one in entry_points(group=GROUP) if one.name in own)])
    return manager


def authorizer(name, options=""):
    return f"@hookimpl({options})\ndef register_authorizers(): return [DriverRegistration({name!r}, dict)]"


def wrapper(body, options="wrapper=True"):
    return f"@hookimpl({options})\ndef register_authorizers():\n    {body}"


def names(manager):
    return list(manager.drivers(hookspecs.register_authorizers))


def test_built_in_plugins_run_first_and_the_others_by_name(make_plugin):
    manager = load(make_plugin("zed", authorizer("z")), make_plugin("abe", authorizer("a")))
    assert names(manager) == [*BUILT_IN, "a", "z"]


def test_tryfirst_and_trylast_change_the_order(make_plugin):
    manager = load(
        make_plugin("abe", authorizer("last", "trylast=True")),
        make_plugin("mia", authorizer("plain")),
        make_plugin("zed", authorizer("first", "tryfirst=True")),
    )
    assert names(manager) == ["first", *BUILT_IN, "plain", "last"]


def test_tryfirst_does_not_take_the_name_of_a_built_in_driver(make_plugin):
    manager = load(make_plugin("odd", authorizer("rbac", "tryfirst=True")), on_contract_error="skip")
    assert manager.drivers(hookspecs.register_authorizers)["rbac"].owner == "windlass-auth"
    assert (manager.records["odd"].state, manager.records["windlass-auth"].state) == ("failed", "loaded")


def test_an_old_style_wrapper_can_force_the_result(make_plugin):
    body = "outcome = yield; outcome.force_result([outcome.get_result()[0][:1]])"
    assert names(load(make_plugin("old", wrapper(body, "hookwrapper=True")))) == ["admin"]


@pytest.mark.parametrize(
    ("body", "reason"),
    [
        ("1 / 0; yield", "register_authorizers raised ZeroDivisionError"),
        ("(yield)[0].clear(); raise SystemExit(2)", "register_authorizers raised SystemExit: 2"),
        ("yield", "a wrapper must return a list of sequences of registrations, got None"),
        ("return (yield)[0]", "a wrapper must return a list of sequences"),
        ("yield; yield", "must yield exactly once"),
        ("return []; yield", "must yield exactly once"),
        ("return []", "is marked as a wrapper but has no `yield`"),
    ],
)
def test_a_broken_wrapper_fails_its_plugin_and_leaves_the_results(make_plugin, body, reason):
    manager = load(make_plugin("odd", wrapper(body)))
    assert names(manager) == BUILT_IN
    assert manager.records["odd"].state is PluginState.FAILED
    assert reason in manager.records["odd"].reason


def test_a_replaced_registration_keeps_the_section_of_its_plugin(make_plugin):
    body = "return [[DriverRegistration(one.name, one.build) for one in result] for result in (yield)]"
    found = load(make_plugin("copier", wrapper(body))).drivers(hookspecs.register_authorizers)
    assert {owned.owner for owned in found.values()} == {"windlass-auth"}


@pytest.mark.parametrize("name", ["abe", "zed"])
def test_a_wrong_implementation_of_a_declared_hook_fails_its_own_plugin(make_plugin, name):
    manager = load(make_plugin("mia", DECLARES), make_plugin(name, "@hookimpl\ndef pick_colour(hue): ..."))
    assert manager.records["mia"].state is PluginState.LOADED
    with pytest.raises(PluginError, match=f"plugin {name} .*hue"):
        manager.check()


def test_an_optional_hook_needs_no_declaration(make_plugin):
    manager = load(make_plugin("abe", "@hookimpl(optionalhook=True)\ndef pick_colour(shade): ..."))
    assert manager.records["abe"].state is PluginState.LOADED


def test_an_object_registered_behind_the_guards_is_reported(make_plugin):
    body = """
        class Extra:
            @hookimpl
            def register_authorizers(self): return [DriverRegistration("extra", dict)]
        @hookimpl
        def add_hooks(pluginmanager): pluginmanager.register(Extra())
    """
    with pytest.raises(PluginError, match=r"extra comes from an object passed to pluginmanager\.register"):
        names(load(make_plugin("odd", body)))


def test_the_trace_has_the_result_that_wrappers_leave(make_plugin):
    manager = load(make_plugin("trim", wrapper("return [(yield)[0][:2]]")))
    names(manager)
    assert (manager.calls[-1].plugin, manager.calls[-1].outcome) == ("(all)", "admin, health")


SCHEDULER = ("windlass-scheduler", "windlass-scheduler-framework")


def test_blocking_the_default_policies_keeps_the_scheduler_its_section_and_explain(make_plugin):
    mine = """
        from windlass import SchedulerPluginRegistration
        class Mine:
            def __init__(self, options): ...
            def score(self, pod, nodes): ...
        @hookimpl
        def register_scheduler_plugins(): return [SchedulerPluginRegistration("Mine", Mine)]
    """
    section = {"windlass-scheduler": {"seed": 1, "plugins": {"Mine": {"weight": 2}}}}
    manager = load(make_plugin("mine", mine), own=SCHEDULER, blocked=("windlass-scheduler",), config=section)
    manager.check()
    assert list(manager.drivers(hookspecs.register_scheduler_plugins)) == ["Mine"]
    assert [one.name for one in build_schedulers(manager)] == ["default-scheduler"]
    assert "explain" in manager.drivers(hookspecs.register_commands)


def test_blocking_the_framework_leaves_no_scheduler():
    manager = load(own=SCHEDULER, blocked=("windlass-scheduler-framework",))
    manager.check()
    assert build_schedulers(manager) == []


def test_a_built_in_command_wins_over_a_third_party_command(make_plugin):
    body = "import click\n@hookimpl(tryfirst=True)\ndef register_commands(): return [click.Command('explain')]"
    manager = load(make_plugin("mine", body), own=SCHEDULER)
    assert manager.drivers(hookspecs.register_commands)["explain"].owner == "windlass-scheduler-framework"
    assert manager.records["mine"].state is PluginState.LOADED


def test_a_hook_that_is_already_declared_is_a_contract_error(make_plugin):
    manager = load(make_plugin("declares", DECLARES.replace("pick_colour", "register_server_controllers")))
    with pytest.raises(PluginError, match=r"plugin declares .*'register_server_controllers' is already registered"):
        manager.check()


@pytest.mark.parametrize(
    ("disabled", "routes", "middleware"),
    [((), ["a", "c"], ["b"]), (("routes/c",), [], []), (("middleware/b",), ["c"], [])],
)
def test_requirements_may_lead_back_to_the_same_hook(make_plugin, disabled, routes, middleware):
    source = """
    from windlass.plugin.apiserver import ServerRegistration
    @hookimpl
    def register_routes():
        return [ServerRegistration("a", dict, requires=["middleware/b"]), ServerRegistration("c", dict)]
    @hookimpl
    def register_middleware():
        return [ServerRegistration("b", dict, requires=["routes/c", "routes/a"])]
    """
    manager = load(make_plugin("chain", source), own=(), disabled=disabled)
    assert list(manager.drivers(hookspecs.register_routes)) == routes
    assert list(manager.drivers(hookspecs.register_middleware)) == middleware


FOR_TYPE_CHECKERS = """
    from typing import TYPE_CHECKING
    if TYPE_CHECKING:
        from decimal import Decimal
        from pluggy import PluginManager
        from windlass.plugin.contexts import AuthenticatorContext
"""


def test_annotations_may_name_types_that_only_type_checkers_import(make_plugin):
    body = """
    from windlass import hookspec
    class Hooks:
        @hookspec(firstresult=True)
        def price_of(self, amount: Decimal) -> Decimal: ...
    @hookimpl
    def add_hooks(pluginmanager: PluginManager) -> None:
        pluginmanager.add_hookspecs(Hooks)
        Hooks.relay = pluginmanager.hook
    @hookimpl
    def price_of(amount: Decimal) -> Decimal:
        return amount * 2
    def build(context: AuthenticatorContext) -> Decimal: ...
    @hookimpl
    def register_authenticators() -> list[Decimal]:
        return [DriverRegistration("typed", build)]
    """
    manager = load(make_plugin("typed", FOR_TYPE_CHECKERS + body))
    assert "typed" in manager.drivers(hookspecs.register_authenticators)
    assert import_module("plug_typed").Hooks.relay.price_of(amount=2) == 4


def test_a_wrong_signature_is_shown_with_types_that_only_type_checkers_import(make_plugin):
    body = """
    @hookimpl
    def on_startup(price: Decimal | None) -> list[Decimal]: ...
    """
    manager = load(make_plugin("typed", FOR_TYPE_CHECKERS + body))
    assert "def on_startup(price: Decimal | None) -> list[Decimal]" in manager.records["typed"].reason
