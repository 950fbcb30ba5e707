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
from windlass.objects import parse_duration
from windlass_cli.public import LogReader
from windlass_compose.commands import waiting
from windlass_compose.commands.options import flag, index_option, rejected, services_argument, value
from windlass_compose.commands.target import Target, report
from windlass_compose.markers import services_of
from windlass_compose.status import Service, wanted_replicas


class Logs:
    """Prints the logs of services with Compose's prefixes. `params` are those of the API, and `given` the options."""

    def __init__(
        self, target: Target, services: Sequence[Service], params: Mapping[str, str], given: Mapping[str, Any]
    ) -> None:
        self._services = {service.key: service for service in services}
        self._index = given.get("index")
        self._pods: dict[str, list[str]] = defaultdict(list)
        self._width = max((len(service.name) for service in services), default=0) + len("-1")
        self._has_prefix = not given["no_log_prefix"]
        self.pods = [one.pod for service in services for one in service.containers if one.pod]
        for pod in self.pods:
            self._prefixes(pod)
        self.reader = LogReader(
            target.scope, target.selector, self._prefixes, params, given["timestamps"], not given["no_color"]
        )

    def _prefixes(self, pod: Obj) -> dict[str, str]:
        """Return the prefix for each container to read. A replacement takes the number of an earlier replica."""
        prefixes = {}
        for key in self._services.keys() & services_of(pod):
            service, seen, uid = self._services[key], self._pods[key], pod["metadata"]["uid"]
            if uid not in seen:
                seen.append(uid)
            number = seen.index(uid) % max(wanted_replicas(service.workload), 1) + 1
            if self._index in (None, 0, number):
                prefixes[key] = f"{f'{service.name}-{number}':{self._width}}  | " if self._has_prefix else ""
        return prefixes

    async def follow(self, client: Client, earlier: Sequence[Obj], finished: Callable[[], Awaitable[object]]) -> None:
        """Print lines as they are written, until `finished` returns. The `params` apply to the pods in `earlier`."""
        await self.reader.follow(client, earlier, finished)


def _time(_context: click.Context, _option: click.Parameter, text: str | None) -> dict[str, str]:
    if not text:
        return {}
    with suppress(ValueError, OverflowError, OSError):
        return {"sinceTime": rfc3339(datetime.fromtimestamp(float(text), UTC))}
    with suppress(ValueError):
        return {"sinceSeconds": str(max(math.ceil(parse_duration(text)), 1))}
    with suppress(ValueError):
        return {"sinceTime": rfc3339(datetime.fromisoformat(text).astimezone(UTC))}
    raise click.BadParameter(f"{text!r} is neither a time such as 2030-01-31T06:00:00Z nor a duration such as 42m")


@click.command("logs")
@flag("-f --follow", "Keep printing new lines.")
@value("-n --tail", "NUMBER", "The last lines of each container.  [default: all]", default="all")
@value("--since", "TIME", "Only lines after a time, or of the last 42m, for example.", callback=_time)
@flag("-t --timestamps", "Begin each line with its time.")
@flag("--no-log-prefix", "Leave out the names of containers.")
@flag("--no-color", "Do not use colours.")
@index_option
@rejected("--until", "add --timestamps, and filter the lines")
@services_argument
@click.pass_obj
def logs_command(target: Target, /, names: Sequence[str], tail: str, since: dict[str, str], **given: Any) -> None:
    """Print the logs of services."""
    services = target.select(names)
    logs = Logs(target, services, since | {"tailLines": tail if tail.isdecimal() else ""}, given)
    for service in services:
        if service.is_stopped:
            report(f"note: service {service.name} was stopped, which removed its log")

    def finished() -> Awaitable[object]:
        return waiting.poll(
            target, names, lambda services: all(service.state == "exited" for service in services), slowly=True
        )

    if given["follow"]:
        target.scope.run(lambda client: logs.follow(client, logs.pods, finished))
    elif not logs.reader.print(logs.pods):
        sys.exit(1)
