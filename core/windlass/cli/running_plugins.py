"""The plugins that a cluster's processes report, as `plugins list` and `status` show them."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES, PLUGINREPORTS
from windlass.cli.connection import connect, kubeconfig_variable
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.recall import recorded_options
from windlass.errors import ApiError, ForbiddenError, NotFoundError, WindlassError
from windlass.plugin.reports.comparing import compare_reports, describe_failure, is_stale, mark_stale
from windlass.version import describe
from windlass.wording import shortened

if TYPE_CHECKING:
    from windlass.cli.local.status_report import StatusReport
    from windlass.client.client import Client

RESPONSE_SECONDS = 5.0
CHOSEN = ("stores/", "runtimes/", "network_drivers/", "service_proxies/", "policy_drivers/", "dns_drivers/")
"""The built-in drivers that a summary names, because they are chosen from several."""


def read_reports(data_dir: DataDir, kubeconfig: Path | None) -> list[Obj]:
    """Return the reports of the cluster that the options or KUBECONFIG name.

    If they name none, use this machine's cluster if it runs.
    """
    try:
        return read_cluster(data_dir, kubeconfig, _read) or []
    except (WindlassError, OSError) as error:
        warn(f"cannot read which plugins the cluster runs: {str(error) or 'timed out'}")
    return []


def read_cluster[T](data_dir: DataDir, kubeconfig: Path | None, read: Callable[..., Awaitable[T]]) -> T | None:
    """Call `read` with a client of that cluster, and on a joined machine with its `node`. None if there is none."""
    source = click.get_current_context().get_parameter_source("data_dir")
    if kubeconfig or (kubeconfig_variable() and source is not click.core.ParameterSource.COMMANDLINE):
        return connect(data_dir, kubeconfig).run(read)
    if options := recorded_options(data_dir):
        node = options["node_name"] if options.get("joined") else ""
        connection = connect(data_dir, data_dir.kubeconfig(f"node-{node}" if node else "admin"))
        with suppress(ApiError):  # the cluster is stopped
            return connection.run(partial(read, node=node))
    return None


async def _read(client: Client, node: str = "") -> list[Obj]:
    """Return all reports, or only that of `node`, which may not list them."""
    async with asyncio.timeout(RESPONSE_SECONDS):
        if node:
            return mark_stale([await client.get(PLUGINREPORTS, node)], [await client.get(NODES, node)])
        reports: list[Obj] = (await client.list(PLUGINREPORTS))["items"]
        with suppress(ForbiddenError, NotFoundError):  # a cluster need not serve Nodes
            nodes = (await client.list(NODES))["items"]
            reports = mark_stale(reports, nodes)
        return reports


def _one_line(text: str) -> str:
    return " ".join(text.split())


def summary(report: Obj, *, wide: bool = False) -> str:
    """Return a process's version, third-party plugins and chosen drivers, or with `wide` all of its registrations."""
    plugins = report["spec"].get("plugins") or ()
    parts = ["windlass " + describe(report["spec"]["version"], report["spec"].get("commit", ""))]
    for plugin in (plugin for plugin in plugins if plugin.get("distribution")):
        version = "" if plugin.get("version", "-") == "-" else f" {plugin['version']}"
        parts.append(plugin["name"] + version + ("" if plugin["state"] == "loaded" else f" ({plugin['state']})"))
    parts += sorted(
        name for plugin in plugins for name in plugin.get("drivers") or () if wide or name.startswith(CHOSEN)
    )
    return _one_line(("(stale) " if is_stale(report) else "") + ", ".join(parts))


def rows(reports: Sequence[Obj], *, wide: bool) -> Iterator[tuple[str, str, str]]:
    """Yield a table row for each group of processes with the same version and plugins."""
    groups: dict[tuple[str, str], list[str]] = {}
    for report in reports:
        groups.setdefault((report["spec"]["process"], summary(report, wide=wide)), []).append(
            report["spec"]["instance"]
        )
    for (process, text), instances in sorted(groups.items()):
        yield _one_line(process), _one_line(", ".join(instances) if wide else shortened(instances)), text


def warn_about_findings(reports: Sequence[Obj]) -> None:
    """Print the failed plugins and the differences between processes."""
    for finding in compare_reports(reports):
        warn(_one_line(finding.describe()))


def failed_in(reports: Sequence[Obj], name: str) -> list[str]:
    """Return the processes in which a plugin has the state `failed`."""
    return [
        _one_line(f"{report['spec']['process']} {report['spec']['instance']}")
        for report in reports
        for plugin in report["spec"].get("plugins") or ()
        if plugin["name"] == name and plugin["state"] == "failed"
    ]


def failure_rows(reports: Sequence[Obj], name: str) -> Iterator[tuple[str, str, str]]:
    """Yield the process, the time and the description of each failure of one plugin."""
    for report in reports:
        spec = report["spec"]
        process = _one_line(f"{spec['process']} {spec['instance']}")
        for plugin in spec.get("plugins") or ():
            if plugin["name"] != name or plugin["state"] not in ("loaded", "failed"):
                continue
            failures = plugin.get("failures") or ()
            reason = plugin.get("reason")
            if reason and all(failure["message"] != reason for failure in failures):
                yield process, "-", _one_line(reason)
            for failure in failures:
                yield process, failure.get("since", "-"), _one_line(describe_failure(failure))


def add_to_status(report: StatusReport, reports: Sequence[Obj]) -> None:
    """Add the plugins of each process, from their PluginReports."""
    found = list(rows(reports, wide=False))
    value = [{"process": process, "instances": instances, "summary": text} for process, instances, text in found]
    report.add("plugins", value, [f"plugins of {process} {instances}: {text}" for process, instances, text in found])
    report.warn(*(_one_line(finding.describe()) for finding in compare_reports(reports)))
