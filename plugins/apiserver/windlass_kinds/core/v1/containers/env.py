"""Environment variables of a container and where their values come from."""

from windlass.apimachinery.schema import Bool, Nested, ObjectSchema, Str
from windlass.apis.core.v1.references import (
    ConfigMapKeySelector,
    ObjectFieldSelector,
    ResourceFieldSelector,
    SecretKeySelector,
)


class FileKeySelector(ObjectSchema):
    """Selects a variable in a file of `NAME=VALUE` lines."""

    openapi_map_type = "atomic"

    key = Str("Name of the variable in the file.", required=True)
    optional = Bool("Whether the container can start without the file or the key.", default=False)
    path = Str("Path of the file, relative to the volume's root.", required=True)
    volume_name = Str("Volume that has the file.", required=True)


class EnvVarSource(ObjectSchema):
    """The source of an environment variable's value. Set exactly one field."""

    config_map_key_ref = Nested("Key of a ConfigMap in the pod's namespace.", ConfigMapKeySelector)
    field_ref = Nested("Field of the pod, such as `metadata.name` or `status.podIP`.", ObjectFieldSelector)
    file_key_ref = Nested("Variable in a file of one of the pod's emptyDir volumes.", FileKeySelector)
    resource_field_ref = Nested("Resource limit or request of a container.", ResourceFieldSelector)
    secret_key_ref = Nested("Key of a Secret in the pod's namespace.", SecretKeySelector)


class EnvVar(ObjectSchema):
    """An environment variable of a container."""

    name = Str("Name of the variable.", required=True)
    value = Str("Literal value. `$(NAME)` expands a variable defined earlier; write `$$(NAME)` to prevent that.")
    value_from = Nested("Source of the value. Cannot be combined with `value`.", EnvVarSource)


class ConfigMapEnvSource(ObjectSchema):
    """Imports every key of a ConfigMap as an environment variable."""

    name = Str("Name of the ConfigMap.")
    optional = Bool("Whether the container can start without the ConfigMap.")


class SecretEnvSource(ObjectSchema):
    """Imports every key of a Secret as an environment variable."""

    name = Str("Name of the Secret.")
    optional = Bool("Whether the container can start without the Secret.")


class EnvFromSource(ObjectSchema):
    """A ConfigMap or Secret to import as environment variables."""

    config_map_ref = Nested("ConfigMap to import.", ConfigMapEnvSource)
    prefix = Str("Prefix to add to each variable name.")
    secret_ref = Nested("Secret to import.", SecretEnvSource)
