"""The spec of a pod."""

from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, MergedList, Nested, ObjectSchema, Quantity, Str
from windlass.apis.core.v1.references import LocalObjectReference
from windlass_kinds.core.v1.containers.container import Container, EphemeralContainer
from windlass_kinds.core.v1.containers.resources import ResourceRequirements
from windlass_kinds.core.v1.containers.security import PodSecurityContext
from windlass_kinds.core.v1.gated_fields import GATED
from windlass_kinds.core.v1.placement.affinity import Affinity
from windlass_kinds.core.v1.placement.constraints import Toleration, TopologySpreadConstraint
from windlass_kinds.core.v1.volumes.volume import Volume


class HostAlias(ObjectSchema):
    """An entry for the pod's `/etc/hosts` file."""

    hostnames = ListOf("Host names that resolve to the IP address.", Str("One entry."))
    ip = Str("IP address of the entry.", required=True)


class PodDNSConfigOption(ObjectSchema):
    """An option for the pod's `/etc/resolv.conf`."""

    name = Str("Name of the option, such as `ndots`.")
    value = Str("Value of the option.")


class PodDNSConfig(ObjectSchema):
    """DNS settings that are merged with those from `dnsPolicy`."""

    nameservers = ListOf("IP addresses of additional name servers.", Str("One entry."))
    options = ListOf("Additional resolver options.", PodDNSConfigOption)
    searches = ListOf("Additional DNS search domains.", Str("One entry."))


class PodOS(ObjectSchema):
    """The operating system that a pod requires."""

    name = Str("Name of the operating system.", required=True, enum=("linux", "windows"))


class PodReadinessGate(ObjectSchema):
    """An additional condition that must be True before the pod is ready."""

    condition_type = Str("Type of the condition in `status.conditions`.", required=True)


class PodResourceClaim(ObjectSchema):
    """A ResourceClaim that the pod's containers can use."""

    name = Str("Name by which containers refer to the claim.", required=True)
    resource_claim_name = Str("Name of an existing ResourceClaim in the pod's namespace.")
    resource_claim_template_name = Str("Name of the template from which a ResourceClaim is created for this pod.")


class PodSchedulingGate(ObjectSchema):
    """A gate that prevents the pod from being scheduled until it is removed."""

    name = Str("Name of the gate.", required=True)


class PodSchedulingGroup(ObjectSchema):
    """The group of pods with which a pod is scheduled."""

    pod_group_name = Str("Name of a PodGroup in the pod's namespace.")


class PodSpec(ObjectSchema):
    """Desired state of a pod."""

    active_deadline_seconds = Int(
        "Maximum run time in seconds. After that, the containers are terminated and the pod is marked Failed.", bits=64
    )
    affinity = Nested("Node affinity, pod affinity and pod anti-affinity rules for scheduling.", Affinity)
    automount_service_account_token = Bool(
        "Whether to mount a service account token in the containers. Overrides the ServiceAccount's setting."
    )
    containers = MergedList(
        "The pod's application containers. At least one is required.", Container, "name", required=True
    )
    dns_config = Nested("DNS settings to merge with those from `dnsPolicy`.", PodDNSConfig)
    dns_policy = Str(
        "Source of the pod's DNS settings. "
        "ClusterFirst uses cluster DNS, Default uses the node's, None uses only `dnsConfig`.",
        default="ClusterFirst",
        enum=("ClusterFirst", "ClusterFirstWithHostNet", "Default", "None"),
    )
    enable_service_links = Bool(
        "Whether containers get environment variables with the addresses of the Services in the namespace."
    )
    ephemeral_containers = MergedList(
        "Debug containers. Add them through the `ephemeralcontainers` subresource, for example with `kubectl debug`.",
        EphemeralContainer,
        "name",
    )
    host_aliases = MergedList("Additional entries for the pod's `/etc/hosts` file.", HostAlias, "ip")
    host_ipc = Bool("Whether the pod uses the node's IPC namespace.", data_key="hostIPC")
    host_network = Bool("Whether the pod uses the node's network namespace instead of getting its own IP address.")
    host_pid = Bool("Whether the pod uses the node's PID namespace.", data_key="hostPID")
    host_users = Bool(
        "Whether the pod uses the node's user namespace. If false, its root user is unprivileged on the node. "
        "Defaults to true."
    )
    hostname = Str("Host name of the pod. Defaults to the pod's name.")
    hostname_override = Str("Host name that the pod sees, without an effect on its DNS records.")
    image_pull_secrets = MergedList(
        "Secrets in the pod's namespace that contain registry credentials for pulling its images.",
        LocalObjectReference,
        "name",
    )
    init_containers = MergedList(
        "Containers that run in order before the application containers. "
        "Each must succeed first, unless it is a sidecar.",
        Container,
        "name",
    )
    node_name = Str("Node that the pod is bound to. The scheduler sets it; setting it yourself bypasses the scheduler.")
    node_selector = MapOf(
        "Labels that a node must have for the pod to be scheduled on it.", Str("Value of the key."), map_type="atomic"
    )
    os = Nested("Operating system that the pod requires.", PodOS)
    overhead = MapOf(
        "Resources that the pod's sandbox uses in addition to its containers. Set from the RuntimeClass.",
        Quantity("Value of the key."),
    )
    preemption_policy = Str(
        "Whether the pod can preempt lower-priority pods when no node has capacity for it.",
        enum=("Never", "PreemptLowerPriority"),
    )
    priority = Int("Numeric priority, set from the PriorityClass. Pods with higher values are scheduled first.")
    priority_class_name = Str("Name of the PriorityClass that sets the pod's priority.")
    readiness_gates = ListOf("Additional conditions that must be True before the pod is ready.", PodReadinessGate)
    resource_claims = ListOf(
        "ResourceClaims that the containers can use.",
        PodResourceClaim,
        list_type="map",
        list_map_keys=("name",),
        patch_strategy="merge,retainKeys",
        patch_merge_key="name",
    )
    resources = Nested("Resource requests and limits for the pod as a whole.", ResourceRequirements)
    restart_policy = Str(
        "When to restart a container that exits: Always, OnFailure or Never.",
        default="Always",
        enum=("Always", "Never", "OnFailure"),
    )
    runtime_class_name = Str("Name of the RuntimeClass that selects the container runtime configuration.")
    scheduler_name = Str(
        "Name of the scheduler, or scheduler profile, that schedules the pod.", default="default-scheduler"
    )
    scheduling_gates = MergedList(
        "Gates that prevent scheduling. The pod stays Pending until all are removed.", PodSchedulingGate, "name"
    )
    scheduling_group = Nested(f"Group with which the pod is scheduled. {GATED}", PodSchedulingGroup)
    security_context = Nested(
        "Security settings for all containers. A container's own `securityContext` takes precedence.",
        PodSecurityContext,
        default={},
    )
    service_account = Str("Deprecated; use `serviceAccountName`.")
    service_account_name = Str(
        "ServiceAccount that the pod uses to authenticate to the API server. Defaults to `default`."
    )
    set_hostname_as_fqdn = Bool(
        "Whether the pod's host name is its fully qualified domain name instead of the short name.",
        data_key="setHostnameAsFQDN",
    )
    share_process_namespace = Bool("Whether all containers share one PID namespace and can see each other's processes.")
    subdomain = Str("Name of a headless Service. The pod gets the DNS name `<hostname>.<subdomain>.<namespace>.svc`.")
    termination_grace_period_seconds = Int(
        "Seconds that containers have to shut down, including preStop hooks, before they are killed.",
        bits=64,
        default=30,
    )
    tolerations = ListOf("Node taints that the pod tolerates.", Toleration)
    topology_spread_constraints = ListOf(
        "Rules for spreading pods across topology domains, such as nodes or zones.",
        TopologySpreadConstraint,
        list_type="map",
        list_map_keys=("topologyKey", "whenUnsatisfiable"),
        patch_strategy="merge",
        patch_merge_key="topologyKey",
    )
    volumes = ListOf(
        "Volumes that the pod's containers can mount.",
        Volume,
        list_type="map",
        list_map_keys=("name",),
        patch_strategy="merge,retainKeys",
        patch_merge_key="name",
    )
