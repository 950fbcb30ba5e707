"""References to other objects and to parts of them."""

from windlass.apimachinery.schema import Bool, ObjectSchema, Quantity, Str


class LocalObjectReference(ObjectSchema):
    """A reference to an object in the same namespace."""

    openapi_map_type = "atomic"

    name = Str("Name of the object.")


class ObjectReference(ObjectSchema):
    """A reference to any object, or to a part of it."""

    openapi_map_type = "atomic"

    api_version = Str("API group and version of the object.")
    field_path = Str("Path to a part of the object, such as `spec.containers{web}`.")
    kind = Str("Kind of the object.")
    name = Str("Name of the object.")
    namespace = Str("Namespace of the object.")
    resource_version = Str("Resource version of the object.")
    uid = Str("UID of the object.")


class TypedLocalObjectReference(ObjectSchema):
    """A reference to an object of any kind in the same namespace."""

    openapi_map_type = "atomic"

    api_group = Str("API group of the object. Empty for the core group.")
    kind = Str("Kind of the object.", required=True)
    name = Str("Name of the object.", required=True)


class TypedObjectReference(ObjectSchema):
    """A reference to an object of any kind, optionally in another namespace."""

    api_group = Str("API group of the object. Empty for the core group.")
    kind = Str("Kind of the object.", required=True)
    name = Str("Name of the object.", required=True)
    namespace = Str("Namespace of the object. Defaults to the namespace of the referring object.")


class ObjectFieldSelector(ObjectSchema):
    """Selects a field of the pod."""

    openapi_map_type = "atomic"

    api_version = Str("API version that the path refers to.", default="v1")
    field_path = Str("Path of the field, such as `metadata.name` or `status.podIP`.", required=True)


class ResourceFieldSelector(ObjectSchema):
    """Selects a resource limit or request of a container."""

    openapi_map_type = "atomic"

    container_name = Str("Name of the container. Required in volumes, optional in environment variables.")
    divisor = Quantity("Unit of the exposed value, such as `1Mi`. Defaults to 1.")
    resource = Str("Resource to expose, such as `limits.cpu`.", required=True)


class ConfigMapKeySelector(ObjectSchema):
    """Selects one key of a ConfigMap."""

    openapi_map_type = "atomic"

    key = Str("Key in the ConfigMap's data.", required=True)
    name = Str("Name of the ConfigMap.")
    optional = Bool("Whether the container can start if the ConfigMap or the key is missing.")


class SecretKeySelector(ObjectSchema):
    """Selects one key of a Secret."""

    openapi_map_type = "atomic"

    key = Str("Key in the Secret's data.", required=True)
    name = Str("Name of the Secret.")
    optional = Bool("Whether the container can start if the Secret or the key is missing.")
