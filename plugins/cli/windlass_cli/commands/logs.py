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
from windlass_cli.logs.daemons import Daemon, DaemonLog
from windlass_cli.logs.ending import until_finished
from windlass_cli.logs.following import Follower
from windlass_cli.logs.merging import print_merged, print_one
from windlass_cli.logs.printer import Printer
from windlass_cli.logs.sources import Query, Source, latest_run
from windlass_cli.toolkit.completion import complete_containers, complete_pod_owners
from windlass_cli.toolkit.options import container_option
from windlass_cli.toolkit.pods import choose_container, container_names, container_statuses, pod_selector


def _check_time(_ctx: click.Context, _param: click.Parameter, text: str) -> str:
    try:
        return text and rfc3339(parse_rfc3339(text))
    except (ValueError, OverflowError):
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
    help="For node/NAME: apiserver, manager, hostagent, zookeeper, ingress, supervisor or rollout.  [default: hostagent]",
)
@selector_option
@click.option("--tail", type=click.IntRange(-1), default=-1, help="Last lines of each container.  [default: all]")
@click.option("--since", type=Seconds(), help="Only lines newer than this, such as 30s, 5m or 2h.")
@click.option(
    "--since-time", default="", metavar="TIME", callback=_check_time, help="Only lines after this RFC 3339 time."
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
    timestamps: bool,
    prefix: bool | None,
) -> None:
    """Print the logs of a pod, or of all pods of a workload or Service.

    The lines of several containers are merged by time. --follow ends when a pod or a Job has finished.
    For node/NAME, print the log of one of Windlass's own processes on that machine.
    """
    _check_choices(name, selector, [named_container, container, all_containers], [since, since_time])
    container = container or named_container
    target = parse_target(scope.kinds, name) if name else None
    if target is not None and target.kind.resource == NODES:
        if previous or container or all_containers or since or since_time or timestamps:
            raise click.UsageError("a node's log takes only --process, --follow, --tail and --prefix")
        printer = Printer(prefixes=bool(prefix), timestamps=False)
        scope.run(DaemonLog(Daemon(target.name, process or "hostagent"), printer, tail=tail, follow=follow).print)
        return
    if process:
        raise click.UsageError("--process needs node/NAME")
    pods, labels, fields = _find_pods(scope, target, selector)
    _check_container(pods, container, all_containers=all_containers)
    params = {
        "previous": "true" if previous else "",
        "tailLines": str(tail) if tail >= 0 else "",
        "sinceSeconds": str(math.ceil(since)) if since else "",
        "sinceTime": since_time,
    }
    query = Query(scope.namespace, labels, fields, container, all_containers, params)
    is_single = bool(fields) and not all_containers
    printer = Printer(prefixes=not is_single if prefix is None else prefix, timestamps=timestamps)
    if follow and not previous:
        _follow(scope, target, query, pods, printer)
    elif is_single:
        scope.run(lambda client: print_one(client, query.sources(pods[0])[0], params, printer))
    elif not pods:
        report_empty(scope)
    elif not print_merged(scope, _sources_with_logs(query, pods), params, printer):
        sys.exit(1)


def _check_choices(name: str | None, selector: str, containers: Sequence[object], starts: Sequence[object]) -> None:
    if bool(name) == bool(selector):
        raise click.UsageError("give either a pod, KIND/NAME such as deployment/web, or -l")
    if sum(map(bool, containers)) > 1:
        raise click.UsageError("give either --container or --all-containers, or name the container after the pod")
    if all(starts):
        raise click.UsageError("give either --since or --since-time")


def _find_pods(scope: Scope, target: Target | None, selector: str) -> tuple[list[Obj], str, str]:
    """Return the pods that exist now, and the label and field selectors that find them."""
    if target is not None:
        obj = scope.get(target.kind.resource, target.name)
        if target.kind.resource == PODS:
            return [obj], "", f"metadata.name={target.name}"
        selector = pod_selector(target, obj)
    return scope.items(PODS, selector), selector, ""


def _check_container(pods: Sequence[Obj], container: str, *, all_containers: bool) -> None:
    """Reject a container that no pod has, and report the default among several."""
    if pods and not all_containers:
        choose_container(next((pod for pod in pods if container in container_names(pod)), pods[0]), container)


def _sources_with_logs(query: Query, pods: Sequence[Obj]) -> list[Source]:
    """Leave out the containers that have no log yet, so that one new pod does not fail the command."""
    is_previous = bool(query.params["previous"])
    found = []
    for pod in pods:
        for source in query.sources(pod):
            if _has_previous_run(pod, source) if is_previous else latest_run(pod, source.container):
                found.append(source)
            elif not is_previous:
                click.echo(f"{source.label} has not started", err=True)
    if not found:
        raise WindlassError("no container has been restarted" if is_previous else "no container has started yet")
    return found


def _has_previous_run(pod: Obj, source: Source) -> bool:
    return any(status["name"] == source.container and status.get("lastState") for status in container_statuses(pod))


def _follow(scope: Scope, target: Target | None, query: Query, pods: Sequence[Obj], printer: Printer) -> None:
    if not any(latest_run(pod, source.container) for pod in pods for source in query.sources(pod)):
        click.echo("Waiting for a container to start...", err=True)

    async def follow(client: Client) -> None:
        await Follower(client, query, printer).run(pods, lambda: until_finished(client, target, query))

    scope.run(follow)
