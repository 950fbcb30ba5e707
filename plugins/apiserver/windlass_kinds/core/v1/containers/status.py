"""The status of a container."""

from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, MergedList, Nested, ObjectSchema, Quantity, Str, Time
from windlass_kinds.core.v1.containers.resources import ResourceRequirements
from windlass_kinds.core.v1.gated_fields import GATED


class ContainerStateRunning(ObjectSchema):
    """State of a running container."""

    started_at = Time("When the container was last started.")


class ContainerStateTerminated(ObjectSchema):
    """State of a terminated container."""

    container_id = Str("ID of the terminated container, as `<runtime>://<id>`.", data_key="containerID")
    exit_code = Int("Exit code of the container's main process.", required=True, default=0)
    finished_at = Time("Time when the container terminated.")
    message = Str("Termination message of the container.")
    reason = Str("Machine-readable cause, such as `Completed`, `Error` or `OOMKilled`.")
    signal = Int("Number of the signal that terminated the container, if any.")
    started_at = Time("Time when the container started.")


class ContainerStateWaiting(ObjectSchema):
    """State of a container that is not running yet."""

    message = Str("Human-readable explanation of why the container is waiting.")
    reason = Str("Machine-readable cause, such as `ContainerCreating` or `CrashLoopBackOff`.")


class ContainerState(ObjectSchema):
    """The state of a container. Only one field is set."""

    running = Nested("Set while the container is running.", ContainerStateRunning)
    terminated = Nested("Set after the container has terminated.", ContainerStateTerminated)
    waiting = Nested("Set while the container is waiting to start.", ContainerStateWaiting)


class LinuxContainerUser(ObjectSchema):
    """User and groups of a container's first process on Linux."""

    gid = Int("Primary GID.", required=True, bits=64, default=0)
    supplemental_groups = ListOf("Supplemental GIDs.", Int("One entry.", bits=64))
    uid = Int("UID of the process.", required=True, bits=64, default=0)


class ContainerUser(ObjectSchema):
    """User that a container's first process runs as."""

    linux = Nested("The user on a Linux node.", LinuxContainerUser)


class ResourceHealth(ObjectSchema):
    """Health of one device."""

    health = Str("Healthy, Unhealthy or Unknown.")
    message = Str("The driver's explanation of the health.")
    resource_id = Str("ID of the device.", data_key="resourceID", required=True, default="")


class ResourceStatus(ObjectSchema):
    """Health of the devices of one resource."""

    name = Str("Name of the resource.", required=True, default="")
    resources = ListOf("Health of each device.", ResourceHealth, list_type="map", list_map_keys=("resourceID",))


class ImageVolumeStatus(ObjectSchema):
    """Status of an image volume."""

    image_ref = Str("Digest of the mounted image.", required=True, allow_empty=True)


class VolumeStatus(ObjectSchema):
    """The part of a mount's status that depends on the type of the volume."""

    image = Nested("Set for an image volume.", ImageVolumeStatus)


class VolumeMountStatus(ObjectSchema):
    """Status of a volume mount."""

    mount_path = Str("Path in the container.", required=True, default="")
    name = Str("Name of the pod's volume.", required=True, default="")
    read_only = Bool("Whether the mount is read-only.")
    recursive_read_only = Str("Whether `readOnly` also applies to submounts.")
    volume_status = Nested(f"Details of the mounted volume. {GATED}", VolumeStatus)


class ContainerStatus(ObjectSchema):
    """Observed state of one container."""

    allocated_resources = MapOf(
        "Resources that the node has allocated to the container.", Quantity("Value of the key.")
    )
    allocated_resources_status = MergedList(
        "Health of the devices that are allocated to the container.", ResourceStatus, "name"
    )
    container_id = Str("ID of the container, as `<runtime>://<id>`.", data_key="containerID")
    image = Str("Image that the container is running.", required=True, default="")
    image_id = Str("ID or digest of that image.", data_key="imageID", required=True, default="")
    last_state = Nested(
        "State of the previous instance of the container. It shows why the container was restarted.",
        ContainerState,
        default={},
    )
    name = Str("Name of the container.", required=True, default="")
    ready = Bool("Whether the container passes its readiness probe.", required=True, default=False)
    resources = Nested("Requests and limits that currently apply to the container.", ResourceRequirements)
    restart_count = Int("Number of times that the container has been restarted.", required=True, default=0)
    started = Bool("Whether the container has started and passed its startup probe.")
    state = Nested("Current state of the container.", ContainerState, default={})
    stop_signal = Str("Signal that stops the container.")
    user = Nested("User and groups of the container's first process.", ContainerUser)
    volume_mounts = MergedList("Status of the container's volume mounts.", VolumeMountStatus, "mountPath")
