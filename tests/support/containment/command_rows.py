"""The rows of the hooks that run in the `windlass` command, which has no event loop at that point."""

import asyncio
from contextlib import suppress
from types import SimpleNamespace

from tests.support.containment.cells import row
from tests.support.containment.loading_rows import call_hook
from windlass import DriverRegistration
from windlass.cli.local.datadir import DataDir
from windlass.errors import WindlassError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.prerequisites import Finding, Level, Prerequisites
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.restoring import collect_files, rules_of
from windlass_cluster.planning.drivers import Drivers
from windlass_replay.traces.loading import load_workload


async def named_while_running(cell, command):
    """Return the command's result. One that waits for the plugin must name it meanwhile, and then still finish."""
    running = asyncio.create_task(asyncio.to_thread(command))
    await cell.expect_named()
    cell.released.set()
    return await running


@row("register_commands")
async def commands(cell):
    await call_hook(cell, "register_commands")  # a command itself has a process of its own, and may exit
    assert "up" in cell.plugins.drivers(hookspecs.register_commands)


@row("register_trace_formats")
async def trace_format(cell):
    built = SimpleNamespace(claims=lambda _name, text: text == "bad", read=lambda _name, _text: cell.misbehave())
    plugins = cell.load(register_trace_formats=lambda: [DriverRegistration("bad", lambda _context: built)])
    formats = plugins.build_all(hookspecs.register_trace_formats, {})
    trace = cell.directory / "trace"
    trace.write_text("bad")

    def replay():
        with suppress(WindlassError):
            return load_workload([trace], formats)

    assert await named_while_running(cell, replay) is None


@row("register_preparers")
async def preparer(cell):
    async def prepare(_client, _obj, _report):
        return await cell.misbehave_async()

    built = SimpleNamespace(prepare=prepare)
    plugins = cell.load(register_preparers=lambda: [DriverRegistration("Bad.example.org", lambda _context: built)])
    (guarded,) = plugins.build_all(hookspecs.register_preparers, {}).values()

    async def apply():
        with suppress(WindlassError):
            await guarded.prepare(None, {}, print)

    running = asyncio.create_task(apply())
    await cell.expect_named(unless=("wrong-type",))  # it has no result
    running.cancel()
    await asyncio.wait([running])


@row("register_restore_rules")
async def restore_rules(cell):
    bad = RestoreRules("bad", save=lambda _data_dir: cell.misbehave())
    good = RestoreRules("good", save=lambda _data_dir: [("file", b"saved")])
    rules = rules_of(cell.load(register_restore_rules=lambda: [bad, good]))
    files, warnings = await named_while_running(cell, lambda: collect_files(rules, cell.directory))
    assert files["good/file"] == b"saved"
    assert [warning for warning in warnings if "the files of bad" in warning]


@row("register_prerequisites")
async def prerequisites(cell):
    checks = {"bad": cell.misbehave, "good": lambda: [Finding(Level.OK, "good", "works")]}
    registrations = [
        DriverRegistration(f"volume_drivers/{name}", lambda _context, check=check: Prerequisites(check))
        for name, check in checks.items()
    ]
    drivers = Drivers(cell.load(register_prerequisites=lambda: registrations), DataDir(cell.directory))
    (finding,) = drivers.check("volume_drivers/bad", None)
    cell.output = finding.detail
    await cell.expect_named()
    assert finding.level is Level.FAILED
    assert drivers.check("volume_drivers/good", None) == [Finding(Level.OK, "good", "works")]
