"""Resource requests and limits."""

from windlass.apimachinery.schema import ListOf, MapOf, ObjectSchema, Quantity, Str


class ResourceClaim(ObjectSchema):
    """Refers to one of the pod's resource claims."""

    name = Str("Name of an entry in the pod's resourceClaims.", required=True)
    request = Str("Name of one request in the claim. If empty, the container gets the whole claim.")


class ResourceRequirements(ObjectSchema):
    """Resource requests and limits."""

    claims = ListOf(
        "Entries of the pod's `resourceClaims` that the container uses.",
        ResourceClaim,
        list_type="map",
        list_map_keys=("name",),
    )
    limits = MapOf(
        "Maximum usage of each resource. CPU is throttled at its limit; exceeding the memory limit causes an OOM kill.",
        Quantity("Value of the key."),
    )
    requests = MapOf(
        "Amount of each resource that the scheduler reserves on the node. A missing request defaults to the limit.",
        Quantity("Value of the key."),
    )


class VolumeResourceRequirements(ObjectSchema):
    """Storage requests and limits of a claim."""

    limits = MapOf("Maximum size of the volume.", Quantity("Value of the key."))
    requests = MapOf("Minimum size of the volume, such as `storage: 10Gi`.", Quantity("Value of the key."))


class ContainerResizePolicy(ObjectSchema):
    """Whether resizing a resource in place restarts the container."""

    resource_name = Str(
        "Resource that the policy applies to: `cpu` or `memory`.", required=True, enum=("cpu", "memory")
    )
    restart_policy = Str(
        "Whether a resize restarts the container: NotRequired or RestartContainer.",
        required=True,
        enum=("NotRequired", "RestartContainer"),
    )
