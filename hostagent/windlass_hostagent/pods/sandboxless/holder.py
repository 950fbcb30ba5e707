"""The lifecycle of a holder pod, which has volumes but no sandbox, address, image or process."""

from dataclasses import replace

from windlass import Obj
from windlass.clock import parse_rfc3339, rfc3339
from windlass.plugin.interfaces.runtime import ContainerStatus
from windlass_hostagent.pods.history import running_attempt
from windlass_hostagent.pods.observation import PodObservation
from windlass_hostagent.pods.plan import PodPlan
from windlass_hostagent.pods.status.pod import build_status
from windlass_hostagent.pods.worker import PodWorker


def placeholder(container: Obj, started_at: float) -> ContainerStatus:
    """Return the status of a running container that the runtime does not have."""
    running = running_attempt("", container["name"], 0, container["image"])
    return replace(running, created_at=started_at, started_at=started_at)


class HolderWorker(PodWorker):
    """Publishes the volumes, and then reports the containers as running, so that the pod does not look stuck."""

    has_containers = False
    _is_holding = False

    async def _sync(self) -> float | None:
        plan = PodPlan()
        if self._state.is_deleted:
            return await self._ending.delete()
        if self._outcome.must_finish(plan):
            return await self._ending.finish(plan)
        if not await self._preparation.ensure_volumes():
            return 0.0
        self._is_holding = self._preparation.mounted.ready
        await self._interruption.run(self._reporter.report())
        return self._next_sync_seconds(plan)

    def _build_status(self, pod: Obj) -> Obj:
        if self._outcome.termination or not self._is_holding:
            return super()._build_status(pod)
        began = (pod.get("status") or {}).get("startTime") or self._state.began
        containers = [placeholder(spec, parse_rfc3339(began).timestamp()) for spec in pod["spec"]["containers"]]
        observed = PodObservation(containers=containers, generation=pod["metadata"].get("generation", 0))
        status = build_status(pod, observed, self._context.facts, rfc3339(self._context.clock.now()), began=began)
        for entry in status["containerStatuses"]:
            del entry["containerID"]
        return status
