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
from windlass_compose.names import object_name
from windlass_compose.status import Service, wanted_replicas, written_name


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
        self.pods = [container.pod for service in services for container in service.containers if container.pod]
        for pod in self.pods:
            self._prefixes(pod)
        self.reader = LogReader(
            target.scope, target.selector, self._prefixes, params, given["timestamps"], not given["no_color"]
        )

    def add_recorded(self, key: str, pods: Sequence[Obj]) -> None:
        """Add a service's pods from the history, given newest first."""
        newest = pods[0]["record"]
        siblings = [pod["record"] for pod in pods if pod["record"]["owners"] == newest["owners"]]
        # A stopped or removed service has no replica count, so count the pods that ran together with the newest.
        concurrent = [record for record in siblings if not record["finished"] or record["finished"] > newest["created"]]
        self._replicas[key] = self._replicas.get(key) or len(concurrent)
        self._names[key] = written_name(key)
        live = {pod["metadata"]["uid"]: pod for pod in self.pods}
        self.pods = []
        for pod in reversed(pods):
            live_pod = live.pop(pod["metadata"]["uid"], {})
            self.pods.append(pod | live_pod)
        self.pods.extend(live.values())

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
                label = f"{self._names[key]}-{number}"
                prefixes[key] = f"{label:{width}}  | " if self._has_prefix else ""
        return prefixes

    async def follow(self, client: Client, earlier: Sequence[Obj], finished: Callable[[], Awaitable[object]]) -> bool:
        """Print lines as they are written, until `finished` returns. The `params` apply to the pods in `earlier`.

        Return whether all lines could be read.
        """
        return await self.reader.follow(client, earlier, finished)


def _recorded(logs: Logs, services: Sequence[Service], keys: set[str], *, wants_all: bool) -> dict[str, list[Obj]]:
    """Return the pods in the history by service. `keys` are the requested services, or empty for all.

    Without `wants_all`, only services without a live pod are included, with the pods of their last workload.
    """
    workloads = {service.key: service.workload["metadata"]["uid"] for service in services}
    with_pods = {service.key for service in services if any(container.pod for container in service.containers)}
    absent = (keys or workloads.keys()) - with_pods
    if services and not absent and not wants_all:
        return {}
    found = defaultdict(list)
    for pod in logs.reader.recorded():
        owners = pod["record"]["owners"]
        if not owners:
            continue
        # The owners are listed from the direct one upward.
        workload_uid = owners[-1]["uid"]
        for key in services_of(pod):
            if keys and key not in keys:
                continue
            # The newest pod comes first, and so determines the last workload of a removed service.
            last_uid = workloads.setdefault(key, workload_uid)
            has_no_live_pod = key in absent or not services
            if wants_all or (workload_uid == last_uid and has_no_live_pod):
                found[key].append(pod)
    return found


def _time(_context: click.Context, _option: click.Parameter, text: str | None) -> dict[str, str]:
    """Convert `--since` into the log API's parameter. It takes a Unix time, a duration or an ISO 8601 time."""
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

    is_complete = True
    if recorded or not given["follow"]:
        is_complete = logs.reader.print(logs.pods)
    if given["follow"]:
        is_complete &= target.scope.run_light(lambda client: logs.follow(client, logs.pods, finished))
    if not is_complete:
        sys.exit(1)
