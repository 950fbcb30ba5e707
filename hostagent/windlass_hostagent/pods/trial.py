"""A trial pod shows that the agent can sync pods. Rollouts request one before and after they restart the agent.

It exists only in the agent, so no admission policy, quota or taint affects it, and it takes no pod's place. It gets a
sandbox, an address and a volume, and its sync ends at an image that is never pulled. If the agent crashes meanwhile,
the next one removes it as it does any orphan.
"""

import asyncio
import copy
from typing import cast
from uuid import uuid4

from windlass import Obj, ObjView
from windlass.client import EventRecorder
from windlass_hostagent.pod_fields import SYSTEM_CRITICAL_PRIORITY
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.probes.table import ProbeTable
from windlass_hostagent.pods.status.announcer import Announcer
from windlass_hostagent.pods.watching.watchers import ContainerWatchers
from windlass_hostagent.pods.worker import PodWorker
from windlass_hostagent.static.manifest import SOURCE


def trial_pod(node_name: str) -> Obj:
    """Return a new trial pod. It is static, so that its worker never calls the API."""
    container = {
        "name": "trial",
        "image": "none.invalid/trial",
        "imagePullPolicy": "Never",
        "command": ["true"],
        "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}],
    }
    uid = str(uuid4())
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": f"trial-{uid}", "namespace": "kube-system", "uid": uid, "annotations": {SOURCE: "file"}},
        "spec": {
            "nodeName": node_name,
            "containers": [container],
            "volumes": [{"name": "scratch", "emptyDir": {}}],
            "priority": SYSTEM_CRITICAL_PRIORITY,  # it would time out behind a burst of other pods
            "restartPolicy": "Never",
            "terminationGracePeriodSeconds": 0,
        },
        "status": {"phase": "Pending"},
    }


class TrialWorker(PodWorker):
    """Syncs a new trial pod. `problem` is the last reason why `synced` is not set, or why the pod is not removed."""

    def __init__(self, context: AgentContext, probes: ProbeTable, announcer: Announcer) -> None:
        self.synced = asyncio.Event()
        self.problem = "its sync did not finish"
        own = copy.copy(context)
        own.recorder = cast("EventRecorder", self)
        own.on_static_status = self._note_status
        own.watchers = ContainerWatchers()
        own.on_sandbox = lambda _sandbox_id, _uid: None
        super().__init__(own, trial_pod(context.node_name), probes, announcer)

    def event(self, _reference: ObjView, event_type: str, reason: str, message: str) -> None:
        """Keep a warning instead of recording an Event about a pod that the API does not have."""
        if event_type == "Warning":
            self.problem = f"{reason}: {message}"

    def _note_status(self, pod: Obj) -> None:
        for container in pod["status"].get("containerStatuses") or ():
            waiting = container["state"].get("waiting")
            if waiting is None or waiting["reason"] == "ErrImageNeverPull":  # a simulated node has every image
                self.problem = "it was not removed"
                self.synced.set()

    def _back_off(self, error: Exception) -> float:
        self.problem = f"{type(error).__name__}: {error}"
        return super()._back_off(error)
