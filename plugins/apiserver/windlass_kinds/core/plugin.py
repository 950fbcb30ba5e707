"""The plugin `windlass-kinds-core`: the kinds of `v1` that are not essential."""

from windlass.plugin.interfaces.restore import RestoreRules
from windlass_kinds.registration import hook, kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook(
    "windlass_kinds.core.v1.configmap",
    "windlass_kinds.core.v1.services.endpoints",
    "windlass_kinds.core.v1.quota.limit_range",
    "windlass_kinds.core.v1.nodes.node",
    "windlass_kinds.core.v1.volumes.persistent_volume",
    "windlass_kinds.core.v1.volumes.persistent_volume_claim",
    "windlass_kinds.core.v1.pods.pod",
    "windlass_kinds.core.v1.pods.template",
    "windlass_kinds.core.v1.replication_controller",
    "windlass_kinds.core.v1.secret",
    "windlass_kinds.core.v1.serviceaccount",
)
# First, because other rules depend on which claims, namespaces and pods remain.
register_restore_rules = hook(
    RestoreRules(
        "windlass-volumes",
        keep="windlass_kinds.restoring.volumes:keep",
        forget_machines="windlass_kinds.restoring.volumes:forget_machines",
    ),
    RestoreRules(
        "windlass-nodes",
        keep="windlass_kinds.restoring.nodes:keep",
        forget_machines="windlass_kinds.restoring.nodes:forget_machines",
    ),
    RestoreRules(
        "windlass-pods",
        forget_machines="windlass_kinds.restoring.pods:forget_machines",
        silence="windlass_kinds.restoring.pods:silence",
    ),
    tryfirst=True,
)
