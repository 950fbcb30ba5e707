"""Switches running containers to a spare copy when its directory is removed, and back when that returns."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from windlass import Clock, Obj, RuntimeDriverError
from windlass.objects import annotations_of
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import ContainerStatus, RuntimeDriver
from windlass_hostagent.pods.plan import spec_of
from windlass_hostagent.pods.volumes.remounting import remount
from windlass_hostagent.pods.volumes.spares import Spare
from windlass_hostagent.processes import pids_of
from windlass_kinds.core.v1.containers.restart_rules import policy_of

POLL_SECONDS = 0.5
RESTART_LIMITS = "windlass.dev/restart-limits"


class SpareSwitch:
    """Polls the paths of one pod. `current` returns its latest version and its spares, or None once it is removed."""

    def __init__(
        self,
        current: Callable[[], tuple[Obj, list[Spare]] | None],
        runtime: RuntimeDriver,
        record_event: Callable[[Obj, str, str, str], None],
    ) -> None:
        self._current = current
        self._runtime = runtime
        self._record_event = record_event
        self._states: dict[Spare, object] = {}
        self._problems: dict[Spare, str] = {}

    async def run(self, clock: Clock) -> None:
        """Run until the pod is removed."""
        while True:
            found = self._current()
            if found is None:
                return
            pod, spares = found
            for spare in spares:
                await self.sync(pod, spare)
            await clock.sleep(POLL_SECONDS)

    async def sync(self, pod: Obj, spare: Spare) -> None:
        """Update the mounts if the path or the containers have changed. A failure causes one Event, and is retried."""
        running = _running_containers(pod)
        if not running:
            return
        try:
            state = (await in_own_thread(spare.state), running)
            if state != self._states.get(spare):
                await self._switch(pod, spare, running)
                self._states[spare] = state
                self._problems.pop(spare, None)
        except (RuntimeDriverError, OSError) as error:
            if self._problems.get(spare) != str(error):
                self._record_event(pod, "Warning", "FailedMount", f"volume {spare.volume}: {error}")
            self._problems[spare] = str(error)

    async def _switch(self, pod: Obj, spare: Spare, running: dict[str, str]) -> None:
        source = await in_own_thread(spare.source)
        copies = await in_own_thread(spare.copies)
        switched = []
        for container in pod["spec"]["containers"]:
            targets = [
                mount["mountPath"] for mount in container.get("volumeMounts") or () if mount["name"] == spare.volume
            ]
            if not targets or container["name"] not in running:
                continue
            status = await self._runtime.container_status(running[container["name"]])
            if status is None or not status.pid:
                continue
            results = [await in_own_thread(remount, status.pid, target, source, copies) for target in targets]
            if any(results):
                switched.append(status)
        if not switched:
            return
        message = (
            f"{spare.path} is mounted again" if source == spare.path else f"mounted the spare copy of {spare.path}"
        )
        self._record_event(pod, "Normal", "VolumeSwitched", message)
        await in_own_thread(spare.remove_copies, source)
        for status in switched:
            if await asyncio.to_thread(_works_in_removed_directory, status):
                await self._restart(pod, status)

    async def _restart(self, pod: Obj, status: ContainerStatus) -> None:
        """Stop a container, but only if it is certain to be started again."""
        limits = dict(entry.partition("=")[::2] for entry in annotations_of(pod).get(RESTART_LIMITS, "").split())
        problem = f"the working directory of container {status.name} was removed"
        policy = policy_of(pod["spec"], spec_of(pod, status.name))
        if policy != "Always" or limits.get(status.name, "unlimited") != "unlimited":
            self._record_event(pod, "Warning", "FailedMount", f"{problem}; restart the container")
            return
        self._record_event(pod, "Normal", "Killing", f"{problem}, so it is restarted")
        # With a limit, a clean exit would count as finished.
        grace_seconds = 0 if status.name in limits else pod["spec"]["terminationGracePeriodSeconds"]
        await self._runtime.stop_container(status.id, grace_seconds)


def _running_containers(pod: Obj) -> dict[str, str]:
    statuses = (pod.get("status") or {}).get("containerStatuses") or ()
    running = (status for status in statuses if "running" in status.get("state", ()) and status.get("containerID"))
    return {status["name"]: status["containerID"].partition("://")[2] for status in running}


def _works_in_removed_directory(status: ContainerStatus) -> bool:
    for pid in pids_of(status.id, status.pid):
        with suppress(OSError):
            if not Path(f"/proc/{pid}/cwd").stat().st_nlink:
                return True
    return False
