"""`compose start`, `stop`, `restart` and `kill`."""

import asyncio
import time
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from graphlib import TopologicalSorter

import click

from windlass import ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.commands import finishing
from windlass.objects import annotations_of, is_terminal
from windlass_compose.commands import waiting
from windlass_compose.commands.data_checks import check_not_moved, check_unsaved
from windlass_compose.commands.docker_holds import until_held
from windlass_compose.commands.docker_volumes import check_start
from windlass_compose.commands.exits import exits_of, list_pods
from windlass_compose.commands.options import (
    flag,
    ignored,
    services_argument,
    timeout_option,
    value,
    wait_option,
    wait_timeout_option,
)
from windlass_compose.commands.selection import with_dependencies
from windlass_compose.commands.starting import (
    by_workload,
    has_previous_version,
    missing_dependencies,
    needed_by,
    patch,
    start,
)
from windlass_compose.commands.target import Target, report
from windlass_compose.markers import RUNS_ONCE, services_of
from windlass_compose.names import object_name
from windlass_compose.status import Service
from windlass_compose.switches import EXIT_CODES, is_created, restarting, stopping

MIN_GRACE_SECONDS = 1
"""With less, a pod would be removed while its container still runs."""
REPLAY_SECONDS = 10
"""How long the API server may take to send the changes of pods that have already stopped."""
NODE_SECONDS = 120
"""How long a node may take to remove a pod after its grace period."""


@click.command("stop")
@timeout_option
@services_argument
@click.pass_obj
@finishing()
def stop_command(target: Target, names: Sequence[str], timeout: int | None) -> None:
    """Stop services. They stay stopped after a reboot."""
    with target.locked(names):
        services = enabled(target, names)
        check_unsaved(target, services)
        until_held(target)
        stop(target, services, timeout)


@click.command("kill")
@value("-s --signal", "SIGNAL", "Only SIGKILL is supported.", default="SIGKILL")
@ignored("--remove-orphans")
@services_argument
@click.pass_obj
@finishing()
def kill_command(target: Target, names: Sequence[str], signal: str) -> None:
    """Stop services without waiting for them to exit."""
    if signal.upper().removeprefix("SIG") not in ("KILL", "9"):
        raise click.UsageError(f"only SIGKILL can be sent; use `windlass compose exec SERVICE kill -s {signal} 1`")
    with target.locked(names):
        services = enabled(target, names)
        check_unsaved(target, services)
        until_held(target)
        stop(target, services, 0)


@click.command("start")
@wait_option
@wait_timeout_option
@services_argument
@click.pass_obj
@finishing()
def start_command(target: Target, names: Sequence[str], *, wait: bool, wait_timeout: int) -> None:
    """Start services that were stopped or have exited, and their dependencies."""
    with target.locked(names):
        services = enabled(target, names)
        missing = [name for name in names if all(service.key != object_name(name) for service in services)]
        if not (names or services):
            missing = [target.name]
        problems = [f'"{name}" has no container to start' for name in missing]
        if target.has_files and (names or services):
            model = target.project.model
            wanted = with_dependencies(model, names or model["services"])
            services = target.services(wanted)
            deployed = {service.key for service in services}
            absent = {name for name in wanted if object_name(name) not in deployed}
            for name in sorted(absent.difference(missing)):
                report(f"warning: service {name} has no container to start; run `windlass compose up -d`")
            blocked = missing_dependencies(model, wanted, absent)
            problems += [f"service {name} is missing dependency {needed}" for name, needed in blocked.items()]
            services = [service for service in services if service.key not in map(object_name, blocked)]
        idle = [service for service in services if service.is_stopped or service.has_exited]
        check_not_moved(target, idle)
        check_start(target, idle)
        start(target, services, [service for service in idle if service.has_exited])
    idle_keys = {service.key for service in idle}
    awaited = [service for service in services if service in idle or needed_by(service) & idle_keys]
    _until_back(target, awaited, [service for service in idle if _falls_back(target, service)])
    if problems:
        raise WindlassError(f"{problems[0]}; run `windlass compose up -d`")
    if wait:
        chosen = [service.name for service in services]
        target.scope.run_light(lambda client: waiting.until_healthy(client, target, chosen, wait_timeout))


@click.command("restart")
@flag("--no-deps", "Do not restart the services that depend on these with `restart: true`.")
@timeout_option
@services_argument
@click.pass_obj
@finishing()
def restart_command(target: Target, names: Sequence[str], timeout: int | None, *, no_deps: bool) -> None:
    """Restart services, without reading changes of the file."""
    with target.locked(names):
        services = enabled(target, names)
        if names and target.has_files and not no_deps:
            services = target.services(_with_restarting_dependents(target.project.model, names))
        check_unsaved(target, services)
        check_not_moved(target, services)
        if timeout is not None and services:  # a rollout would give the old containers their usual time
            stop(target, services, timeout)
            services = target.services([service.name for service in services])
        blocked = _restart(target, services)
    _until_back(target, services, blocked)


def _with_restarting_dependents(model: Obj, names: Sequence[str]) -> list[str]:
    """Return the services and all that depend on them with `restart: true`, directly or not."""
    chosen = list(names)
    for name in chosen:
        for other, service in model["services"].items():
            dependency = service.get("depends_on", {}).get(name, {})
            if dependency.get("restart") and other not in chosen:
                chosen.append(other)
    return chosen


def enabled(target: Target, names: Sequence[str]) -> list[Service]:
    """Return the named services, or else those of the files whose profiles are enabled."""
    services = target.select(names)
    if not services:
        report(f'warning: project "{target.name}" has no deployed service{" of that name" if names else "s"}')
    if not target.has_files:
        return services
    keys = set(map(object_name, target.project.model["services"]))
    return [service for service in services if service.key in keys]


def _restart(target: Target, services: Sequence[Service]) -> list[Service]:
    """Give services new containers, and return those that get them without waiting for their failed dependencies."""
    idle = [
        service for service in services if service.is_stopped or service.has_exited or service.workload["kind"] == "Job"
    ]
    running = by_workload(service for service in services if service not in idle)
    for service in running:
        if service.why_blocked and RUNS_ONCE in annotations_of(service.workload):
            raise WindlassError(
                f"service {service.name} would not start again, since {service.why_blocked}; fix that, or "
                f"run `windlass compose up -d --no-deps --force-recreate {service.name}`"
            )
    check_start(target, idle)
    start(target, idle, [service for service in idle if service.has_exited or not service.is_stopped])
    for service in running:
        if service.why_blocked:  # a new template would wait behind the gate too
            delete_pods(target, [container.pod for container in service.containers if container.pod], None)
        else:
            patch(target, service.workload, restarting(datetime.now(UTC)))
    return [
        service for service in services if _falls_back(target, service) or (service.why_blocked and service not in idle)
    ]


def _falls_back(target: Target, service: Service) -> bool:
    """Return whether a stopped service starts with its previous version, because a dependency blocks the new one."""
    return service.is_stopped and bool(service.why_blocked) and has_previous_version(target, service)


def _until_back(target: Target, services: Sequence[Service], blocked: Sequence[Service]) -> None:
    """Wait until the services have started. For the `blocked` ones, containers of an earlier version count."""
    names = [service.name for service in services if service not in blocked]
    if names:
        target.scope.run_light(lambda client: waiting.until_started(client, target, names))
    if blocked:
        target.scope.run_light(lambda _client: waiting.until_replaced(target, blocked))


def stop(target: Target, services: Iterable[Service], timeout_seconds: int | None) -> None:
    """Stop services, each after those that depend on it, and wait until their containers have exited.

    One that has exited is left as it is, so that it keeps its log.
    """
    services = [service for service in services if service.state != "exited" and not is_created(service.workload)]
    if services:
        listed = target.scope.run_light(lambda client: list_pods(client, target))
        stop_in_order(target, services, timeout_seconds)
        _record_exit_codes(target, services, listed)


def _record_exit_codes(target: Target, services: Sequence[Service], listed: Obj) -> None:
    """Keep the codes on the workloads, because the pods are deleted."""
    started = [container for service in services for container in service.containers if container.id]
    entries = defaultdict(list)

    async def read(client: Client) -> None:
        with suppress(TimeoutError, ForbiddenError):  # `ps` then shows no code
            async with asyncio.timeout(REPLAY_SECONDS):
                async for container, code in exits_of(client, target, started, listed):
                    entries[container.key].append(f"{container.key}={code}")

    target.scope.run_light(read)
    for service in services:
        codes = " ".join(entry for key in services_of(service.workload) for entry in entries[key])
        patch(target, service.workload, {"metadata": {"annotations": {EXIT_CODES: codes or None}}})


def stop_in_order(target: Target, services: Sequence[Service], timeout_seconds: int | None) -> None:
    """Stop services, each after those that depend on it, and return when none has a running pod."""
    active = {service.key: service for service in by_workload(services)}
    order: TopologicalSorter[str] = TopologicalSorter(dict.fromkeys(active, ()))
    for key, service in active.items():
        for needed in active.keys() & needed_by(service):
            order.add(needed, key)
    order.prepare()
    deadlines: dict[str, float] = {}
    while order.is_active():
        for key in order.get_ready():
            service = active[key]
            if timeout_seconds is not None:
                pods = [container.pod for container in service.containers if container.pod]
                delete_pods(target, pods, timeout_seconds)
            if not service.is_stopped:  # a second time would record 0 as its number of replicas
                patch(target, service.workload, stopping(service.workload))
            grace_seconds = service.workload["spec"]["template"]["spec"]["terminationGracePeriodSeconds"]
            deadlines[key] = time.monotonic() + max(grace_seconds, timeout_seconds or 0) + NODE_SECONDS
        time.sleep(waiting.POLL_SECONDS)
        running = {key for pod in target.objects([PODS]) if not is_terminal(pod) for key in services_of(pod)}
        for key in deadlines.keys() - running:
            report(f"Service {active[key].name} stopped")
            del deadlines[key]
            order.done(key)
        late = [active[key].name for key, deadline in deadlines.items() if time.monotonic() > deadline]
        if late:
            raise WindlassError(f"service {late[0]} has not stopped; check its node with `windlass status`")


def delete_pods(target: Target, pods: Sequence[Obj], timeout_seconds: int | None) -> None:
    """Delete pods, whose containers get the timeout or else their own time to exit."""

    async def delete(client: Client) -> None:
        for pod in pods:
            grace = None if timeout_seconds is None else _grace_seconds(pod, timeout_seconds)
            with suppress(NotFoundError):
                await client.delete(PODS, pod["metadata"]["name"], target.scope.namespace, grace_period_seconds=grace)

    if pods:
        target.scope.run_light(delete)


def _grace_seconds(pod: Obj, timeout_seconds: int) -> int:
    if timeout_seconds <= MIN_GRACE_SECONDS:
        return MIN_GRACE_SECONDS
    # The preStop sleep counts towards the grace period, and would shorten the container's time to exit.
    hook = pod["spec"]["containers"][0].get("lifecycle", {}).get("preStop", {})
    sleep_seconds: int = hook.get("sleep", {}).get("seconds", 0)
    return timeout_seconds + sleep_seconds
