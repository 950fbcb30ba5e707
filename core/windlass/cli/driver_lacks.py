"""Find what third-party drivers lack on this machine, such as a runtime's program. Nothing is started."""

import os
import shutil
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from windlass.cli.local.processes.records import search_path
from windlass.errors import WindlassError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.plugin.isolation.startup import call_with_deadline
from windlass.plugin.loading.manager import Owned, PluginManager
from windlass.plugin.loading.records import PluginState

Check = Callable[[PluginManager, Owned[Any], str], Iterable[Finding]]


@dataclass(frozen=True, slots=True)
class Lack:
    """A problem of a driver such as `runtimes/NAME`. With `is_fatal`, the driver cannot work here."""

    driver: str
    description: str
    is_fatal: bool


def find_lacks(plugins: PluginManager) -> Iterator[Lack]:
    """Run the checks of the third-party executors and `Prerequisites`."""
    os.environ["PATH"] = search_path()  # as the cluster's processes have it
    plugins = _without_isolation(plugins)
    for owned in plugins.registrations(hookspecs.register_runtimes, guarded=False):
        yield from _run(_check_executor, plugins, owned, f"runtimes/{owned.value.name}")
    for owned in plugins.registrations(hookspecs.register_prerequisites, guarded=False):
        if not owned.value.name.startswith("stores/"):  # their checks need a URL, and connect to it
            yield from _run(_check_prerequisites, plugins, owned, owned.value.name)


def _without_isolation(plugins: PluginManager) -> PluginManager:
    """Return plugins that build their runtimes in this process. The proxy of an isolated one has no executor."""
    owners = {owned.owner for owned in plugins.registrations(hookspecs.register_runtimes, guarded=False)}
    if not any(plugins.records[owner].isolated for owner in owners):
        return plugins
    sections = {
        name: {key: value for key, value in section.items() if key != "isolate"}
        for name, section in plugins.config.config.items()
    }
    direct = PluginManager(replace(plugins.config, config=sections))
    direct.load()
    return direct


def _run(check: Check, plugins: PluginManager, owned: Owned[Any], driver: str) -> Iterator[Lack]:
    record = plugins.records[owned.owner]
    if not record.is_third_party or record.state is not PluginState.LOADED:
        return
    with TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        try:
            findings = call_with_deadline(partial(check, plugins, owned, directory), plugins.config.deadline_seconds)
        except (WindlassError, OSError) as error:
            findings = [Finding(Level.FAILED, driver, str(error))]
        except BaseException as error:  # noqa: BLE001 - a plugin may raise anything
            findings = [Finding(Level.FAILED, driver, f"its check raised {type(error).__name__}: {error}")]
    for finding in findings:
        detail = f"{finding.detail}; {finding.fix}" if finding.fix else finding.detail
        if finding.level == Level.FAILED:
            yield Lack(driver, f"{record.title}: {driver} cannot work on this machine: {detail}", is_fatal=True)
        elif finding.level == Level.WARNING:
            yield Lack(driver, f"{record.title}: {driver}: {detail}", is_fatal=False)


def _check_executor(plugins: PluginManager, owned: Owned[Any], directory: str) -> list[Finding]:
    runtime = plugins.build(hookspecs.register_runtimes, owned, {"node_name": "trial", "state_dir": directory})
    check_programs = getattr(runtime, "check_programs", None)  # `build_runtime` adds it
    if check_programs is not None:
        check_programs()
    return []


def _check_prerequisites(plugins: PluginManager, owned: Owned[Any], directory: str) -> list[Finding]:
    services = {"node_name": "trial", "state_dir": directory, "run_dir": directory, "data_dir": directory}
    prerequisites = plugins.build(hookspecs.register_prerequisites, owned, services)
    findings = [replace(finding, level=Level(finding.level)) for finding in prerequisites.check()]
    daemon = prerequisites.daemon
    if daemon is None or any(finding.level is Level.FAILED for finding in findings):
        return findings
    program = str(daemon.command[0])
    if Path(program) not in daemon.files and not shutil.which(program):
        findings.append(Finding(Level.FAILED, daemon.name, f"{program} is not installed", "install it"))
    return findings
