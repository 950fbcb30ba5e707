"""Adopts the sandboxes of an extra runtime that could not be listed when the agent started.

Until then, a pod that may be in that runtime is not synced: without its sandboxes, its worker would report the
containers as lost, start them a second time, or release their volumes.
"""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from windlass import ApiError, Obj, RuntimeDriverError
from windlass.aio import every, first, wait_event
from windlass.plugin.interfaces.runtime import SandboxStatus
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.extra_runtimes.errors import UNAVAILABLE
from windlass_hostagent.pods.observation import LABEL_UID

if TYPE_CHECKING:
    from windlass_hostagent.pods.extra_runtimes.router import MonitoredRouter

RETRY_SECONDS = 2.0
FIRST_LIST_SECONDS = 5.0
"""How long the pods of the other runtimes wait for the first list."""
REPORT_SECONDS = 300.0


class LateAdoption:
    """`unlisted` has the runtimes that may have sandboxes which the agent does not know."""

    def __init__(self, context: AgentContext, router: MonitoredRouter) -> None:
        self._context = context
        self._router = router
        empty = {name for name, unbuilt in router.unbuilt.items() if not unbuilt.may_have_pods}
        self.unlisted = router.monitors.keys() - empty
        self._held: dict[str, list[SandboxStatus]] = {}
        """By uid, the sandboxes that have been found since for each pod that waits."""
        self._listed = asyncio.Event()

    async def list_at_start(self) -> list[SandboxStatus]:
        """Return the sandboxes of the runtimes that respond. Raises the default runtime's RuntimeDriverError."""
        found = list(await self._router.sandboxes_of(""))

        async def add(name: str) -> None:
            found.extend(await self._list(name))

        await first(every(*map(add, sorted(self.unlisted))), self._context.clock.sleep(FIRST_LIST_SECONDS))
        return found

    async def _list(self, name: str) -> Sequence[SandboxStatus]:
        try:
            sandboxes = await self._router.sandboxes_of(name)
        except RuntimeDriverError:
            await self._router.monitors[name].list_if_possible("list_pod_sandboxes")  # the monitor reports it
            return ()
        self.unlisted.remove(name)
        return sandboxes

    def hold(self, pods: Iterable[Obj]) -> None:
        """Note the pods that existed at the agent's start, and for which no sandbox was found."""
        if self.unlisted:
            self._held = {pod["metadata"]["uid"]: [] for pod in pods if pod["spec"].get("runtimeClassName")}

    async def run(self, on_other: Callable[[SandboxStatus], None]) -> None:
        """Retry until all runtimes are listed. `on_other` gets the sandboxes for which no pod waits."""
        await every(*(self._adopt(name, on_other) for name in sorted(self.unlisted)))

    async def _adopt(self, name: str, on_other: Callable[[SandboxStatus], None]) -> None:
        while name in self.unlisted:
            await self._context.clock.sleep(RETRY_SECONDS)
            for sandbox in await self._list(name):
                uid = sandbox.labels.get(LABEL_UID, "")
                if uid in self._held:
                    self._held[uid].append(sandbox)
                else:
                    on_other(sandbox)
        listed = self._listed
        self._listed = asyncio.Event()
        listed.set()

    async def wait(self, pod: Obj) -> Sequence[SandboxStatus]:
        """Wait until no unlisted runtime can have a pod, and return the sandboxes that were found meanwhile."""
        uid = pod["metadata"]["uid"]
        while uid in self._held and not self._held[uid]:
            listed = self._listed
            names = await self._possible_runtimes(pod) & self.unlisted
            if not names:
                break
            name = min(names)
            problems = "; ".join(self._router.monitors[name].problems.values()) or "no response"
            message = f"The pod's state is unknown until the runtime {name} lists its containers: {problems}"
            self._context.event(pod, "Warning", UNAVAILABLE, message)
            await wait_event(listed, self._context.clock, REPORT_SECONDS)
        return self._held.pop(uid, ())

    async def _possible_runtimes(self, pod: Obj) -> set[str]:
        """Return the handler of a pod's RuntimeClass, or all runtimes if the pod may have started with another."""
        try:
            found = await self._context.fetch("RuntimeClass", "", pod["spec"]["runtimeClassName"])
        except ApiError, OSError:
            found = None
        if found is None:
            return set(self.unlisted)
        # A handler is immutable, but a class can be deleted and created again.
        started = (pod.get("status") or {}).get("startTime")
        created = (found.get("metadata") or {}).get("creationTimestamp")
        is_replaced = started and created and created > started
        return set(self.unlisted) if is_replaced else {found["handler"]}
