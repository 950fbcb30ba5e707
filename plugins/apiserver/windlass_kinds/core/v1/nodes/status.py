"""The status of a node."""

from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, MergedList, Nested, ObjectSchema, Quantity, Str, Time
from windlass.apis.meta.v1 import StatusCondition


class AttachedVolume(ObjectSchema):
    """A volume attached to a node."""

    device_path = Str("Path of the device on the node.", required=True, default="")
    name = Str("Name of the volume.", required=True, default="")


class ContainerImage(ObjectSchema):
    """A container image that is present on a node."""

    names = ListOf("Tags and digests of the image.", Str("One entry."))
    size_bytes = Int("Size of the image in bytes.", bits=64)


class ConfigMapNodeConfigSource(ObjectSchema):
    """Deprecated. A ConfigMap with the host agent's configuration."""

    kubelet_config_key = Str("Key that contains the configuration.", required=True)
    name = Str("Name of the ConfigMap.", required=True)
    namespace = Str("Namespace of the ConfigMap.", required=True)
    resource_version = Str("Resource version of the ConfigMap.")
    uid = Str("UID of the ConfigMap.")


class NodeConfigSource(ObjectSchema):
    """Deprecated. The source of the host agent's configuration."""

    config_map = Nested("ConfigMap that contains the configuration.", ConfigMapNodeConfigSource)


class NodeConfigStatus(ObjectSchema):
    """Deprecated. The status of the host agent's configuration."""

    active = Nested("Configuration in use.", NodeConfigSource)
    assigned = Nested("Configuration that the agent should switch to.", NodeConfigSource)
    error = Str("Error from applying the configuration.")
    last_known_good = Nested("Fallback configuration.", NodeConfigSource)


class DaemonEndpoint(ObjectSchema):
    """A port that a daemon listens on."""

    port = Int("Number of the port.", data_key="Port", required=True, default=0)


class NodeDaemonEndpoints(ObjectSchema):
    """Ports of the node's daemons."""

    kubelet_endpoint = Nested("Port of the host agent's HTTPS server.", DaemonEndpoint, default={"Port": 0})


class NodeFeatures(ObjectSchema):
    """Features that the node's container runtime supports."""

    supplemental_groups_policy = Bool("Whether the runtime supports `supplementalGroupsPolicy`.")


class NodeRuntimeHandlerFeatures(ObjectSchema):
    """Features that a runtime handler supports."""

    recursive_read_only_mounts = Bool("Whether the handler supports recursive read-only mounts.")
    user_namespaces = Bool("Whether the handler supports user namespaces.")


class NodeRuntimeHandler(ObjectSchema):
    """A runtime handler of the node."""

    features = Nested("Features that the handler supports.", NodeRuntimeHandlerFeatures)
    name = Str("Name of the handler; empty for the default one.")


class NodeSwapStatus(ObjectSchema):
    """The swap space of a node."""

    capacity = Int("Size in bytes.", bits=64)


class NodeSystemInfo(ObjectSchema):
    """Identifiers and software versions of a node."""

    architecture = Str("CPU architecture, such as `amd64`.", required=True, default="")
    boot_id = Str("ID that changes at every boot.", data_key="bootID", required=True, default="")
    container_runtime_version = Str("Runtime and version, such as `docker://28.1`.", required=True, default="")
    kernel_version = Str("Version of the kernel.", required=True, default="")
    kube_proxy_version = Str("Version of the service proxy.", required=True, default="")
    kubelet_version = Str("Version of the host agent.", required=True, default="")
    machine_id = Str("ID of the machine.", data_key="machineID", required=True, default="")
    operating_system = Str("Operating system.", required=True, default="")
    os_image = Str("Name of the distribution and its release.", required=True, default="")
    swap = Nested("Swap space of the machine.", NodeSwapStatus)
    system_uuid = Str("UUID that the machine's firmware reports.", data_key="systemUUID", required=True, default="")


class NodeAddress(ObjectSchema):
    """An address of a node."""

    address = Str("IP address or host name.", required=True, default="")
    type = Str("Address type: Hostname, InternalIP, ExternalIP, InternalDNS or ExternalDNS.", required=True, default="")


class NodeCondition(StatusCondition):
    """A status condition of a node."""

    last_heartbeat_time = Time("Time when the host agent last reported this condition.")
    type = Str("Condition type, such as Ready, MemoryPressure or DiskPressure.", required=True, allow_empty=True)


class NodeStatus(ObjectSchema):
    """Observed state of a node."""

    addresses = MergedList("IP addresses and host names of the node.", NodeAddress, "type")
    allocatable = MapOf(
        "Resources that are available for scheduling pods. Defaults to `capacity`.", Quantity("Value of the key.")
    )
    capacity = MapOf("Total resources of the node.", Quantity("Value of the key."))
    conditions = MergedList("Status conditions, such as Ready and MemoryPressure.", NodeCondition, "type")
    config = Nested("Deprecated. Status of the host agent's configuration.", NodeConfigStatus)
    daemon_endpoints = Nested(
        "Ports of the node's daemons.", NodeDaemonEndpoints, default={"kubeletEndpoint": {"Port": 0}}
    )
    declared_features = ListOf("Sorted names of the optional features that the host agent has.", Str("One entry."))
    features = Nested("Features that the node's container runtime supports.", NodeFeatures)
    images = ListOf("Container images that are present on the node.", ContainerImage)
    node_info = Nested("Identifiers and software versions of the node.", NodeSystemInfo, default={})
    phase = Str("Deprecated and unused.")
    runtime_handlers = ListOf("Runtime handlers of the node.", NodeRuntimeHandler)
    volumes_attached = ListOf("Volumes attached to the node.", AttachedVolume)
    volumes_in_use = ListOf("Attachable volumes that are in use and must not be detached.", Str("One entry."))
