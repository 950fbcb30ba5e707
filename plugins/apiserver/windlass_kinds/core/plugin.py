"""The plugin `windlass-kinds-core`: the kinds of `v1` that are not essential. Core defines them for the agent."""

from windlass_kinds.registration import kinds_hook

windlass_requires = ("windlass-kinds",)
register_kinds = kinds_hook(
    "windlass.apis.core.v1.configmap",
    "windlass.apis.core.v1.services.endpoints",
    "windlass.apis.core.v1.quota.limit_range",
    "windlass.apis.core.v1.nodes.node",
    "windlass.apis.core.v1.volumes.persistent_volume",
    "windlass.apis.core.v1.volumes.persistent_volume_claim",
    "windlass.apis.core.v1.pods.pod",
    "windlass.apis.core.v1.pods.template",
    "windlass.apis.core.v1.replication_controller",
    "windlass.apis.core.v1.secret",
    "windlass.apis.core.v1.serviceaccount",
)
