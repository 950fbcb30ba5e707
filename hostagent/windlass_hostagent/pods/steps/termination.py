"""Stops containers: preStop, SIGTERM, then SIGKILL, within one deadline that may be shortened.

A sidecar is signalled after all that may need it have exited: the regular containers, and then the later sidecars in
reverse order. All preStop hooks start at once, as in the kubelet.
"""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Protocol

from windlass import Obj
from windlass.aio import Deadline, every, first
from windlass.apimachinery.meta import is_sidecar, key_of
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.metrics import runtime_call
from windlass_hostagent.pausing.pauses import Pauses
from windlass_hostagent.pods.observation import KILLED
from windlass_hostagent.pods.plan import spec_of
from windlass_hostagent.pods.steps.hooks import HookContext, pre_stop
from windlass_kinds.objects.kept_files import files_id_of

DEFAULT_GRACE_SECONDS = 30.0
MINIMUM_SECONDS = 2.0
"""The time between SIGTERM and SIGKILL, even without a grace period, or if a hook or other
containers have used it up.
"""
MIN_GRACE_SECONDS = 1.0
"""The time that preStop hooks get even without a grace period, as after a forced deletion."""


def pod_grace(pod: Obj) -> float:
    """Return the pod's own grace period."""
    granted = pod["spec"].get("terminationGracePeriodSeconds")
    return DEFAULT_GRACE_SECONDS if granted is None else max(0.0, float(granted))


def deletion_grace(pod: Obj) -> float:
    """Return how long a pod that is being deleted may take, counted from when that is first seen.

    Not from deletionTimestamp: a node whose clock is ahead would kill at once.
    """
    granted = pod["metadata"].get("deletionGracePeriodSeconds")
    return pod_grace(pod) if granted is None else max(0.0, float(granted))


def halt_grace(pod: Obj, longest_seconds: float) -> float:
    """Return how long a pod may take when its node stops, and allows no more than `longest_seconds`."""
    return max(min(pod_grace(pod), longest_seconds), MIN_GRACE_SECONDS)


def stop_after(pod: Obj) -> dict[str, set[str]]:
    """Return, for each sidecar, the containers that must exit before it is stopped. Pure."""
    spec = pod["spec"]
    sidecars = [c["name"] for c in spec.get("initContainers") or () if is_sidecar(c)]
    others = {c["name"] for c in spec.get("containers") or ()}
    return {name: others | set(sidecars[i + 1 :]) for i, name in enumerate(sidecars)}


class TerminationContext(HookContext, Protocol):
    """What a termination needs of the `AgentContext`."""

    pauses: Pauses


class Terminator:
    """Stops the containers of one pod. Remembers whose preStop has begun, so that no hook runs twice.

    A preStop sleep ends early if `until_awaited(pod)` returns.
    """

    def __init__(
        self, context: TerminationContext, until_awaited: Callable[[Obj], Coroutine[Any, Any, None]] | None = None
    ) -> None:
        self._context = context
        self._until_awaited = until_awaited
        self._hooked: set[str] = set()
        self._failed_hooks: dict[str, str] = {}
        """What became of each hook that did not succeed, by container id."""

    async def stop(
        self,
        pod: Obj,
        container: ContainerStatus,
        deadline: Deadline,
        *,
        ip: str,
        message: str,
        turn: Coroutine[Any, Any, Any] | None = None,
    ) -> None:
        """Stop one container and wait for its exit. `turn` is awaited between the preStop hook and SIGTERM.

        Raises RuntimeDriverError.
        """
        try:
            self._context.event(pod, "Normal", "Killing", message, container.name)
            await self._context.pauses.resume(container.id)
            await self._pre_stop(pod, container, deadline, ip)
            if turn is not None and deadline.remaining() > 0:
                await first(turn, deadline.passed())
        finally:
            if turn is not None:
                turn.close()
        await self._signal(container.id, deadline)
        fail_point("agent.after_stop_container")

    async def _pre_stop(self, pod: Obj, container: ContainerStatus, deadline: Deadline, ip: str) -> None:
        spec = spec_of(pod, container.name)
        if not spec or container.id in self._hooked or deadline.remaining() <= 0:
            return
        self._hooked.add(container.id)
        hook = asyncio.ensure_future(self._run_hook(pod, spec, container.id, ip))
        if 0 not in await first(hook, deadline.passed()):
            self._failed_hooks[container.id] = f"did not finish within {deadline.granted:g} s"
        elif not hook.result():
            self._failed_hooks[container.id] = "failed"
        fail_point("agent.after_pre_stop")  # also when the deadline cut the hook short

    async def _run_hook(self, pod: Obj, spec: Obj, container_id: str, ip: str) -> bool:
        hook = pre_stop(self._context, pod, spec, container_id, ip)
        sleeps = ((spec.get("lifecycle") or {}).get("preStop") or {}).get("sleep")
        if self._until_awaited is None or not (sleeps and files_id_of(pod)):
            return await hook
        await first(hook, self._until_awaited(pod))
        return True

    async def _call_stop(self, container_id: str, seconds: float) -> None:
        await runtime_call("stop_container", self._context.runtime.stop_container(container_id, seconds))

    async def _signal(self, container_id: str, deadline: Deadline) -> None:
        """Send SIGTERM, and SIGKILL at the deadline. Start again if the deadline is shortened meanwhile."""
        while True:
            moved = deadline.moved()
            seconds = max(deadline.remaining(), MINIMUM_SECONDS)
            if 0 in await first(self._call_stop(container_id, seconds), moved):
                return

    async def stop_all(self, pod: Obj, running: Sequence[ContainerStatus], deadline: Deadline, *, ip: str) -> None:
        """Stop all containers, and the sidecars last. Raises RuntimeDriverError."""
        ended = {c.name: asyncio.Event() for c in running}
        after = stop_after(pod)

        async def turn(name: str) -> None:
            for other in after.get(name, set()) & ended.keys():
                await ended[other].wait()

        async def one(container: ContainerStatus) -> None:
            name = container.name
            try:
                message = f"Stopping container {name}"
                waits = turn(name) if name in after else None
                await self.stop(pod, container, deadline, ip=ip, message=message, turn=waits)
            finally:
                ended[name].set()

        await every(*(one(c) for c in running))

    async def warnings(self, pod: Obj, stopped: Sequence[ContainerStatus], deadline: Deadline) -> list[str]:
        """Describe the work that stopped containers could not finish. Raises RuntimeDriverError."""
        warnings = [
            f"pod {key_of(pod)}: the preStop hook of container {container.name} {self._failed_hooks[container.id]}"
            for container in stopped
            if container.id in self._failed_hooks
        ]
        exits = [await self._context.runtime.container_status(container.id) for container in stopped]
        if deadline.remaining() < MINIMUM_SECONDS and any(one and one.exit_code == KILLED for one in exits):
            grace = pod_grace(pod)
            if deadline.granted < grace:
                what = f"has a grace period of {grace:g} s, but was killed after {deadline.granted:g} s"
            else:
                what = f"was killed, because it did not exit within its grace period of {grace:g} s"
            warnings.append(f"pod {key_of(pod)} {what}")
        return warnings
