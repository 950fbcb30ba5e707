"""Waits for services as Compose does: until their containers have started, or until they are healthy."""

import asyncio
import math
import time
from collections.abc import Callable, Collection, Iterable, Sequence

from windlass import Obj, WindlassError
from windlass.aio import first
from windlass.apis.resources import PODS
from windlass.backoff import Backoff
from windlass.client import Client
from windlass.client.manifests import ObjectResult
from windlass.client.rollout import RolloutError, wait_until_ready
from windlass.objects import annotations_of, has_condition, is_terminal
from windlass_compose.commands.target import Target, report
from windlass_compose.guard.reports import why_blocked
from windlass_compose.markers import PODS_LOST, REVISION, services_of
from windlass_compose.rollouts.pods import is_observed, state_of, statuses_of
from windlass_compose.status import WORKLOADS, Service, wanted_replicas
from windlass_kinds.objects.workloads import is_gated

POLL_SECONDS = 0.2
SLOW_POLL_SECONDS = 1.0
HANDOVER_SECONDS = 15.0
"""How long an old container may go on serving before the command returns anyway."""
REPORT_SECONDS = 30.0
"""How long a busy node may take to run a health check that passes, and to report that."""
REPLACEMENT_SECONDS = 300.0


class HealthWatch:
    """Times health checks from when it first sees their containers, since a node's clock may differ from this one."""

    def __init__(self) -> None:
        self._seen: dict[str, float] = {}

    def check(self, services: Iterable[Service]) -> None:
        """Raise WindlassError if a container has not passed its check in the time that Docker gives it."""
        now = time.monotonic()
        for service in services:
            for container in service.containers:
                if not container.is_current or container.health != "starting":
                    continue
                first_seen = self._seen.setdefault(container.id, now)
                if now - first_seen > service.unhealthy_after_seconds + REPORT_SECONDS:
                    where = "{name} -n {namespace}".format_map(container.pod["metadata"])
                    raise WindlassError(
                        f"service {service.name} is unhealthy; `windlass describe pod {where}` shows why"
                    )


async def poll(
    target: Target, names: Collection[str], is_done: Callable[[list[Service]], bool], *, slowly: bool = False
) -> list[Service]:
    """Return the services once they meet a condition. The longer that takes, the less often it lists them."""
    pauses = Backoff(SLOW_POLL_SECONDS if slowly else POLL_SECONDS, SLOW_POLL_SECONDS, factor=1.25)
    while True:
        services = await asyncio.to_thread(target.services, names, (*WORKLOADS.values(), PODS))
        if is_done(services):
            return services
        await asyncio.sleep(pauses.next_seconds())


async def until_started(client: Client, target: Target, names: Collection[str]) -> list[Service]:
    """Return the services when each has started its containers, whatever these do next. Raises WindlassError."""
    services = await poll(target, names, lambda _: True)
    health = HealthWatch()
    awaited = list(services)
    reported: set[str] = set()
    async with asyncio.TaskGroup() as group:
        # These end the wait, with the cause, if a service cannot start.
        guards = {
            service.key: group.create_task(_guard(client, target, service))
            for service in services
            if not _has_started(service)
        }

        def have_started(services: Sequence[Service]) -> bool:
            _raise_if_withdrawn(awaited, services)
            _report_blocked(services, reported)
            for service in filter(_has_started, services):
                _raise_for_start_error(service)
                guard = guards.pop(service.key, None)
                if guard:
                    guard.cancel()
                    report(f"Service {service.name} started")
            # Within a pod, the node waits for a dependency's health, and sets no limit.
            health.check(service for service in services if guards.keys() & set(services_of(service.workload)))
            return not guards

        _warn_if_overtaken(services, await poll(target, names, have_started))
    try:
        async with asyncio.timeout(HANDOVER_SECONDS):
            return await poll(target, names, lambda services: not any(map(_has_old_container, services)))
    except TimeoutError:
        services = await poll(target, names, lambda _: True)
    for service in filter(_has_old_container, services):
        report(f"warning: service {service.name}: the previous container keeps serving until the new one is ready")
    return services


async def _guard(client: Client, target: Target, service: Service) -> None:
    """Raise RolloutError if a service cannot start."""
    try:
        await _rollout(client, [service.workload])
    except RolloutError:
        # It may have started and failed between two polls, or another command may have replaced its Job.
        for latest in await poll(target, [service.name], lambda _: True):
            if _uids([latest]) != _uids([service]):
                await _guard(client, target, latest)
            elif not _has_started(latest):
                raise


def _report_blocked(services: Sequence[Service], reported: set[str]) -> None:
    """Report once why a node does not start a service. The user can end that while the command waits."""
    for service in services:
        for reason in filter(None, (why_blocked(container.pod) for container in service.containers)):
            line = f"Service {service.name} waits, because {reason}"
            if line not in reported:
                reported.add(line)
                report(line)


def _warn_if_overtaken(before: Sequence[Service], after: Sequence[Service]) -> None:
    revisions = {annotations_of(service.workload).get(REVISION) for service in before}
    for service in after:
        if annotations_of(service.workload).get(REVISION) not in revisions:
            report(f"warning: service {service.name}: another command has deployed another version in the meantime")


def _uids(services: Iterable[Service]) -> set[str]:
    return {service.workload["metadata"]["uid"] for service in services}


def _raise_if_withdrawn(awaited: Sequence[Service], services: Sequence[Service]) -> None:
    by_key = {service.key: service for service in services}
    for service in awaited:
        if service.key not in by_key:
            raise WindlassError(f"service {service.name} was removed while it was starting")
        if by_key[service.key].is_stopped:
            raise WindlassError(f"service {service.name} was stopped while it was starting")


async def until_healthy(client: Client, target: Target, names: Collection[str], timeout_seconds: float) -> None:
    """Return when the services are healthy or have finished. The timeout 0 is no limit. Raises WindlassError."""
    awaited = await poll(target, names, lambda _: True)
    workloads = {service.workload["metadata"]["uid"]: service.workload for service in awaited}.values()
    results = list(map(_result_of, workloads))
    health = HealthWatch()

    def has_failed(services: Sequence[Service]) -> bool:
        health.check(services)
        return False

    ready = wait_until_ready(client, results, timeout_seconds=timeout_seconds or math.inf, report=report)
    try:
        await first(ready, poll(target, names, has_failed, slowly=True))
    except RolloutError:
        if _uids(await poll(target, names, lambda _: True)) <= _uids(awaited):
            raise
        await until_healthy(client, target, names, timeout_seconds)  # another command has replaced a Job
    _raise_if_withdrawn(awaited, await poll(target, names, lambda _: True))


async def until_replaced(target: Target, blocked: Sequence[Service]) -> None:
    """Return when services whose new version is blocked have new containers of an earlier one. Raises WindlassError."""
    old = {container.id for service in blocked for container in service.containers} | {""}

    def are_back(services: Sequence[Service]) -> bool:
        return all(any(container.id not in old for container in service.containers) for service in services)

    try:
        async with asyncio.timeout(REPLACEMENT_SECONDS):
            services = await poll(target, [service.name for service in blocked], are_back)
    except TimeoutError:
        raise WindlassError(f"no container has started; see `windlass why -n {target.scope.namespace}`") from None
    for service in services:
        note = f" with its previous version, since {service.why_blocked}" if service.why_blocked else ""
        report(f"Service {service.name} started{note}")


async def until_running(client: Client, pod: Obj) -> None:
    """Return when a pod's container has started, even if it then fails. Raises WindlassError with the cause."""

    async def started() -> None:
        while (await _reread(client, pod))["status"]["phase"] == "Pending":  # noqa: ASYNC110
            await asyncio.sleep(POLL_SECONDS)

    try:
        await first(started(), _rollout(client, [pod]))
    except RolloutError:
        if not any(state_of(status, "terminated") for status in statuses_of(await _reread(client, pod))):
            raise


async def until_exited(client: Client, pod: Obj) -> int:
    """Return the exit code of a pod's container. Raises WindlassError if it could not start, or was evicted."""
    while True:
        pod = await _reread(client, pod)
        if is_terminal(pod):
            break
        for waits in (state_of(status, "waiting") for status in statuses_of(pod)):
            if waits.get("reason") == "RunContainerError":
                raise WindlassError(waits["message"])
        await asyncio.sleep(POLL_SECONDS)
    ended = next((state_of(status, "terminated") for status in statuses_of(pod)), {})
    if ended.get("reason") in (None, "StartError", "ContainerCannotRun"):
        raise WindlassError(ended.get("message") or pod["status"].get("message") or "the container did not run")
    return int(ended["exitCode"])


async def _reread(client: Client, pod: Obj) -> Obj:
    return await client.get(PODS, pod["metadata"]["name"], pod["metadata"]["namespace"])


async def _rollout(client: Client, objects: Sequence[Obj]) -> None:
    await wait_until_ready(client, list(map(_result_of, objects)), timeout_seconds=math.inf)


def _result_of(workload: Obj) -> ObjectResult:
    kind = workload["kind"]
    namespace = workload["metadata"]["namespace"]
    name = workload["metadata"]["name"]
    uid = workload["metadata"]["uid"]
    return ObjectResult(WORKLOADS.get(kind, PODS), kind, namespace, name, uid, "configured", "", (), None)


def _has_started(service: Service) -> bool:
    current = [container for container in service.containers if container.is_current]
    started = [container for container in current if container.state != "created" and not why_blocked(container.pod)]
    is_rolling = started and _has_old_container(service)  # the other replicas follow when these are ready
    workload = service.workload
    if not is_observed(workload) or is_gated(workload):
        return False
    # The pods of replicas that have ended may have been deleted.
    has_ended = service.is_finished or has_condition(workload, PODS_LOST)
    return bool(has_ended or is_rolling or len(started) >= wanted_replicas(workload))


def _raise_for_start_error(service: Service) -> None:
    """Raise WindlassError if the runtime could not run a container's command, which a pod reports as an exit."""
    for container in service.containers:
        if not container.is_current or container.state == "running":
            continue
        status = next((status for status in statuses_of(container.pod) if status["name"] == container.key), {})
        ended = state_of(status, "terminated") or (status.get("lastState") or {}).get("terminated") or {}
        if ended.get("reason") == "StartError":
            raise WindlassError(f"service {service.name} cannot start: {ended.get('message') or 'StartError'}")


def _has_old_container(service: Service) -> bool:
    return any(not container.is_current for container in service.containers)
