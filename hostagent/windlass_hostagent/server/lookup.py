"""Finds the container or sandbox for a request. Names only select among labels; they never become a path."""

from collections.abc import Mapping, Sequence

from windlass import NotFoundError
from windlass.apimachinery.meta import namespaced_name
from windlass.errors import BadRequestError
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, RuntimeDriver, SandboxStatus
from windlass_hostagent.attachment import Held
from windlass_hostagent.pods.manager import PodManager
from windlass_hostagent.pods.observation import LABEL_NAME, LABEL_NAMESPACE, LABEL_UID
from windlass_hostagent.pods.observer import resolve_unknown
from windlass_hostagent.pods.plan import spec_of, status_entries


def is_of_pod(labels: Mapping[str, str], namespace: str, pod: str, uid: str) -> bool:
    """Whether labels are those of a pod; '' as the uid means any. Pure."""
    named = labels.get(LABEL_NAME) == pod and labels.get(LABEL_NAMESPACE) == namespace
    return named and (not uid or labels.get(LABEL_UID) == uid)


def newest(found: Sequence[ContainerStatus]) -> ContainerStatus | None:
    """Return the newest of a container's attempts. Pure.

    The time only chooses between pods of one name, because the clock may have been set back between two attempts.
    """
    last = max(found, key=lambda c: c.created_at, default=None)
    of_its_pod = (c for c in found if last and c.labels.get(LABEL_UID) == last.labels.get(LABEL_UID))
    return max(of_its_pod, key=lambda c: (c.attempt, c.created_at), default=None)


class Lookup:
    """Queries the runtime about one pod only, so that a container that hangs delays no request for another pod.

    Every method raises RuntimeDriverError.
    """

    def __init__(self, runtime: RuntimeDriver, pods: PodManager) -> None:
        self._runtime = runtime
        self._pods = pods

    async def _sandbox_ids(self, namespace: str, pod: str) -> Sequence[str]:
        known = self._pods.sandbox_ids(namespace, pod)
        if known is not None:
            return known
        return [s.id for s in await self._runtime.list_pod_sandboxes() if is_of_pod(s.labels, namespace, pod, "")]

    async def attempts(self, namespace: str, pod: str, container: str, uid: str = "") -> list[ContainerStatus]:
        """Return all attempts of a container."""
        found: list[ContainerStatus] = []
        for sandbox_id in await self._sandbox_ids(namespace, pod):
            found += await self._runtime.list_containers(sandbox_id)
        return [c for c in found if c.name == container and is_of_pod(c.labels, namespace, pod, uid)]

    async def running_container(self, namespace: str, pod: str, container: str, uid: str = "") -> str:
        """Return a running container's id.

        Raises NotFoundError for an unknown one, BadRequestError if it has exited.
        """
        # The status saves a call. If the container has exited meanwhile, the runtime rejects the exec or attach.
        for entry in status_entries({"status": self._pods.status(namespace, pod, uid)}):
            if entry["name"] == container and "running" in entry.get("state", {}) and entry.get("containerID"):
                return str(entry["containerID"].partition("://")[2])
        mine = await resolve_unknown(self._runtime, await self.attempts(namespace, pod, container, uid))
        chosen = newest([c for c in mine if c.state is ContainerState.RUNNING])
        if chosen is not None:
            return chosen.id
        if mine:
            raise BadRequestError(f'container "{container}" in pod "{pod}" is not running')
        raise NotFoundError(f'container not found ("{container}")')

    def held(self, namespace: str, pod: str, container: str) -> Held | None:
        """Return a container that starts when a client has attached."""
        return self._pods.held.get((namespace, pod, container))

    def keeps_stdin(self, namespace: str, pod: str, container: str) -> bool:
        """Return whether a container's stdin stays open after an attached client has closed its own."""
        for known in self._pods.pods():
            if namespaced_name(known) == (namespace, pod):
                return not spec_of(known, container).get("stdinOnce")
        return False

    def is_staying(self, sandbox: SandboxStatus) -> bool:
        """Return whether a sandbox's pod has neither terminated nor been deleted."""
        return self._pods.is_staying(sandbox.id)

    async def ready_sandbox(self, namespace: str, pod: str, uid: str = "") -> SandboxStatus:
        """Return a pod's sandbox. Raises NotFoundError when the pod does not run here."""
        found = [
            await self._runtime.pod_sandbox_status(sandbox_id) for sandbox_id in await self._sandbox_ids(namespace, pod)
        ]
        mine = [s for s in found if s is not None and s.ready and is_of_pod(s.labels, namespace, pod, uid)]
        if not mine:
            raise NotFoundError(f'pod "{pod}" is not running on this node')
        return max(mine, key=lambda s: (s.created_at, s.attempt))
