"""Stops containers without an agent or an API server, from their labels and their pods' termination records."""

from collections import defaultdict
from collections.abc import Container, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from windlass import Clock, Obj
from windlass.aio import Deadline, every
from windlass.aio.liveness import beat
from windlass.apimachinery.meta import key_of
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerStatus, RuntimeDriver
from windlass_hostagent.cleanup import MAY_RUN
from windlass_hostagent.pausing.pauses import Pauses
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.steps.termination import Terminator, halt_grace
from windlass_hostagent.pods.termination_record import recorded_pod
from windlass_hostagent.shutdown.order import Report, stop_together, turns

log = get_logger(__name__)


@dataclass(slots=True)
class UnattendedNode:
    """A node whose agent has exited. `report` receives what is waited for, and each pod that did not stop cleanly."""

    runtime: RuntimeDriver
    data_dir: Path
    clock: Clock
    report: Report
    pauses: Pauses = field(default_factory=Pauses)

    def event(self, pod: Obj, kind: str, reason: str, message: str, container: str = "") -> None:
        """Drop an Event."""

    async def stop_pods(self, longest_seconds: float, uids: Container[str] | None = None) -> None:
        """Stop some or all pods, each within its own grace period and `longest_seconds`. With 0, kill them."""
        running = await self._running(uids)
        pods = [recorded_pod(self.data_dir, uid, containers[0]) for uid, containers in running.items()]

        async def stop(pod: Obj) -> None:
            try:
                await self._stop(pod, running[pod["metadata"]["uid"]], longest_seconds)
            except Exception as error:  # noqa: BLE001 - isolation: one failure does not stop the others
                self.report(f"pod {key_of(pod)} did not stop gracefully: {error}")
            beat()

        def report(message: str) -> None:
            beat()  # a grace period is no stall
            self.report(message)

        for turn in turns(pods):
            await stop_together(turn, stop, longest_seconds, self.clock, report)

    async def _running(self, uids: Container[str] | None) -> dict[str, list[ContainerStatus]]:
        running: dict[str, list[ContainerStatus]] = defaultdict(list)
        try:
            await self.runtime.start()
            containers = await self.runtime.list_containers()
        except Exception as error:  # noqa: BLE001 - isolation: the cleanup reports a runtime that fails
            log.warning("containers_not_asked_to_end", error=str(error))
            return {}
        for container in containers:
            uid = container.labels.get(LABEL_UID, container.sandbox_id)
            if container.state in MAY_RUN and (uids is None or uid in uids):
                running[uid].append(container)
        return running

    async def _stop(self, pod: Obj, containers: Sequence[ContainerStatus], longest_seconds: float) -> None:
        if not longest_seconds:
            await every(*(self.runtime.stop_container(container.id, 0) for container in containers))
            return
        terminator = Terminator(self)
        deadline = Deadline(self.clock, halt_grace(pod, longest_seconds))
        await terminator.stop_all(pod, containers, deadline, ip=pod["status"]["podIP"])
        for warning in await terminator.warnings(pod, containers, deadline):
            self.report(warning)
