"""Find the failed plugins of a cluster, and the differences between its processes. Pure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from windlass.apimachinery.types import Obj
from windlass.apis.windlass.names import AGENT
from windlass.wording import shortened


@dataclass(frozen=True, slots=True)
class Finding:
    """A failure or a difference.

    `values` has the names of the reports for each value, the most frequent value first.
    """

    subject: str
    values: Mapping[str, Sequence[str]]
    is_failure: bool = False

    def describe(self) -> str:
        """Return one line, which names a few reports for each value. It contains text that nodes wrote."""
        parts = (f"{value} on {shortened(names)}" for value, names in self.values.items())
        return f"{self.subject}{'' if self.is_failure else ' differs'}: {'; '.join(parts)}"


def mark_stale(reports: Iterable[Obj], nodes: Iterable[Obj]) -> list[Obj]:
    """Return PluginReports, with `status.stale` set in those of the Nodes whose agent has stopped responding."""
    silent = {
        node["metadata"]["name"]
        for node in nodes
        for condition in node.get("status", {}).get("conditions") or ()
        if (condition["type"], condition["status"]) == ("Ready", "Unknown")
    }
    return [
        {**report, "status": {"stale": True}} if report["metadata"]["name"] in silent else report for report in reports
    ]


def is_stale(report: Obj) -> bool:
    """Return whether `mark_stale` has marked a report."""
    return bool(report.get("status", {}).get("stale"))


def compare_reports(reports: Iterable[Obj]) -> list[Finding]:
    """Return the failures in PluginReports, then their differences.

    Versions are compared across all processes. States are compared among nodes and within the control plane, because
    neither needs the other's plugins. Drivers are compared between processes of one type. A report that `mark_stale`
    has marked is listed as a failure, and is not compared. Nor are plugins from the cluster: a rollout restarts only
    the processes that they concern, and has its own reports.
    """
    reports = list(reports)
    specs = {report["metadata"]["name"]: report["spec"] for report in reports if not is_stale(report)}
    stale = {report["metadata"]["name"]: "stale (the node does not respond)" for report in reports if is_stale(report)}
    plugins = {name: {plugin["name"]: plugin for plugin in spec.get("plugins") or ()} for name, spec in specs.items()}
    failures = [_finding("the plugin report", stale, is_failure=True)] if stale else []
    compared = [_release(specs)]
    for plugin in sorted(set[str]().union(*plugins.values())):
        found = {name: its[plugin] for name, its in plugins.items() if plugin in its}
        errors = {name: _error(entry) for name, entry in found.items() if _error(entry)}
        if errors:
            failures.append(_finding(f"plugin {plugin}", errors, is_failure=True))
        for name in [name for name, entry in found.items() if entry.get("fromCluster")]:
            del plugins[name][plugin], found[name]
        versions = {name: entry["version"] for name, entry in found.items() if entry.get("version")}
        compared.append(_finding(f"the version of plugin {plugin}", versions))
    for of_nodes in (False, True):
        compared += _states(
            {name: plugins[name] for name, spec in specs.items() if (spec["process"] == AGENT) == of_nodes}
        )
    for process in sorted({spec["process"] for spec in specs.values()}):
        compared += _drivers({name: plugins[name] for name, spec in specs.items() if spec["process"] == process})
    return [*failures, *(comparison for comparison in compared if len(comparison.values) > 1)]


def _release(specs: Mapping[str, Obj]) -> Finding:
    """Compare the versions of Windlass or, if they are equal, the commits that are known."""
    versions = _finding("the Windlass version", {name: spec["version"] for name, spec in specs.items()})
    commits = {name: spec["commit"] for name, spec in specs.items() if spec.get("commit")}
    return versions if len(versions.values) > 1 else _finding("the Windlass commit", commits)


def _error(plugin: Obj) -> str:
    reason = plugin.get("reason") or ""
    if plugin["state"] == "failed":
        return f"failed ({reason})"
    if plugin["state"] != "loaded":
        return ""
    errors = list(dict.fromkeys(map(describe_failure, plugin.get("failures") or ())))
    if reason and reason not in errors:
        errors.insert(0, reason)
    if len(errors) > 1:
        return f"had errors (the latest: {errors[-1]}; `windlass plugins info {plugin['name']}` lists more)"
    return f"had an error ({errors[0]})" if errors else ""


def describe_failure(failure: Obj) -> str:
    """Return one of a reported plugin's `failures` as one phrase."""
    subject = failure.get("subject")
    return f"{subject}: {failure['message']}" if subject else str(failure["message"])


def _states(peers: Mapping[str, Mapping[str, Obj]]) -> Iterator[Finding]:
    for plugin in sorted(set[str]().union(*peers.values())):
        states = {name: its[plugin]["state"] if plugin in its else "not installed" for name, its in peers.items()}
        yield _finding(f"plugin {plugin}", states)


def _drivers(peers: Mapping[str, Mapping[str, Obj]]) -> Iterator[Finding]:
    used = {
        name: {driver for plugin in its.values() for driver in plugin.get("drivers") or ()}
        for name, its in peers.items()
    }
    uneven = set[str]().union(*used.values()) - set.intersection(*used.values())
    for group in sorted({driver.partition("/")[0] for driver in uneven}):
        candidates = sorted(driver for driver in uneven if driver.partition("/")[0] == group)
        values = {name: ", ".join(driver for driver in candidates if driver in its) for name, its in used.items()}
        yield _finding(f"the set of {group}", {name: value or "none of these" for name, value in values.items()})


def _finding(subject: str, values: Mapping[str, str], *, is_failure: bool = False) -> Finding:
    names: dict[str, list[str]] = {}
    for name in sorted(values):
        names.setdefault(values[name], []).append(name)
    return Finding(subject, dict(sorted(names.items(), key=lambda item: -len(item[1]))), is_failure)
