"""`compose logs`."""

import math
import sys
from collections import defaultdict
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import click

from windlass import Obj
from windlass.client import Client
from windlass.clock import rfc3339
from windlass.commands import Seconds
from windlass.objects import parse_duration
from windlass_cli.public import LogReader
from windlass_compose.commands import waiting
from windlass_compose.commands.options import flag, index_option, rejected, services_argument, value
from windlass_compose.commands.target import Target, report
from windlass_compose.markers import services_of
from windlass_compose.status import Service, wanted_replicas, written_name
from windlass_compose.translation.names import object_name


class Logs:
    """Prints the logs of services with Compose's prefixes. `params` are those of the API, and `given` the options."""

    def __init__(
        self, target: Target, services: Sequence[Service], params: Mapping[str, str], given: Mapping[str, Any]
    ) -> None:
        self._replicas = {service.key: wanted_replicas(service.workload) for service in services}
        self._index = given.get("index")
        self._pods: dict[str, list[str]] = defaultdict(list)
        self._names = {service.key: service.name for service in services}
        self._has_prefix = not given["no_log_prefix"]
        self.pods = [one.pod for service in services for one in service.containers if one.pod]
        for pod in self.pods:
            self._prefixes(pod)
        self.reader = LogReader(
            target.scope, target.selector, self._prefixes, params, given["timestamps"], not given["no_color"]
        )

    def add_recorded(self, key: str, pods: Sequence[Obj]) -> None:
        """Add a service's pods from the history, given newest first."""
        newest = pods[0]["record"]
        twins = [pod["record"] for pod in pods if pod["record"]["owners"] == newest["owners"]]
        replicas = sum(not twin["finished"] or twin["finished"] > newest["created"] for twin in twins)
        self._replicas[key] = self._replicas.get(key) or replicas
        self._names[key] = written_name(key)
        live = {pod["metadata"]["uid"]: pod for pod in self.pods}
        self.pods = [*(pod | live.pop(pod["metadata"]["uid"], {}) for pod in reversed(pods)), *live.values()]

    def _prefixes(self, pod: Obj) -> dict[str, str]:
        """Return the prefix for each container to read. A replacement takes the number of an earlier replica."""
        prefixes = {}
        width = max(map(len, self._names.values()), default=0) + len("-1")
        for key in self._names.keys() & services_of(pod):
            seen = self._pods[key]
            uid = pod["metadata"]["uid"]
            if uid not in seen:
                seen.append(uid)
            number = seen.index(uid) % max(self._replicas[key], 1) + 1
            if self._index in (None, 0, number):
                prefixes[key] = f"{f'{self._names[key]}-{number}':{width}}  | " if self._has_prefix else ""
        return prefixes

    async def follow(self, client: Client, earlier: Sequence[Obj], finished: Callable[[], Awaitable[object]]) -> None:
        """Print lines as they are written, until `finished` returns. The `params` apply to the pods in `earlier`."""
        await self.reader.follow(client, earlier, finished)


def _recorded(logs: Logs, services: Sequence[Service], keys: set[str], *, wants_all: bool) -> dict[str, list[Obj]]:
    """Return each service's pods in the history. By default, these are the last workload's, and only if it has no others."""
    workloads = {one.key: one.workload["metadata"]["uid"] for one in services}
    absent = (keys or workloads.keys()) - {one.key for one in services if any(each.pod for each in one.containers)}
    found = defaultdict(list)
    for pod in logs.reader.recorded() if wants_all or absent or not services else ():
        for key in services_of(pod) if (owners := pod["record"]["owners"]) else ():
            is_last = workloads.setdefault(key, owners[-1]["uid"]) == owners[-1]["uid"]
            if (not keys or key in keys) and (wants_all or (is_last and (key in absent or not services))):
                found[key].append(pod)
    return found


def _time(_context: click.Context, _option: click.Parameter, text: str | None) -> dict[str, str]:
    if not text:
        return {}
    with suppress(ValueError, OverflowError, OSError):
        return {"sinceTime": rfc3339(datetime.fromtimestamp(float(text), UTC))}
    with suppress(click.BadParameter):
        return {"sinceSeconds": str(math.ceil(Seconds().convert(text, None, None)))}
    with suppress(ValueError):
        return {"sinceSeconds": str(max(math.ceil(parse_duration(text)), 1))}
    with suppress(ValueError):
        return {"sinceTime": rfc3339(datetime.fromisoformat(text).astimezone(UTC))}
    raise click.BadParameter(f"{text!r} is neither a time such as 2030-01-31T06:00:00Z nor a duration such as 42m")


@click.command("logs")
@flag("-f --follow", "Keep printing new lines.")
@value("-n --tail", "NUMBER", "The last lines of each container.  [default: all]", default="all")
@value("--since", "TIME", "Only lines after a time, or of the last 42m, for example.", callback=_time)
@click.option(
    "--history/--no-history",
    default=None,
    help="Include removed containers.  [default: with --since, and for services that have none]",
)
@flag("-t --timestamps", "Begin each line with its time.")
@flag("--no-log-prefix", "Leave out the names of containers.")
@flag("--no-color", "Do not use colours.")
@index_option
@rejected("--until", "add --timestamps, and filter the lines")
@services_argument
@click.pass_obj
def logs_command(target: Target, /, names: Sequence[str], tail: str, since: dict[str, str], **given: Any) -> None:
    """Print the logs of services."""
    target.named = names
    keys = set(map(object_name, names))
    services = target.services(names)
    logs = Logs(target, services, since | {"tailLines": tail if tail.isdecimal() else ""}, given)
    wants_all = bool(given["history"] or since)
    recorded = {} if given["history"] is False else _recorded(logs, services, keys, wants_all=wants_all)
    for key, pods in recorded.items():
        logs.add_recorded(key, pods)
    unknown = keys - recorded.keys() - {service.key for service in services}
    if unknown:
        target.select([name for name in names if object_name(name) in unknown])  # raises unless the files have them
    for service in services:
        if service.is_stopped and service.key not in recorded and not since:
            report(f"note: service {service.name} was stopped, which removed its log")

    def finished() -> Awaitable[object]:
        return waiting.poll(
            target, names, lambda services: all(service.state == "exited" for service in services), slowly=True
        )

    is_complete = logs.reader.print(logs.pods) if recorded or not given["follow"] else True
    if given["follow"]:
        target.scope.run(lambda client: logs.follow(client, logs.pods, finished))
    if not is_complete:
        sys.exit(1)
