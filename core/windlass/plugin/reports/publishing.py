"""Keep the PluginReport of this process up to date.

An agent writes its report only when it changes, so an idle node costs no writes, and a restart none either. The Node
owns the report, and the garbage collector deletes both together. API servers and managers are few and have no such
owner: they renew their reports, and `apiserver/controllers/plugin_reports.py` deletes those that are not renewed.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from windlass.apimachinery.types import Obj
from windlass.apis.resources import PLUGINREPORTS
from windlass.apis.windlass.names import AGENT, report_name
from windlass.backoff import Backoff
from windlass.boundary.failures import Failure
from windlass.clock import Clock, housekeeping, rfc3339
from windlass.errors import NotFoundError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.records import PluginRecord
from windlass.version import __version__, commit

if TYPE_CHECKING:
    from windlass.client.client import Client

COMPARE_SECONDS = 10.0
RENEW_SECONDS = 60.0
AGENT_CHECK_SECONDS = 600.0
"""How often an agent reads its report, which may have been deleted or restored from a backup."""
WITHDRAW_SECONDS = 1.0
MAX_REASON_LENGTH = 300
MAX_FAILURES = 10
CONTROL_PLANE = {
    "apiserver": {
        "kinds",
        "stores",
        "restore_rules",
        "authenticators",
        "authorizers",
        "admission_plugins",
        "routes",
        "middleware",
        "api_resources",
        "kind_sources",
        "commit_wrappers",
        "manifest_formats",
        "server_controllers",
    },
    "manager": {"controllers", "schedulers", "scheduler_plugins", "metrics_sources", "challenge_solvers"},
}
"""The types of registrations of each process; the agent has the others.

In the test kit they share one PluginManager.
"""
log = get_logger(__name__)


def build_report(plugins: PluginManager, process: str, instance: str) -> Obj:
    """Return the PluginReport of a process."""
    drivers: dict[str, list[str]] = {}
    for driver, plugin in sorted(plugins.built.items()):
        group = driver.partition("/")[0]
        if next((name for name, groups in CONTROL_PLANE.items() if group in groups), AGENT) == process:
            drivers.setdefault(plugin, []).append(driver)
    entries = [_entry(record, drivers.get(name, [])) for name, record in sorted(plugins.records.items())]
    entries = [{**entry, "fromCluster": True} if entry["name"] in plugins.from_cluster else entry for entry in entries]
    release = {"version": __version__} | ({"commit": commit()} if commit() else {})
    return {
        "apiVersion": PLUGINREPORTS.api_version,
        "kind": "PluginReport",
        "metadata": {"name": report_name(process, instance)},
        "spec": {"process": process, "instance": instance, **release, "plugins": entries},
    }


def _entry(record: PluginRecord, drivers: list[str]) -> Obj:
    origin = {"distribution": record.distribution, "version": record.version} if record.is_third_party else {}
    entry: Obj = {"name": record.name, "state": record.state.value, **origin, "reason": _shown(record.reason)}
    entry["drivers"] = drivers
    if record.is_third_party and drivers:
        entry["volumeSources"] = sorted(record.volume_sources)
    entry["failures"] = [_failure(failure) for failure in record.failures.current()[-MAX_FAILURES:]]
    return {key: value for key, value in entry.items() if value}


def _failure(failure: Failure) -> Obj:
    entry = {"call": _shown(failure.call), "message": _shown(failure.message), "since": rfc3339(failure.since)}
    return entry | ({"subject": _shown(failure.subject)} if failure.subject else {})


def _shown(text: str) -> str:
    return text.partition("\n")[0][:MAX_REASON_LENGTH].encode(errors="replace").decode()


async def publish_node_report(
    plugins: PluginManager, registered: Callable[[], Obj | None], client: Client, clock: Clock
) -> None:
    """Publish an agent's report until cancelled. `registered` returns its Node, or None until there is one."""
    while (node := registered()) is None:
        await clock.sleep(1)
    name = node["metadata"]["name"]
    owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": node["metadata"]["uid"]}

    async def write(report: Obj) -> None:
        await _write(client, {**report, "metadata": {"name": name, "ownerReferences": [owner]}})

    await _publish(partial(build_report, plugins, AGENT, name), write, clock, AGENT_CHECK_SECONDS)


async def publish_manager_report(plugins: PluginManager, instance: str, client: Client, clock: Clock) -> None:
    """Publish a manager's report until cancelled, and then delete it."""
    build = partial(build_report, plugins, "manager", instance)
    delete = partial(client.delete, PLUGINREPORTS, report_name("manager", instance))
    await publish_renewed(build, partial(_write, client), delete, clock)


async def publish_renewed(
    build: Callable[[], Obj],
    write: Callable[[Obj], Awaitable[object]],
    delete: Callable[[], Awaitable[object]],
    clock: Clock,
) -> None:
    """Publish and renew a report until cancelled, and then delete it."""

    async def renew(report: Obj) -> None:
        spec = {**report["spec"], "renewTime": rfc3339(clock.now())}
        await write({**report, "metadata": dict(report["metadata"]), "spec": spec})

    try:
        await _publish(build, renew, clock, RENEW_SECONDS)
    finally:
        with suppress(Exception):  # it expires instead; no error may take the place of the cancellation
            async with asyncio.timeout(WITHDRAW_SECONDS):
                await delete()


async def _publish(
    build: Callable[[], Obj], write: Callable[[Obj], Awaitable[None]], clock: Clock, repeat_seconds: float
) -> None:
    clock = housekeeping(clock)
    published = None
    due = 0.0
    backoff = Backoff(1.0, repeat_seconds)
    while True:
        report = build()
        if report != published or clock.monotonic() >= due:
            try:
                await write(report)
            except (WindlassError, OSError) as error:
                retry_seconds = backoff.next_seconds()
                log.info("plugin_report_not_written", error=str(error), retry_seconds=retry_seconds)
                await clock.sleep(retry_seconds)
                continue
            published = report
            due = clock.monotonic() + repeat_seconds
            backoff.reset()
        await clock.sleep(COMPARE_SECONDS)


async def _write(client: Client, report: Obj) -> None:
    """Create or replace a report, unless the stored one is the same."""
    try:
        stored = await client.get(PLUGINREPORTS, report["metadata"]["name"])
    except NotFoundError:
        await client.create(PLUGINREPORTS, report)
        return
    wanted = {**stored, "metadata": {**stored["metadata"], **report["metadata"]}, "spec": report["spec"]}
    if wanted != stored:
        await client.update(PLUGINREPORTS, wanted)
