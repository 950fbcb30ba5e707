"""Failures of plugins, from the processes' PluginReports and from operators' Events.

They are warnings, because the application may not depend on the plugin. Few users may read the reports, so a denial is
not listed as a skipped check.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from typing import NamedTuple

from windlass import Obj
from windlass.apis.resources import PLUGINREPORTS
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import ClusterReader, time_of
from windlass_diagnosis.wording import duration

HANDLER_REASONS = ("HandlerFailed", "HandlerSlow")
RECENT_SECONDS = 1200.0
"""Longer than the longest back-off, so that a handler that still fails has a newer Event."""
FIX = (
    "Run `windlass plugins info {name}`; the process's log has the traceback. Correct the input or the plugin, or add "
    "it to `blocked` in [plugins]."
)


class Failure(NamedTuple):
    """A failure of a plugin in one process. `subject` is `[KIND ][NAMESPACE/]NAME`, or ''."""

    process: str
    subject: str
    message: str

    @property
    def namespace(self) -> str:
        """The subject's namespace, or ''."""
        return self.subject.rpartition(" ")[2].rpartition("/")[0]


async def failing_plugins(cluster: ClusterReader, namespace: str) -> list[Obj]:
    """Return an object for each plugin with failures, without those that concern another namespace."""
    plugins = []
    for name, failures in (await _failures(cluster)).items():
        shown = [failure for failure in failures if not namespace or failure.namespace in ("", namespace)]
        if shown:
            metadata = {"name": name, "uid": f"plugin/{name}"}
            plugins.append(
                {"apiVersion": PLUGINREPORTS.api_version, "kind": "Plugin", "metadata": metadata, "failures": shown}
            )
    return plugins


def examine(plugin: Obj, _cluster: ClusterReader) -> Iterator[Problem]:
    """Yield the problem of one of `failing_plugins`."""
    yield _problem(plugin["metadata"]["name"], plugin["failures"])


async def examine_handled(obj: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Yield the failures of the plugins that handle an object."""
    metadata = obj["metadata"]
    key = "/".join(filter(None, [metadata.get("namespace"), metadata["name"]]))
    is_reported = False
    for name, failures in (await _failures(cluster)).items():
        own = [failure for failure in failures if failure.subject == f"{obj['kind']} {key}"]
        if own:
            is_reported = True
            yield _problem(name, own)
    if is_reported:
        return
    events = []
    with cluster.optional():
        events = await cluster.warnings(obj, *HANDLER_REASONS)
    seconds = cluster.seconds_since(time_of(events[0])) if events else RECENT_SECONDS
    if seconds < RECENT_SECONDS:
        cause = f"An operator had a problem with this object {duration(seconds)} ago."
        fix = "If the object has not recovered since, correct what the message names."
        yield Problem(events[0]["reason"], cause, fix, [events[0].get("message", "")], severity="note")


def _problem(name: str, failures: Sequence[Failure]) -> Problem:
    evidence = [": ".join(filter(None, failure)) for failure in failures]
    cause = f"The plugin {name} has failed, or a call into it is overdue."
    return Problem("PluginFailed", cause, FIX.format(name=name), evidence, severity="warning")


async def _failures(cluster: ClusterReader) -> Mapping[str, Sequence[Failure]]:
    """Return the failures in all readable reports, by plugin."""

    async def read() -> Mapping[str, Sequence[Failure]]:
        found: dict[str, list[Failure]] = defaultdict(list)
        async for report in cluster.scan(PLUGINREPORTS, field_selector="failing=true"):
            spec = report["spec"]
            for plugin in spec.get("plugins") or ():
                found[plugin["name"]] += _failures_of(plugin, f"{spec['process']} {spec['instance']}")
        return found

    with cluster.optional():
        return await cluster.once("plugin failures", read)
    return {}


def _failures_of(plugin: Obj, process: str) -> list[Failure]:
    entries = plugin.get("failures") or ()
    failures = [Failure(process, entry.get("subject", ""), entry["message"]) for entry in entries]
    reason = Failure(process, "", plugin.get("reason", ""))
    if plugin["state"] == "failed" and reason not in failures:
        failures.insert(0, reason)
    return failures
