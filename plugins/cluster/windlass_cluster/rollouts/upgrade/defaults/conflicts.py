"""Runs the checks of new defaults on one machine."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from pathlib import Path

from packaging.version import Version

from windlass.cli.local.datadir import DataDir
from windlass_cluster.api import Api, running_release
from windlass_cluster.cluster import Cluster
from windlass_cluster.rollouts.upgrade.defaults import (
    claim_writers,
    clear_text,
    connections,
    egress,
    ingress_backends,
    isolation,
    pod_specs,
    published_ports,
    runtime_handlers,
    servers,
    source_ranges,
    user_levels,
)
from windlass_cluster.rollouts.upgrade.defaults.survey import RELEASE, Survey
from windlass_cluster.version_skew import check_takeover

CHECKS: list[Callable[[Survey], Iterator[str]]] = [
    claim_writers.find,
    clear_text.find,
    connections.find,
    egress.find,
    ingress_backends.find,
    isolation.find,
    pod_specs.find,
    published_ports.find,
    runtime_handlers.find,
    servers.find,
    source_ranges.find,
    user_levels.find,
]
HEADING = f"the defaults of {RELEASE} would stop running work, so nothing was changed:"
"""The earlier release prints it as the cause of a failed `plugins check`."""
MAX_CHARACTERS = 1900
"""Of the printed report. The earlier release shows only the last 2,000 characters of the check's output."""
FULL_REPORT = "new-defaults.txt"


def find_conflicts(data_dir: DataDir) -> Iterator[str]:
    """Yield a heading, and each thing that would stop working with its remedy. Blocks. Raises WindlassError."""
    cluster = Cluster.load(data_dir)
    if cluster is None:
        return
    with closing(Api.of(cluster, data_dir)) as api:
        check_takeover(cluster, api)
        if _has_defaults(cluster, api):
            return
        survey = Survey(cluster, data_dir, api)
        found = [message for check in CHECKS for message in check(survey)]
    if found:
        yield from _report(found, data_dir.logs / FULL_REPORT)


def _report(messages: Sequence[str], full_report: Path) -> list[str]:
    """Return the lines to print. If some messages do not fit, write all of them to the file `full_report`."""
    lines = [HEADING, *(f"- {message}" for message in messages)]
    if len("\n".join(lines)) <= MAX_CHARACTERS:
        return lines
    full_report.parent.mkdir(exist_ok=True)
    full_report.write_text("\n".join(lines) + "\n", encoding="utf-8")
    advice = f"Read all of them in {full_report} first, because an annotation accepts every change for its object"
    shown = lines[:2]
    for line in lines[2:]:
        if len("\n".join([*shown, line, advice])) > MAX_CHARACTERS:
            break
        shown.append(line)
    if len(shown) < len(lines):
        shown.append(f"- {len(lines) - len(shown)} more. {advice}")
    return shown


def _has_defaults(cluster: Cluster, api: Api) -> bool:
    """Return whether the running release has these defaults, so that a restart or an upgrade changes nothing."""
    running = running_release(cluster, api)
    return bool(running) and Version(running) >= Version(RELEASE)
