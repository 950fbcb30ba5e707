"""The sources of persistent volumes that differ from those of pods' volumes.

A persistent volume has no namespace, so it refers to a Secret by namespace and name.
"""

from windlass.apimachinery.schema import Bool, MapOf, Nested, ObjectSchema, Str
from windlass.apis.core.v1.references import ObjectReference
from windlass_kinds.core.v1.volumes import cloud, network


class SecretReference(ObjectSchema):
    """A reference to a Secret in any namespace."""

    openapi_map_type = "atomic"

    name = Str("Name of the Secret.")
    namespace = Str("Namespace of the Secret.")


class LocalVolumeSource(ObjectSchema):
    """A directory or block device on one specific node."""

    fs_type = Str("Filesystem type to use if the path is a block device.")
    path = Str("Path on the node.", required=True)


class CSIPersistentVolumeSource(ObjectSchema):
    """A volume that a CSI driver manages."""

    controller_expand_secret_ref = Nested("Secret that the driver needs to expand the volume.", SecretReference)
    controller_publish_secret_ref = Nested("Secret that the driver needs to attach the volume.", SecretReference)
    driver = Str("Name of the driver.", required=True)
    fs_type = Str("Filesystem type, such as `ext4`.")
    node_expand_secret_ref = Nested("Secret that the driver needs to expand the filesystem.", SecretReference)
    node_publish_secret_ref = Nested("Secret that the driver needs to mount the volume for a pod.", SecretReference)
    node_stage_secret_ref = Nested("Secret that the driver needs to stage the volume on a node.", SecretReference)
    read_only = Bool("Whether the volume is mounted read-only.")
    volume_attributes = MapOf("Driver-specific attributes of the volume.", Str("Value of the key."))
    volume_handle = Str("The driver's ID for the volume.", required=True)


class AzureFilePersistentVolumeSource(cloud.AzureFileVolumeSource):
    """An Azure Files share."""

    secret_namespace = Str("Namespace of the Secret. Defaults to the claim's namespace.")


class GlusterfsPersistentVolumeSource(network.GlusterfsVolumeSource):
    """A Gluster volume."""

    endpoints_namespace = Str("Namespace of the Endpoints object. Defaults to the claim's namespace.")


class CephFSPersistentVolumeSource(network.CephFSVolumeSource):
    """A CephFS directory."""

    secret_ref = Nested("Secret that contains the credentials.", SecretReference)


class CinderPersistentVolumeSource(cloud.CinderVolumeSource):
    """An OpenStack Cinder volume."""

    secret_ref = Nested("Secret that contains the credentials.", SecretReference)


class FlexPersistentVolumeSource(network.FlexVolumeSource):
    """A volume that an exec-based driver mounts."""

    secret_ref = Nested("Secret that contains the credentials.", SecretReference)


class ISCSIPersistentVolumeSource(network.ISCSIVolumeSource):
    """An iSCSI disk."""

    secret_ref = Nested("Secret that contains the credentials.", SecretReference)


class RBDPersistentVolumeSource(network.RBDVolumeSource):
    """A Ceph block device."""

    secret_ref = Nested("Secret that contains the credentials.", SecretReference)


class ScaleIOPersistentVolumeSource(cloud.ScaleIOVolumeSource):
    """A ScaleIO volume."""

    secret_ref = Nested("Secret that contains the credentials.", SecretReference)
    secret_ref.published_required = True


class StorageOSPersistentVolumeSource(cloud.StorageOSVolumeSource):
    """A StorageOS volume."""

    secret_ref = Nested("Secret that contains the credentials.", ObjectReference)
