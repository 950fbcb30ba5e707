"""`windlass logs`."""

import math
import sys
from collections.abc import Sequence

import click

from windlass import Obj, WindlassError
from windlass.apis.resources import NODES, PODS
from windlass.cli.toolkit.command import selector_option
from windlass.cli.toolkit.selection import report_empty
from windlass.cli.toolkit.targets import parse_target
from windlass.client import Client
from windlass.clock import parse_rfc3339, rfc3339
from windlass.commands import Scope, Seconds, Target, scoped_command
from windlass_cli.logs.merging import print_merged, print_one
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.selection import Selection, select
from windlass_cli.logs.sources import Query, Source
from windlass_cli.toolkit.completion import complete_containers, complete_pod_owners
from windlass_cli.toolkit.options import container_option
from windlass_cli.toolkit.pods import choose_container, container_names


def _check_time(_ctx: click.Context, _param: click.Parameter, text: str) -> str:
    try:
        return text and rfc3339(parse_rfc3339(text))
    except ValueError, OverflowError:
        raise click.BadParameter(f'"{text}" is not a time such as 2030-01-31T06:00:00Z') from None


@scoped_command()
@click.argument("name", required=False, metavar="[POD | KIND/NAME]", shell_complete=complete_pod_owners)
@click.argument("named_container", default="", metavar="[CONTAINER]", shell_complete=complete_containers)
@click.option("-f", "--follow", is_flag=True, help="Keep printing new lines, also of new pods and after restarts.")
@click.option("-p", "--previous", is_flag=True, help="Print the log of the container's previous run.")
@container_option
@click.option("--all-containers", is_flag=True, help="Print the logs of all containers of each pod.")
@click.option(
    "--process",
    default="",
    help=(
        "For node/NAME: apiserver, manager, hostagent, zookeeper, ingress, supervisor or rollout.  [default: hostagent]"
    ),
)
@selector_option
@click.option("--tail", type=click.IntRange(-1), default=-1, help="Last lines of each container.  [default: all]")
@click.option("--since", type=Seconds(), help="Only lines newer than this, such as 30s, 5m or 2h.")
@click.option(
    "--since-time", default="", metavar="TIME", callback=_check_time, help="Only lines after this RFC 3339 time."
)
@click.option(
    "--history/--no-history",
    default=None,
    help="Include deleted pods and earlier runs.  [default: with --since, for Jobs, and if no pod exists]",
)
@click.option("--timestamps", is_flag=True, help="Begin each line with its time.")
@click.option("--prefix/--no-prefix", default=None, help="Name each line's pod.  [default: except for one container]")
@click.option("--all-pods", is_flag=True, hidden=True, expose_value=False)
@click.option("--max-log-requests", type=int, hidden=True, expose_value=False)
def logs(  # noqa: PLR0913 - one per option
    *,
    scope: Scope,
    name: str | None,
    named_container: str,
    follow: bool,
    previous: bool,
    container: str,
    all_containers: bool,
    process: str,
    selector: str,
    tail: int,
    since: float | None,
    since_time: str,
    history: bool | None,
    timestamps: bool,
    prefix: bool | None,
) -> None:
    """Print the logs of a pod, or of all pods of a workload or Service, also after they were deleted.

    The lines of several containers are merged by time. --follow ends when a pod or a Job has finished.
    Earlier objects with the same name are included only if you pass --history.
    For node/NAME, print the log of one of Windlass's own processes on that machine.
    """
    _check_choices(name, selector, [named_container, container, all_containers], [since, since_time])
    container = container or named_container
    target = parse_target(scope.kinds, name) if name else None
    if target is not None and target.kind.resource == NODES:
        if previous or container or all_containers or since or since_time or timestamps or history:
            raise click.UsageError("a node's log takes only --process, --follow, --tail and --prefix")
        from windlass_cli.logs.daemons import Daemon, DaemonLog  # noqa: PLC0415 - imports asyncio

        printer = Printer(prefixes=bool(prefix), timestamps=False)
        scope.run_light(DaemonLog(Daemon(target.name, process or "hostagent"), printer, tail=tail, follow=follow).print)
        return
    if process:
        raise click.UsageError("--process needs node/NAME")
    params = {
        "previous": "true" if previous else "",
        "tailLines": str(tail) if tail >= 0 else "",
        "sinceSeconds": str(math.ceil(since)) if since else "",
        "sinceTime": since_time,
    }
    query = Query(scope.namespace, selector, "", container, all_containers, params)
    found = select(scope, target, query, history=history)
    _check_container(found.pods, container, all_containers=all_containers)
    is_single = target is not None and target.kind.resource == PODS and not all_containers
    printer = Printer(prefixes=not is_single if prefix is None else prefix, timestamps=timestamps)
    if follow and not previous and not found.is_deleted:
        is_complete = _follow(scope, target, found, printer)
    else:
        is_complete = _print(scope, found, printer, is_single=is_single)
    if not is_complete:
        sys.exit(1)


def _check_choices(name: str | None, selector: str, containers: Sequence[object], starts: Sequence[object]) -> None:
    if bool(name) == bool(selector):
        raise click.UsageError("give either a pod, KIND/NAME such as deployment/web, or -l")
    if sum(map(bool, containers)) > 1:
        raise click.UsageError("give either --container or --all-containers, or name the container after the pod")
    if all(starts):
        raise click.UsageError("give either --since or --since-time")


def _check_container(pods: Sequence[Obj], container: str, *, all_containers: bool) -> None:
    """Reject a container that no pod has, and report the default among several."""
    if pods and not all_containers:
        choose_container(next((pod for pod in pods if container in container_names(pod)), pods[0]), container)


def _print(scope: Scope, found: Selection, printer: Printer, *, is_single: bool) -> bool:
    """Print the lines that exist now, and return whether all logs could be read."""
    pods, query, is_deleted = found
    if not pods:
        report_empty(scope)
    elif is_single and len(pods) == 1:
        # The live log's error says why a container has none.
        sources = _sources_with_logs(query, pods) if is_deleted else query.written(pods[0]) or query.sources(pods[0])
        scope.connection.run_without_loop(lambda client: print_one(client, sources[0], query.params, printer))
    else:
        return print_merged(scope, _sources_with_logs(query, pods), query.params, printer)
    return True


def _sources_with_logs(query: Query, pods: Sequence[Obj]) -> list[Source]:
    """Leave out the containers that have no log yet, so that one new pod does not fail the command."""
    is_previous = bool(query.params["previous"])
    found = dict.fromkeys(source for pod in pods for source in query.written(pod))
    for source in (source for pod in pods if "status" in pod for source in query.sources(pod)):
        if source not in found and not is_previous:
            click.echo(f"{source.label} has not started", err=True)
    if not found:
        when = " yet" if any("status" in pod for pod in pods) else ""
        raise WindlassError("no container has been restarted" if is_previous else f"no container has started{when}")
    return list(found)


def _follow(scope: Scope, target: Target | None, found: Selection, printer: Printer) -> bool:
    """Print the history and then new lines. Return whether all of them could be read."""
    from windlass_cli.logs.ending import until_finished  # noqa: PLC0415 - both import asyncio
    from windlass_cli.logs.following import Follower  # noqa: PLC0415

    pods, query, _ = found
    written = [source for pod in pods for source in query.written(pod)]
    is_complete = not any(source.record for source in written) or print_merged(scope, written, query.params, printer)
    if not written:
        click.echo("Waiting for a container to start...", err=True)

    async def follow(client: Client) -> bool:
        follower = Follower(client, query, printer)
        await follower.run(pods, lambda: until_finished(client, target, query))
        return follower.is_complete

    return scope.run_light(follow) and is_complete
