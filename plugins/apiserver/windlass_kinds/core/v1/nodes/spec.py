"""The spec of a node."""

from windlass.apimachinery.schema import Bool, ListOf, Nested, ObjectSchema, Str
from windlass_kinds.core.v1.nodes.status import NodeConfigSource
from windlass_kinds.core.v1.placement.constraints import Taint


class NodeSpec(ObjectSchema):
    """Desired state of a node."""

    config_source = Nested("Deprecated and unused.", NodeConfigSource)
    external_id = Str("Deprecated and unused.", data_key="externalID")
    pod_cidr = Str("CIDR range for the IP addresses of the node's pods.", data_key="podCIDR")
    pod_cid_rs = ListOf(
        "CIDR ranges for the IP addresses of the node's pods, one for each IP family.",
        Str("One entry."),
        data_key="podCIDRs",
        list_type="set",
        patch_strategy="merge",
    )
    provider_id = Str("ID of the machine at its cloud provider.", data_key="providerID")
    taints = ListOf("Taints of the node. They repel pods that do not tolerate them.", Taint)
    unschedulable = Bool(
        "Whether the node is cordoned. No new pods are scheduled on it, but existing pods keep running."
    )
