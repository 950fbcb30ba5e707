"""The status of a pod."""

from windlass.apimachinery.schema import Int, ListOf, MapOf, MergedList, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apis.meta.v1 import StatusCondition
from windlass_kinds.core.v1.containers.resources import ResourceRequirements
from windlass_kinds.core.v1.containers.status import ContainerStatus
from windlass_kinds.core.v1.gated_fields import GATED


class PodCondition(StatusCondition):
    """A status condition of a pod."""

    last_probe_time = Time("Time of the last probe of this condition.")
    observed_generation = Int("The pod's `metadata.generation` when this condition was set.", bits=64, minimum=0)
    type = Str(
        "Condition type, such as PodScheduled, Initialized, ContainersReady or Ready.", required=True, allow_empty=True
    )


class HostIP(ObjectSchema):
    """An IP address of the pod's node."""

    ip = Str("The IPv4 or IPv6 address.", required=True)


class PodIP(ObjectSchema):
    """An IP address of the pod."""

    ip = Str("The IPv4 or IPv6 address.", required=True)


class PodResourceClaimStatus(ObjectSchema):
    """The ResourceClaim that was created for an entry of `spec.resourceClaims`."""

    name = Str("Name of the entry.", required=True)
    resource_claim_name = Str("Name of the generated ResourceClaim. Unset if none was needed.")


class ContainerExtendedResourceRequest(ObjectSchema):
    """The request of a ResourceClaim that provides an extended resource of a container."""

    container_name = Str("Name of the container.", required=True)
    request_name = Str("Name of the request in the claim.", required=True)
    resource_name = Str("Name of the extended resource.", required=True)


class PodExtendedResourceClaimStatus(ObjectSchema):
    """The ResourceClaim that was created for a pod's extended resources."""

    request_mappings = ListOf("The request for each resource.", ContainerExtendedResourceRequest, required=True)
    resource_claim_name = Str("Name of the generated ResourceClaim.", required=True)


class NodeAllocatableResourceClaimStatus(ObjectSchema):
    """The resources of the node, such as CPU, that a pod gets through a ResourceClaim."""

    containers = ListOf("Containers that use the claim.", Str("One entry."), list_type="set")
    resource_claim_name = Str("Name of the ResourceClaim.", required=True)
    resources = MapOf("Amount of each resource.", Quantity("Value of the key."), required=True)


class PodStatus(ObjectSchema):
    """Observed state of a pod."""

    often_equal = ("conditions",)

    allocated_resources = MapOf("Requests that the node has allocated to the whole pod.", Quantity("Value of the key."))
    conditions = MergedList("Status conditions, such as PodScheduled and Ready.", PodCondition, "type")
    container_statuses = ListOf("Status of each application container.", ContainerStatus)
    ephemeral_container_statuses = ListOf("Status of each ephemeral container.", ContainerStatus)
    extended_resource_claim_status = Nested(
        "ResourceClaim that provides the pod's extended resources.", PodExtendedResourceClaimStatus
    )
    host_ip = Str("Primary IP address of the pod's node.", data_key="hostIP")
    host_i_ps = ListOf(
        "IP addresses of the pod's node, one for each IP family.", HostIP, patch_strategy="merge", patch_merge_key="ip"
    )
    init_container_statuses = ListOf("Status of each init container.", ContainerStatus)
    message = Str("Human-readable explanation of the pod's state.")
    node_allocatable_resource_claim_statuses = ListOf(
        f"Resources of the node that come from claims. {GATED}", NodeAllocatableResourceClaimStatus
    )
    nominated_node_name = Str("Node on which other pods are being preempted for this pod.")
    observed_generation = Int("The latest `metadata.generation` that the host agent has processed.", bits=64, minimum=0)
    phase = Str("Lifecycle phase: Pending, Running, Succeeded, Failed or Unknown.")
    pod_ip = Str("Primary IP address of the pod.", data_key="podIP")
    pod_i_ps = MergedList("IP addresses of the pod, one for each IP family.", PodIP, "ip")
    qos_class = Str("Quality of service class, derived from requests and limits: Guaranteed, Burstable or BestEffort.")
    reason = Str("Machine-readable cause of the pod's state, such as `Evicted`.")
    resize = Str("Deprecated; use the conditions PodResizePending and PodResizeInProgress.")
    resource_claim_statuses = ListOf(
        "ResourceClaims that were created for the pod.",
        PodResourceClaimStatus,
        list_type="map",
        list_map_keys=("name",),
        patch_strategy="merge,retainKeys",
        patch_merge_key="name",
    )
    resources = Nested("Requests and limits that currently apply to the whole pod.", ResourceRequirements)
    start_time = Time("Time when the host agent accepted the pod, before it pulled any images.")
