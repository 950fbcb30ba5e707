"""Keeps pods with resource claims Pending, unless `windlass-devices-allocation` replaces this plugin."""

from windlass import ObjView
from windlass.plugin.interfaces.cluster_view import NodeColumns, PodInfo
from windlass.plugin.interfaces.scheduler import SKIP, Code, PluginStatus

MESSAGE = (
    "the pod has spec.resourceClaims, but the plugin windlass-devices-allocation is not loaded; "
    "unblock it, or request the device as an extended resource in resources.limits"
)


class DynamicResources:
    """Pre-filter: `spec.resourceClaims` must be empty."""

    def equivalence_key(self, pod: ObjView) -> str:
        """See `EquivalencePlugin`."""
        return "claims" if _has_claims(pod) else ""

    def pre_filter(self, pod: PodInfo, _nodes: NodeColumns) -> PluginStatus:
        """See `PreFilterPlugin`."""
        return PluginStatus(Code.UNSCHEDULABLE_AND_UNRESOLVABLE, MESSAGE) if _has_claims(pod.obj) else SKIP


def _has_claims(pod: ObjView) -> bool:
    return bool((pod.get("spec") or {}).get("resourceClaims"))
