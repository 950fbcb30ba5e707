"""The spec of a container."""

from windlass.apimachinery.schema import Bool, Int, ListOf, MergedList, Nested, ObjectSchema, Str
from windlass_kinds.core.v1.containers.env import EnvFromSource, EnvVar
from windlass_kinds.core.v1.containers.probe import Lifecycle, Probe
from windlass_kinds.core.v1.containers.resources import ContainerResizePolicy, ResourceRequirements
from windlass_kinds.core.v1.containers.security import SecurityContext


class ContainerPort(ObjectSchema):
    """A port that a container listens on."""

    container_port = Int("Port number on the pod's IP address.", required=True)
    host_ip = Str("Node IP address on which the host port listens.", data_key="hostIP")
    host_port = Int("Port on the node that forwards to the container port. If unset, no host port is opened.")
    name = Str("Name by which Services and probes can refer to the port.")
    protocol = Str("Transport protocol: TCP, UDP or SCTP.", default="TCP", enum=("SCTP", "TCP", "UDP"))


class VolumeDevice(ObjectSchema):
    """Maps a raw block volume into a container."""

    device_path = Str("Path of the device file in the container.", required=True)
    name = Str("Name of an entry in the pod's `volumes`.", required=True)


class VolumeMount(ObjectSchema):
    """Mounts a volume in a container."""

    mount_path = Str("Path in the container at which the volume is mounted.", required=True)
    mount_propagation = Str(
        "Whether mounts created later below this path propagate between the node and the container.",
        enum=("Bidirectional", "HostToContainer", "None"),
    )
    name = Str("Name of an entry in the pod's `volumes`.", required=True)
    read_only = Bool("Whether the mount is read-only.")
    recursive_read_only = Str(
        "Whether `readOnly` also applies to submounts.", enum=("Disabled", "Enabled", "IfPossible")
    )
    sub_path = Str("File or subdirectory of the volume to mount instead of its root.")
    sub_path_expr = Str("Like `subPath`, but `$(NAME)` is expanded from the container's environment variables.")


class ContainerRestartRuleOnExitCodes(ObjectSchema):
    """A condition on a container's exit code."""

    operator = Str("In or NotIn.", required=True)
    values = ListOf("Exit codes to compare with.", Int("One entry."), list_type="set")


class ContainerRestartRule(ObjectSchema):
    """An exception to a container's restart policy."""

    action = Str("What to do if the rule matches: Restart, or RestartAllContainers.", required=True)
    exit_codes = Nested("Exit codes for which the rule matches.", ContainerRestartRuleOnExitCodes)


class Container(ObjectSchema):
    """A container in a pod."""

    args = ListOf(
        "Arguments for the entrypoint. They replace the image's CMD. `$(NAME)` expands environment variables.",
        Str("One entry."),
    )
    command = ListOf(
        "Command that replaces the image's ENTRYPOINT. It is not run in a shell. "
        "`$(NAME)` expands environment variables.",
        Str("One entry."),
    )
    env = MergedList("Environment variables to set. They override variables from `envFrom`.", EnvVar, "name")
    env_from = ListOf("ConfigMaps and Secrets whose keys are imported as environment variables.", EnvFromSource)
    image = Str("Container image to run, such as `nginx:1.27`.")
    image_pull_policy = Str(
        "When to pull the image. Defaults to Always for the tag `latest` or no tag, and to IfNotPresent otherwise.",
        enum=("Always", "IfNotPresent", "Never"),
    )
    lifecycle = Nested("Hooks that run after the container starts and before it is stopped.", Lifecycle)
    liveness_probe = Nested("Probe that restarts the container if it fails.", Probe)
    name = Str("Name of the container. It must be a DNS label that is unique in the pod.", required=True)
    ports = ListOf(
        "Ports that the container listens on. Unlisted ports are still reachable; "
        "list a port to name it or set a host port.",
        ContainerPort,
        list_type="map",
        list_map_keys=("containerPort", "protocol"),
        patch_strategy="merge",
        patch_merge_key="containerPort",
    )
    readiness_probe = Nested(
        "Probe that controls readiness. While it fails, Services send no traffic to the pod.", Probe
    )
    resize_policy = ListOf("Whether resizing each resource in place restarts the container.", ContainerResizePolicy)
    resources = Nested("Resource requests and limits, such as CPU and memory.", ResourceRequirements, default={})
    restart_policy = Str(
        "Overrides the pod's policy: Always, OnFailure or Never. Always turns an init container into a sidecar."
    )
    restart_policy_rules = ListOf(
        "Exceptions to the restart policy, by exit code. The first match applies.", ContainerRestartRule
    )
    security_context = Nested(
        "Security settings of the container. They override the pod's `securityContext`.", SecurityContext
    )
    startup_probe = Nested(
        "Probe for slow starts. Liveness and readiness probes wait until it succeeds; "
        "if it fails, the container is restarted.",
        Probe,
    )
    stdin = Bool("Whether to keep standard input open, for example for `kubectl attach`.")
    stdin_once = Bool("Whether to close standard input when the first attached client disconnects.")
    termination_message_path = Str(
        "File in which the container can write a termination message, which then appears in its status.",
        default="/dev/termination-log",
    )
    termination_message_policy = Str(
        "Source of the termination message. "
        "FallbackToLogsOnError uses the end of the log if a failed container wrote none.",
        default="File",
        enum=("FallbackToLogsOnError", "File"),
    )
    tty = Bool("Whether to allocate a terminal (TTY) for the container.")
    volume_devices = MergedList("Raw block volumes to map into the container.", VolumeDevice, "devicePath")
    volume_mounts = MergedList("Volumes to mount in the container.", VolumeMount, "mountPath")
    working_dir = Str("Working directory of the container. Defaults to the image's WORKDIR.")


class EphemeralContainer(Container):
    """A temporary container that is added to a running pod for debugging."""

    target_container_name = Str("Name of the container whose process namespace this container joins.")
