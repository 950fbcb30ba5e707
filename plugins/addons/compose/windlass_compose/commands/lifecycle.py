"""`compose start`, `stop`, `restart` and `kill`."""

import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from graphlib import TopologicalSorter

import click

from windlass import NotFoundError, Obj, WindlassError
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass_compose.commands import waiting
from windlass_compose.commands.data_checks import check_not_moved, check_unsaved
from windlass_compose.commands.deployment import with_dependencies
from windlass_compose.commands.docker_volumes import check_start
from windlass_compose.commands.options import (
    flag,
    ignored,
    services_argument,
    timeout_option,
    value,
    wait_option,
    wait_timeout_option,
)
from windlass_compose.commands.target import Target, report
from windlass_compose.markers import services_of
from windlass_compose.rollouts.pods import is_finished
from windlass_compose.status import WORKLOADS, Service, written_name
from windlass_compose.switches import FIELD_MANAGER, dependencies_of, restarting, starting, stopping
from windlass_compose.translation.names import object_name

MIN_GRACE_SECONDS = 1
"""With less, a pod would be removed while its container still runs."""
NODE_SECONDS = 120
"""How long a node may take to remove a pod after its grace period."""


@click.command("stop")
@timeout_option
@services_argument
@click.pass_obj
def stop_command(target: Target, names: Sequence[str], timeout: int | None) -> None:
    """Stop services. They stay stopped after a reboot."""
    services = enabled(target, names)
    check_unsaved(target, services)
    stop(target, services, timeout)


@click.command("kill")
@value("-s --signal", "SIGNAL", "Only SIGKILL is supported.", default="SIGKILL")
@ignored("--remove-orphans")
@services_argument
@click.pass_obj
def kill_command(target: Target, names: Sequence[str], signal: str) -> None:
    """Stop services without waiting for them to exit."""
    if signal.upper().removeprefix("SIG") not in ("KILL", "9"):
        raise click.UsageError(f"only SIGKILL can be sent; use `windlass compose exec SERVICE kill -s {signal} 1`")
    services = enabled(target, names)
    check_unsaved(target, services)
    stop(target, services, 0)


@click.command("start")
@wait_option
@wait_timeout_option
@services_argument
@click.pass_obj
def start_command(target: Target, names: Sequence[str], *, wait: bool, wait_timeout: int) -> None:
    """Start stopped services and their dependencies."""
    services = enabled(target, names)
    missing = [name for name in names if all(service.key != object_name(name) for service in services)]
    if missing or not services:
        raise WindlassError(f'"{(*missing, target.name)[0]}" has no container to start; run `windlass compose up -d`')
    if names and target.has_files:
        services = target.services(with_dependencies(target.project.model, names))
    idle = [
        service for service in services if service.is_stopped or (service.name in names and service.state == "exited")
    ]
    check_not_moved(target, idle)
    _start_again(target, idle)
    if wait:
        chosen = [service.name for service in services]
        target.scope.run(lambda client: waiting.until_healthy(client, target, chosen, wait_timeout))


@click.command("restart")
@flag("--no-deps", "Do not restart the services that depend on these with `restart: true`.")
@timeout_option
@services_argument
@click.pass_obj
def restart_command(target: Target, names: Sequence[str], timeout: int | None, *, no_deps: bool) -> None:
    """Replace the containers of services, without reading changes of the file."""
    services = enabled(target, names)
    if names and target.has_files and not no_deps:
        chosen = list(names)
        for name in chosen:
            uses = {
                other: one.get("depends_on", {}).get(name, {})
                for other, one in target.project.model["services"].items()
            }
            chosen += [other for other, use in uses.items() if use.get("restart") and other not in chosen]
        services = target.services(chosen)
    check_unsaved(target, services)
    check_not_moved(target, services)
    if timeout is not None and services:  # a rollout would give the old containers their usual time
        stop(target, services, timeout)
        services = target.services([service.name for service in services])
    _start_again(target, services)


def enabled(target: Target, names: Sequence[str]) -> list[Service]:
    """Return the named services, or else those of the files whose profiles are enabled."""
    services = target.select(names)
    if not services:
        report(f'warning: project "{target.name}" has no deployed service{" of that name" if names else "s"}')
    keys = set(map(object_name, target.project.model["services"])) if target.has_files else None
    return [service for service in services if keys is None or service.key in keys]


def _start_again(target: Target, services: Sequence[Service]) -> None:
    tasks = [service for service in services if service.workload["kind"] == "Job" and not service.is_stopped]
    for task in tasks:
        advice = f"service {task.name} is a task; `windlass compose up --force-recreate {task.name}` runs it again"
        if task.name in target.named:
            raise WindlassError(advice)
        report(f"note: {advice}")
    services = [service for service in services if service not in tasks]
    check_start(target, [service for service in services if service.is_stopped])
    running = [one.workload for one in (*services, *(other for other in target.services() if not other.is_stopped))]
    for service in _by_workload(services):
        if service.is_stopped:
            patch(target, service.workload, starting(service.workload, running))
        elif service.why_blocked:  # a new template would wait behind the gate too
            delete_pods(target, [one.pod for one in service.containers if one.pod], None)
        else:
            patch(target, service.workload, restarting(datetime.now(UTC)))
    blocked = [service for service in services if service.why_blocked]
    if names := [service.name for service in services if service not in blocked]:
        target.scope.run(lambda client: waiting.until_started(client, target, names))
    if blocked:
        target.scope.run(lambda _client: waiting.until_replaced(target, blocked))


def patch(target: Target, workload: Obj, change: Obj) -> None:
    """Send one of the patches of `switches`."""
    path = "/apis/{apiVersion}/namespaces/{metadata[namespace]}/{plural}/{metadata[name]}"
    target.scope.patch(path.format(**workload, plural=WORKLOADS[workload["kind"]].plural), change, FIELD_MANAGER)


def _by_workload(services: Iterable[Service]) -> list[Service]:
    """Return one service for each workload, and report those that are affected because they share its pod."""
    services = list(services)
    chosen = {service.workload["metadata"]["uid"]: service for service in services}
    for service in chosen.values():
        for other in set(services_of(service.workload)) - {one.key for one in services}:
            report(f"note: this includes service {written_name(other)}, which shares a pod with {service.name}")
    return list(chosen.values())


def stop(target: Target, services: Iterable[Service], timeout_seconds: int | None) -> None:
    """Stop services, each after those that depend on it, and wait until their containers have exited.

    One that has exited is left as it is, so that it keeps its log and does not run again.
    """
    active = {service.key: service for service in _by_workload(one for one in services if one.state != "exited")}
    order: TopologicalSorter[str] = TopologicalSorter(dict.fromkeys(active, ()))
    for key, service in active.items():
        for needed in active.keys() & {object_name(entry["service"]) for entry in dependencies_of(service.workload)}:
            order.add(needed, key)
    order.prepare()
    deadlines: dict[str, float] = {}
    while order.is_active():
        for key in order.get_ready():
            if timeout_seconds is not None:
                delete_pods(target, [one.pod for one in active[key].containers if one.pod], timeout_seconds)
            patch(target, active[key].workload, stopping(active[key].workload))
            usual = active[key].workload["spec"]["template"]["spec"]["terminationGracePeriodSeconds"]
            deadlines[key] = time.monotonic() + max(usual, timeout_seconds or 0) + NODE_SECONDS
        time.sleep(waiting.POLL_SECONDS)
        running = {key for pod in target.objects([PODS]) if not is_finished(pod) for key in services_of(pod)}
        for key in deadlines.keys() - running:
            report(f"Service {active[key].name} stopped")
            del deadlines[key]
            order.done(key)
        if late := [active[key].name for key, deadline in deadlines.items() if time.monotonic() > deadline]:
            raise WindlassError(f"service {late[0]} has not stopped; check its node with `windlass status`")


def delete_pods(target: Target, pods: Sequence[Obj], timeout_seconds: int | None) -> None:
    """Delete pods, whose containers get the timeout or else their own time to exit."""

    async def delete(client: Client) -> None:
        for pod in pods:
            hook = pod["spec"]["containers"][0].get("lifecycle", {}).get("preStop", {})
            draining = hook.get("sleep", {}).get("seconds", 0) if (timeout_seconds or 0) > MIN_GRACE_SECONDS else 0
            grace = None if timeout_seconds is None else max(timeout_seconds + draining, MIN_GRACE_SECONDS)
            with suppress(NotFoundError):
                await client.delete(PODS, pod["metadata"]["name"], target.scope.namespace, grace_period_seconds=grace)

    if pods:
        target.scope.run(delete)
