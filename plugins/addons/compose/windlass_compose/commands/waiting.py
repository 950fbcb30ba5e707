"""Waits for services as Compose does: until their containers have started, or until they are healthy."""

import asyncio
import math
from collections.abc import Callable, Collection, Sequence

from windlass import Obj, WindlassError
from windlass.aio import first
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.client.manifests import ObjectResult
from windlass.client.rollout import RolloutError, wait_until_ready
from windlass_compose.commands.target import Target, report
from windlass_compose.rollouts.pods import is_finished, state_of, statuses_of
from windlass_compose.status import WORKLOADS, Service, wanted_replicas
from windlass_kinds.objects.workloads import is_gated

POLL_SECONDS = 0.2
SLOW_POLL_SECONDS = 1.0
HANDOVER_SECONDS = 15.0
"""How long an old container may go on serving before the command returns anyway."""


async def poll(
    target: Target, names: Collection[str], is_done: Callable[[list[Service]], bool], *, slowly: bool = False
) -> list[Service]:
    """Return the services once they meet a condition. The longer that takes, the less often it lists them."""
    pause = SLOW_POLL_SECONDS if slowly else POLL_SECONDS
    while not is_done(services := await asyncio.to_thread(target.services, names, (*WORKLOADS.values(), PODS))):
        await asyncio.sleep(pause)
        pause = min(pause * 1.25, SLOW_POLL_SECONDS)
    return services


async def until_started(client: Client, target: Target, names: Collection[str]) -> list[Service]:
    """Return the services when each has started its containers, whatever these do next. Raises WindlassError."""
    services = await poll(target, names, lambda _: True)
    async with asyncio.TaskGroup() as group:
        # These end the wait, with the cause, if a service cannot start.
        guards = {
            service.key: group.create_task(_rollout(client, [service.workload]))
            for service in services
            if not _has_started(service)
        }

        def have_started(services: Sequence[Service]) -> bool:
            for service in filter(_has_started, services):
                _raise_for_start_error(service)
                if guard := guards.pop(service.key, None):
                    guard.cancel()
                    report(f"Service {service.name} started")
            for lost in guards.keys() - {service.key for service in services}:
                raise WindlassError(f"service {lost} was removed while it was starting")
            return not guards

        await poll(target, names, have_started)
    try:
        async with asyncio.timeout(HANDOVER_SECONDS):
            return await poll(target, names, lambda services: not any(map(_has_old_container, services)))
    except TimeoutError:
        services = await poll(target, names, lambda _: True)
    for service in filter(_has_old_container, services):
        report(f"warning: service {service.name}: the previous container keeps serving until the new one is ready")
    return services


async def until_healthy(client: Client, target: Target, names: Collection[str], timeout_seconds: float) -> None:
    """Return when the services are healthy or have finished. The timeout 0 is no limit. Raises WindlassError."""
    workloads = [service.workload for service in await poll(target, names, lambda _: True)]
    results = list(map(_result_of, workloads))
    await wait_until_ready(client, results, timeout_seconds=timeout_seconds or math.inf, report=report)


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
    while not is_finished(pod := await _reread(client, pod)):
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
    kind, (namespace, name, uid) = workload["kind"], (workload["metadata"][key] for key in ("namespace", "name", "uid"))
    return ObjectResult(WORKLOADS.get(kind, PODS), kind, namespace, name, uid, "configured", "", (), None)


def _has_started(service: Service) -> bool:
    started = [one for one in service.containers if one.is_current and one.state != "created"]
    is_rolling = started and _has_old_container(service)  # the other replicas follow when these are ready
    workload = service.workload
    is_observed = (
        workload["kind"] == "Job"
        or workload.get("status", {}).get("observedGeneration") == workload["metadata"]["generation"]
    )
    return is_observed and not is_gated(workload) and bool(is_rolling or len(started) >= wanted_replicas(workload))


def _raise_for_start_error(service: Service) -> None:
    """Raise WindlassError if the runtime could not run a container's command. A pod's status reports that as an exit."""
    for one in (one for one in service.containers if one.is_current and one.state != "running"):
        status = next((status for status in statuses_of(one.pod) if status["name"] == one.key), {})
        ended = state_of(status, "terminated") or (status.get("lastState") or {}).get("terminated") or {}
        if ended.get("reason") == "StartError":
            raise WindlassError(f"service {service.name} cannot start: {ended.get('message') or 'StartError'}")


def _has_old_container(service: Service) -> bool:
    return any(not container.is_current for container in service.containers)
