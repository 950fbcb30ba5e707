"""The plugin `windlass-kinds-core`: the kinds of `v1` that are not essential."""

from windlass_kinds.registration import kinds_hook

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
