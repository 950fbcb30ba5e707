"""Volumes whose content comes from API objects."""

from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apis.core.v1.references import ObjectFieldSelector, ResourceFieldSelector
from windlass.apis.meta.v1 import LabelSelector
from windlass_kinds.core.v1.gated_fields import GATED


class KeyToPath(ObjectSchema):
    """Maps a key to a file in the volume."""

    key = Str("Key whose value becomes the file's content.", required=True)
    mode = Int("Permission bits of the file.")
    path = Str("Path of the file, relative to the volume's root.", required=True)


class ConfigMapVolumeSource(ObjectSchema):
    """Mounts a ConfigMap, with one file for each key."""

    default_mode = Int(
        "Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON.", default=420
    )
    items = ListOf("Keys to include, and their paths. If unset, every key becomes a file of the same name.", KeyToPath)
    name = Str("Name of the ConfigMap.")
    optional = Bool("Whether the pod can start if the ConfigMap or a listed key is missing.")


class SecretVolumeSource(ObjectSchema):
    """Mounts a Secret, with one file for each key."""

    default_mode = Int(
        "Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON.", default=420
    )
    items = ListOf("Keys to include, and their paths. If unset, every key becomes a file of the same name.", KeyToPath)
    optional = Bool("Whether the pod can start if the Secret or a listed key is missing.")
    secret_name = Str("Name of the Secret.")


class DownwardAPIVolumeFile(ObjectSchema):
    """Maps a field of the pod to a file."""

    field_ref = Nested("Field of the pod to write to the file.", ObjectFieldSelector)
    mode = Int("Permission bits of the file.")
    path = Str("Path of the file, relative to the volume's root.", required=True)
    resource_field_ref = Nested("Resource limit or request to write to the file.", ResourceFieldSelector)


class DownwardAPIVolumeSource(ObjectSchema):
    """Exposes fields of the pod as files (the downward API)."""

    default_mode = Int(
        "Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON.", default=420
    )
    items = ListOf("Files to create, and the field for each.", DownwardAPIVolumeFile)


class ClusterTrustBundleProjection(ObjectSchema):
    """Projects trusted certificates into a file."""

    label_selector = Nested("Selects the bundles to combine by label. Requires `signerName`.", LabelSelector)
    name = Str("Name of a single ClusterTrustBundle.")
    optional = Bool("Whether the pod can start without the bundles.")
    path = Str("Path of the file, relative to the volume's root.", required=True)
    signer_name = Str("Signer whose bundles are combined.")


class ConfigMapProjection(ObjectSchema):
    """Projects the keys of a ConfigMap as files."""

    items = ListOf("Keys to include, and their paths. If unset, every key becomes a file of the same name.", KeyToPath)
    name = Str("Name of the ConfigMap.")
    optional = Bool("Whether the pod can start if the ConfigMap or a listed key is missing.")


class DownwardAPIProjection(ObjectSchema):
    """Projects fields of the pod as files."""

    items = ListOf("Files to create, and the field for each.", DownwardAPIVolumeFile)


class SecretProjection(ObjectSchema):
    """Projects the keys of a Secret as files."""

    items = ListOf("Keys to include, and their paths. If unset, every key becomes a file of the same name.", KeyToPath)
    name = Str("Name of the Secret.")
    optional = Bool("Whether the pod can start if the Secret or a listed key is missing.")


class ServiceAccountTokenProjection(ObjectSchema):
    """Projects a token for the pod's service account into a file."""

    audience = Str("Intended audience of the token. Defaults to the API server.")
    expiration_seconds = Int("Lifetime of the token, in seconds.", bits=64, default=3600)
    path = Str("Path of the file, relative to the volume's root.", required=True)


class PodCertificateProjection(ObjectSchema):
    """Projects a private key and a certificate for the pod into files."""

    certificate_chain_path = Str("Path of a file for the certificates alone.")
    credential_bundle_path = Str("Path of a file for the key and the certificates together.")
    key_path = Str("Path of a file for the key alone.")
    key_type = Str("Algorithm of the key, such as ED25519.", required=True)
    max_expiration_seconds = Int("Longest lifetime to request for the certificate, in seconds.")
    signer_name = Str("Signer that issues the certificate.", required=True)
    user_annotations = MapOf("Further data for the signer.", Str("Value of the key."))


class VolumeProjection(ObjectSchema):
    """One source of a projected volume. Set exactly one field."""

    cluster_trust_bundle = Nested(f"Trusted certificates to project. {GATED}", ClusterTrustBundleProjection)
    config_map = Nested("ConfigMap to project.", ConfigMapProjection)
    downward_api = Nested("Fields of the pod to project.", DownwardAPIProjection, data_key="downwardAPI")
    pod_certificate = Nested(f"Key and certificate to project. {GATED}", PodCertificateProjection)
    secret = Nested("Secret to project.", SecretProjection)
    service_account_token = Nested("Service account token to project.", ServiceAccountTokenProjection)


class ProjectedVolumeSource(ObjectSchema):
    """Combines several sources in one directory."""

    default_mode = Int(
        "Permission bits for files without their own `mode`, such as 0644 in YAML or 420 in JSON.", default=420
    )
    sources = ListOf("Sources to combine.", VolumeProjection)
