"""Detects Kubernetes' snapshot-controller, which the charts of many CSI drivers install."""

from windlass import Obj, ObjView
from windlass.apis.resources import DEPLOYMENTS, LEASES, STATEFULSETS
from windlass.clock import Ages
from windlass.plugin.interfaces.controller import ControllerContext

NAME = "snapshot-controller"
LEASE = f"{NAME}-leader"
FAILOVER_SECONDS = 30
"""How long after its expiry the Lease still counts, so that another replica can take it."""


def _index(workload: ObjView) -> list[str]:
    """Index a workload if a ready pod of it runs the controller's image, from any registry."""
    images = (container.get("image") or "" for container in workload["spec"]["template"]["spec"]["containers"])
    names = (image.partition("@")[0].rpartition("/")[2].partition(":")[0] for image in images)
    is_ready = (workload.get("status") or {}).get("readyReplicas")
    return [NAME] if is_ready and any(name.endswith(NAME) for name in names) else []


class OtherController:
    """It is recognized by its Lease or, because leader election is optional, by its image."""

    def __init__(self, context: ControllerContext) -> None:
        self._ages = Ages(context.clock)
        self._leases = context.informers.informer(LEASES, field_selector=f"metadata.name={LEASE}")
        self._workloads = [context.informers.informer(resource) for resource in (DEPLOYMENTS, STATEFULSETS)]
        for informer in self._workloads:
            informer.add_index(NAME, _index)
        self.informers = (self._leases, *self._workloads)

    def is_running(self) -> bool:
        """Return whether the controller runs. One that is installed but cannot start does not count."""
        return any(informer.by_index(NAME, NAME) for informer in self._workloads) or any(
            map(self._is_held, self._leases.list())
        )

    def _is_held(self, lease: Obj) -> bool:
        spec = lease.get("spec") or {}
        if not (spec.get("holderIdentity") and spec.get("renewTime")):
            return False
        age = self._ages.of(lease["metadata"]["namespace"])(spec["renewTime"])
        return bool(age < (spec.get("leaseDurationSeconds") or 0) + FAILOVER_SECONDS)
