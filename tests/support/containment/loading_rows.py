"""The hooks themselves, before any driver is built. Three hooks have no other code."""

from tests.support.containment.cells import row
from windlass.errors import ConfigError, PluginError
from windlass.plugin import hookspecs

NOTIFICATIONS = ("add_hooks", "on_startup", "on_shutdown")


async def call_hook(cell, hook):
    """Let a hook's implementation misbehave, and assert that the other plugins still provide their drivers."""
    plugins = cell.load({"on_contract_error": "skip"}, **{hook: lambda: cell.misbehave()})  # noqa: PLW0108 - a function
    plugins.start("manager", lambda: None)
    plugins.notify(hookspecs.on_shutdown, process="manager")
    try:
        plugins.check()
    except (ConfigError, PluginError) as error:  # a plugin must not run with settings that were not checked
        cell.output = str(error)
    plugins.inventory()
    await cell.expect_named(unless=("wrong-type",) if hook in NOTIFICATIONS else ())
    assert "sqlite" in plugins.drivers(hookspecs.register_stores)


@row("add_hooks")
async def add_hooks(cell):
    await call_hook(cell, "add_hooks")


@row("register_config_schema")
async def config_schema(cell):
    await call_hook(cell, "register_config_schema")


@row("on_shutdown")
async def shutdown(cell):
    await call_hook(cell, "on_shutdown")
