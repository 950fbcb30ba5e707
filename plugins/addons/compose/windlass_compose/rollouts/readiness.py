"""Keeps a pod without a health check from replacing another one before it accepts connections.

Most Compose files declare neither a check nor the ports between their services. The running pod shows which ports
matter, and the node reports the listening sockets without connecting to them.
"""

import asyncio
from collections.abc import Set as AbstractSet
from contextlib import suppress
from ipaddress import ip_address

import orjson

from windlass import ApiError, ConflictError, NotFoundError, Obj
from windlass.apis.resources import PODS
from windlass.client import Client, KeyedLoop, own_key, split_key
from windlass.clock import Ages, rfc3339
from windlass.errors import BadRequestError
from windlass.objects import annotations_of, has_condition, set_condition
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_compose.markers import LISTENING, MUST_LISTEN, READINESS_GATE
from windlass_compose.rollouts.pods import is_live, running_seconds, service_of, statuses_of

FIRST_RANDOM_PORT = 32768
"""The start of Linux's default ephemeral range. A port from there on may differ between two runs of a program."""
SETTLE_SECONDS = 30.0
"""After this long, other ports than the expected ones are taken to be intended."""
SILENT_SECONDS = 300.0
"""After this long, no port at all is taken to be intended. It is below a Deployment's progress deadline."""
REPORT_SECONDS = 5.0
REQUEST_SECONDS = 3.0
MIN_POLL_SECONDS = 0.04
MAX_POLL_SECONDS = 5.0


def awaited_ports(own: AbstractSet[int], previous: AbstractSet[int], seconds: float, *, must_listen: bool) -> str:
    """Return the ports that a pod is yet to listen on after running for `seconds`, in words, or ''. Pure."""
    if seconds >= SILENT_SECONDS:
        return ""
    is_settled = seconds >= SETTLE_SECONDS
    missing = sorted(port for port in previous - own if port < FIRST_RANDOM_PORT)
    if missing and not (own and is_settled):
        return f"port {', '.join(map(str, missing))}"
    expects_a_port = previous or (must_listen and not is_settled)
    return "any port" if expects_a_port and not own else ""


async def open_ports(client: Client, pod: Obj) -> set[int]:
    """Return the ports on which other pods can reach a pod. Raises ApiError and TimeoutError."""
    path = "/api/v1/namespaces/{namespace}/pods/{name}/sockets".format_map(pod["metadata"])
    async with asyncio.timeout(REQUEST_SECONDS):
        response = await client.raw("GET", path)
    sockets = orjson.loads(response.body)["listening"]
    return {socket["port"] for socket in sockets if not ip_address(socket["address"]).is_loopback}


def key_if_undecided(pod: Obj) -> list[str]:
    """Return the key of a pod whose container runs, and that waits for this controller."""
    is_ours = annotations_of(pod).get(READINESS_GATE) == LISTENING
    is_due = is_ours and is_live(pod) and has_condition(pod, "ContainersReady") and not has_condition(pod, LISTENING)
    return list(own_key(pod)) if is_due else []


class ReadinessController:
    """Sets the condition `LISTENING` of new pods. The keys of its queue are pods."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._clock = context.clock
        self._pods = context.informers.informer(PODS)
        self._ages = Ages(context.clock)
        self._loop = KeyedLoop("windlass-compose-readiness", context.clock)
        self._loop.feed(self._pods, key_if_undecided)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self.reconcile)

    async def reconcile(self, key: str) -> float | None:
        """Set a pod's condition, or check again soon."""
        pod = self._pods.get(*split_key(key))
        if pod is None or not key_if_undecided(pod):
            self._ages.forget(key)
            return None
        seconds = running_seconds(pod, self._ages.of(key))
        awaited = await self._awaited(pod, seconds)
        if not awaited:
            await self._set_condition(pod, {"status": "True", "reason": "Listening", "message": ""})
            return None
        if seconds >= REPORT_SECONDS:
            message = f"it does not listen on {awaited} yet; if it should not, give the service a `healthcheck`"
            await self._set_condition(pod, {"status": "False", "reason": "NotListening", "message": message})
        return min(max(seconds / 20, MIN_POLL_SECONDS), MAX_POLL_SECONDS)

    async def _awaited(self, pod: Obj, seconds: float) -> str:
        must_listen = MUST_LISTEN in annotations_of(pod)
        siblings = (
            other for other in self._pods.list(pod["metadata"]["namespace"]) if service_of(other) == service_of(pod)
        )
        serving = next((other for other in siblings if is_live(other) and has_condition(other, "Ready")), None)
        if _is_simulated(pod) or not (serving or must_listen):
            return ""
        try:
            previous = await open_ports(self._client, serving) if serving else set()
            own = await open_ports(self._client, pod)
        except BadRequestError:  # it uses the host's network
            return ""
        except ApiError, TimeoutError:
            # A node that cannot be queried must not stop rollouts, so fall back to a fixed delay.
            return "" if seconds >= SETTLE_SECONDS else "a known port"
        return awaited_ports(own, previous, seconds, must_listen=must_listen)

    async def _set_condition(self, pod: Obj, condition: Obj) -> None:
        before = pod["status"]["conditions"]
        if any(found["type"] == LISTENING and found.get("message", "") == condition["message"] for found in before):
            return
        conditions = set_condition(before, {"type": LISTENING, **condition}, rfc3339(self._clock.now()))
        # After a conflict, the newer pod causes another step.
        with suppress(NotFoundError, ConflictError):
            await self._client.update(
                PODS, {**pod, "status": {**pod["status"], "conditions": conditions}}, subresource="status"
            )


def _is_simulated(pod: Obj) -> bool:
    return any(status.get("containerID", "").startswith("hollow://") for status in statuses_of(pod))
