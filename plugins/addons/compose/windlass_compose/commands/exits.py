"""Watches containers exit. Polling would miss the code of one that is restarted, or whose pod is then deleted."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from contextlib import aclosing
from http import HTTPStatus

from windlass import ApiError, Obj
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.errors import GoneError
from windlass.objects import is_terminal
from windlass_compose.commands.target import Target
from windlass_compose.rollouts.pods import state_of, statuses_of
from windlass_compose.status import KILLED, Container

RETRY_SECONDS = 1.0


async def list_pods(client: Client, target: Target) -> Obj:
    """Return the list of the project's pods."""
    return await client.list(PODS, target.scope.namespace, label_selector=target.selector)


async def exits_of(
    client: Client, target: Target, containers: Sequence[Container], listed: Obj
) -> AsyncIterator[tuple[Container, int]]:
    """Yield each container with its exit code as it exits. The watch begins at `listed`, a result of `list_pods`."""
    pending = list(containers)
    async with aclosing(_states(client, target, listed)) as states:
        async for pods in states:
            for container in list(pending):
                pod = pods.get(container.pod["metadata"]["uid"])
                code = KILLED if pod is None else _exit_code(container, pod)
                if code is not None:
                    pending.remove(container)
                    yield container, code
            if not pending:
                return


async def _states(client: Client, target: Target, listed: Obj | None) -> AsyncGenerator[dict[str, Obj]]:
    """Yield the project's pods by UID after each change. It continues after a restart of the API server."""
    while True:
        try:
            listed = listed or await list_pods(client, target)
            pods = {pod["metadata"]["uid"]: pod for pod in listed["items"]}
            yield pods
            events = client.watch(
                PODS,
                target.scope.namespace,
                label_selector=target.selector,
                resource_version=listed["metadata"]["resourceVersion"],
                allow_bookmarks=False,
            )
            async with aclosing(events):
                async for event in events:
                    uid = event.object["metadata"]["uid"]
                    pods[uid] = event.object
                    yield pods  # also for a deleted pod, whose last status has the exit code
                    if event.type == "DELETED":
                        del pods[uid]
                        yield pods
        except ApiError as error:
            if error.code < HTTPStatus.INTERNAL_SERVER_ERROR and not isinstance(error, GoneError):
                raise
        listed = None
        await asyncio.sleep(RETRY_SECONDS)


def _exit_code(container: Container, pod: Obj) -> int | None:
    """Return how a container has exited according to a later state of its pod, or None if it has not."""
    status = next((status for status in statuses_of(pod) if status["name"] == container.key), {})
    if state_of(status, "running") and status.get("containerID", "").endswith(container.id):
        return None
    ended = state_of(status, "terminated") or (status.get("lastState") or {}).get("terminated")
    if ended:
        return int(ended["exitCode"])
    return KILLED if is_terminal(pod) else None
