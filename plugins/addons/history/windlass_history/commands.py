"""`windlass history`, `usage` and `erase-history`."""

import json
import math
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta

import click

from windlass import ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.commands import Scope, Seconds, all_namespaces_option, echo_styled, parse_targets, scoped_command
from windlass_history import paths, reports

STATES = ("Pending", "Running", "Succeeded", "Failed", "Stopped")
DEFAULT_LIMIT = 100
PAGE_SIZE = 2000


class Moment(Seconds):
    """A duration before now, a date or a time. Without an offset, they are local."""

    name = "time"

    def __init__(self, *, is_end: bool = False) -> None:
        self._is_end = is_end

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return Unix seconds, or negative seconds for a duration. A date that ends a period is part of it."""
        with suppress(click.BadParameter):
            return -super().convert(value, param, ctx)
        try:
            moment = datetime.fromisoformat(value)
            is_date = len(value) <= len("2030-01-31")
            if is_date and self._is_end:
                moment += timedelta(days=1)
            return max(moment.timestamp(), 0)
        except ValueError, OverflowError:
            self.fail(f"{value!r} is neither a duration such as 7d, nor a time such as 2030-01-31 or 2030-01-31T06:00")


def _period(since: float | None, until: float | None) -> dict[str, str]:
    """Return a period's parameters. The server resolves a duration until now, since its clock dated the records."""
    if since is not None and since < 0 and until is None:
        return {"sinceSeconds": str(math.ceil(-since))}
    now = datetime.now(UTC).timestamp()
    params = {}
    for name, moment in (("since", since), ("until", until)):
        if moment is not None:
            seconds = max(now + moment, 0) if moment < 0 else moment  # a negative one is relative to now
            params[name] = datetime.fromtimestamp(seconds, UTC).isoformat()
    return params


def _selection_options(command: Callable[..., None]) -> Callable[..., None]:
    options = (
        all_namespaces_option,
        click.option("--since", type=Moment(), help="Start of the period, such as 7d or 2030-01-01.  [default: all]"),
        click.option(
            "--until", type=Moment(is_end=True), help="End of the period. A date is included.  [default: now]"
        ),
        click.option("--user", default="", help="Only the pods that this user submitted."),
        click.option("--queue", default="", help="Only the pods of this Queue."),
        click.option("--node", default="", help="Only the pods of this node."),
        click.option("-l", "--selector", "labelSelector", default="", help="Label selector, such as app=web."),
    )
    for option in reversed(options):
        command = option(command)
    return command


@contextmanager
def _needing_the_plugin() -> Iterator[None]:
    try:
        yield
    except (ForbiddenError, NotFoundError) as error:
        if error.details.name:  # it is about a permission or a pod, not about the route
            raise
        raise WindlassError("the API server keeps no history: it needs the plugin windlass-history") from error


def _read(scope: Scope, path: str, params: Mapping[str, str]) -> Obj:
    with _needing_the_plugin():
        return scope.read(path, {"namespace": scope.namespace, **params})


def _warn_of_gap(response: Obj) -> None:
    before = response["incompleteBefore"]
    if before:
        _warn(f"records before {reports.local_time(before)} were removed to stay within max_record_bytes")


def _warn(message: str) -> None:
    echo_styled(("warning:", "yellow"), f" {message}", err=True)


def _show(scope: Scope, response: Obj, rows: reports.Rows, output: str) -> None:
    if output == "json":
        click.echo(json.dumps(response, indent=2))
    elif output == "csv":
        click.echo(reports.as_csv(rows), nl=False)
    elif response["items"]:
        click.echo(reports.as_table(rows))
    else:
        where = f" in namespace {scope.namespace}; -A looks in all" if scope.namespace else ""
        click.echo(f"No pods found{where}.", err=True)


@scoped_command()
@click.argument("name", default="", metavar="[POD | KIND/NAME]")
@_selection_options
@click.option("--state", type=click.Choice(STATES, case_sensitive=False), help="Only the pods in this state.")
@click.option("--limit", type=click.IntRange(1), help="Number of pods.  [default: 100; all for csv and json]")
@click.option("-o", "--output", type=click.Choice(["table", "wide", "csv", "json"]), default="table", help="Format.")
def history(
    *, scope: Scope, name: str, since: float | None, until: float | None, limit: int | None, output: str, **chosen: str
) -> None:
    """List pods, also deleted ones: who submitted them, how they ended, and what they used.

    \b
      windlass history
      windlass history job/train -o wide
      windlass history -A --user ada --since 7d --state Failed
    """  # noqa: D301 - click's marker for a block that it must not wrap
    params = {**_period(since, until), **{key: value or "" for key, value in chosen.items()}}
    if name:
        (target,) = parse_targets(scope.kinds, [name if "/" in name else f"pod/{name}"])
        kind = target.kind.key.partition(".")[0]
        params |= {"name": target.name} if kind == "pod" else {"workload": f"{kind}/{target.name}"}
    response = _list(scope, params, limit or (math.inf if output in ("csv", "json") else DEFAULT_LIMIT))
    if output == "csv":
        rows = reports.record_values(response["items"])
    else:
        rows = reports.record_cells(response["items"], shows_namespace=not scope.namespace, is_wide=output == "wide")
    _show(scope, response, rows, output)
    if response["more"] and not limit:
        _warn(f"only the newest {DEFAULT_LIMIT} pods are listed; raise --limit, or choose fewer")


def _list(scope: Scope, params: Mapping[str, str], limit: float) -> Obj:
    items: dict[str, Obj] = {}
    position = ""
    while True:
        size = str(min(limit - len(items), PAGE_SIZE))
        response = _read(scope, paths.PODS, {**params, "limit": size, "continue": position})
        items |= {item["uid"]: item for item in response["items"]}
        position = response.pop("continue")
        if not position or len(items) >= limit:
            _warn_of_gap(response)
            return response | {"items": list(items.values())}


@scoped_command()
@click.option("--by", type=click.Choice(["user", "queue", "namespace"]), default="user", help="What to sum by.")
@_selection_options
@click.option("-o", "--output", type=click.Choice(["table", "csv", "json"]), default="table", help="Format.")
def usage(*, scope: Scope, since: float | None, until: float | None, output: str, **chosen: str) -> None:
    """Sum the run time, CPU time and device time of pods over a period.

    A pod counts with the part of its life that falls into the period, also if it still runs.

    \b
      windlass usage -A --since 30d
      windlass usage -A --by queue --since 2030-01-01 --until 2030-01-31 -o csv
    """  # noqa: D301 - click's marker for a block that it must not wrap
    response = _read(scope, paths.USAGE, {**_period(since, until), **chosen})
    _warn_of_gap(response)
    rows = reports.usage_values(response) if output == "csv" else reports.usage_cells(response)
    _show(scope, response, rows, output)


@scoped_command("erase-history")
@click.argument("name", metavar="POD | namespace/NAME")
def erase_history(*, scope: Scope, name: str) -> None:
    """Erase the records and logs of the deleted pods with a name, or of all deleted pods of a namespace.

    This cannot be undone, and their usage no longer counts. It needs a cluster administrator.
    """
    (target,) = parse_targets(scope.kinds, [name if "/" in name else f"pod/{name}"])
    if target.kind.key not in ("pod", "namespace"):
        raise click.UsageError(f"name a pod or namespace/NAME; `windlass history {name}` lists the pods")
    is_pod = target.kind.key == "pod"
    params = {"namespace": scope.namespace, "name": target.name} if is_pod else {"namespace": target.name}
    with _needing_the_plugin():
        result = scope.write("DELETE", paths.PODS, None, params=params)
    if result["erased"]:
        click.echo(f"erased the history of {result['erased']} pod{'s' if result['erased'] > 1 else ''}")
    for node in result["pendingNodes"]:
        _warn(f"node {node} cannot be reached; it removes their logs when it is back")
    if result["existing"]:
        what = (
            f"pod {target.name} still exists" if is_pod else f"pods that still exist were kept ({result['existing']})"
        )
        raise WindlassError(f"{what}; delete {'it' if is_pod else 'them'}, and repeat the command")
    if not result["erased"]:
        raise WindlassError(f"the history has nothing for {target.label} in namespace {params['namespace']}")
