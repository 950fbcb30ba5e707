"""Loads the drivers of the host agent's rows."""

from tests.support.running_agent import NODE
from windlass import DriverRegistration
from windlass_hostagent.extensions import build_extension

IGNORED_RESULT = ("wrong-type",)
NAME = "mine"


def load_extension(cell, hook, driver):
    """Return a driver as the agent gets it from the plugin."""
    plugins = load_plugin(cell, hook, lambda _context: driver)
    return build_extension(plugins, hook, NAME, NODE, cell.directory)


def load_driver(cell, hook, driver):
    return load_extension(cell, hook, driver).driver


def load_plugin(cell, hook, build):
    return cell.load(**{hook.__name__: lambda: [DriverRegistration(NAME, build)]})


def misbehaving(cell):
    """Return an async method with any parameters."""

    async def method(*_arguments, **_named):
        return await cell.misbehave_async()

    return method


async def expect_named(cell, node, *, unless=()):
    """Like `cell.expect_named`, for code that is called only after time has passed on the node."""
    await node.until(lambda: cell.calls)
    if cell.misbehaviour not in unless:
        await node.until(cell.report)
    await cell.expect_named(unless=unless)
