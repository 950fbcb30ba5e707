"""Where a persistent volume's data is, as far as that differs from what pods write.

A persistent volume belongs to no namespace, so its secrets are named with theirs.
"""

from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apis.core.v1.references import ObjectReference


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


class AzureFilePersistentVolumeSource(ObjectSchema):
    """An Azure Files share."""

    read_only = Bool("Whether the volume is mounted read-only.")
    secret_name = Str("Secret that contains the storage account's name and key.", required=True)
    secret_namespace = Str("Namespace of the Secret. Defaults to the claim's namespace.")
    share_name = Str("Name of the share.", required=True)


class CephFSPersistentVolumeSource(ObjectSchema):
    """A CephFS directory."""

    monitors = ListOf("Addresses of the Ceph monitors.", Str("One entry."), required=True)
    path = Str("Directory to mount. Defaults to the root.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_file = Str("File on the node with the user's key.")
    secret_ref = Nested("Secret that contains the credentials.", SecretReference)
    user = Str("User name for authentication.")


class CinderPersistentVolumeSource(ObjectSchema):
    """An OpenStack Cinder volume."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", SecretReference)
    volume_id = Str("ID of the disk.", data_key="volumeID", required=True)


class FlexPersistentVolumeSource(ObjectSchema):
    """A volume that an exec-based driver mounts."""

    driver = Str("Name of the driver.", required=True)
    fs_type = Str("Filesystem type, such as `ext4`.")
    options = MapOf("Driver-specific parameters.", Str("Value of the key."))
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", SecretReference)


class GlusterfsPersistentVolumeSource(ObjectSchema):
    """A Gluster volume."""

    endpoints = Str("Name of the Endpoints object that lists the servers.", required=True)
    endpoints_namespace = Str("Namespace of the Endpoints object. Defaults to the claim's namespace.")
    path = Str("Name of the Gluster volume.", required=True)
    read_only = Bool("Whether the volume is mounted read-only.")


class ISCSIPersistentVolumeSource(ObjectSchema):
    """An iSCSI disk."""

    chap_auth_discovery = Bool("Whether discovery uses CHAP.")
    chap_auth_session = Bool("Whether sessions use CHAP.")
    fs_type = Str("Filesystem type, such as `ext4`.")
    initiator_name = Str("iSCSI initiator name of the node.")
    iqn = Str("Name of the target.", required=True)
    iscsi_interface = Str("Transport to use.", default="default")
    lun = Int("Logical unit number (LUN) on the target.", required=True, default=0)
    portals = ListOf("Additional portals of the target.", Str("One entry."))
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", SecretReference)
    target_portal = Str("Address of the target's portal.", required=True)


class RBDPersistentVolumeSource(ObjectSchema):
    """A Ceph block device."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    image = Str("Name of the device's image.", required=True)
    keyring = Str("File on the node with the user's keys.", default="/etc/ceph/keyring")
    monitors = ListOf("Addresses of the Ceph monitors.", Str("One entry."), required=True)
    pool = Str("Pool that the image lives in.", default="rbd")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", SecretReference)
    user = Str("User name for authentication.", default="admin")


class ScaleIOPersistentVolumeSource(ObjectSchema):
    """A ScaleIO volume."""

    fs_type = Str("Filesystem type, such as `ext4`.", default="xfs")
    gateway = Str("Address of the ScaleIO gateway.", required=True)
    protection_domain = Str("Protection domain of the storage.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", SecretReference)
    secret_ref.published_required = True
    ssl_enabled = Bool("Whether to use TLS for the gateway.")
    storage_mode = Str("Provisioning mode: thick or thin.", default="ThinProvisioned")
    storage_pool = Str("Pool in the protection domain.")
    system = Str("Name of the storage system.", required=True)
    volume_name = Str("Name of the volume.")


class StorageOSPersistentVolumeSource(ObjectSchema):
    """A StorageOS volume."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", ObjectReference)
    volume_name = Str("Name of the volume.")
    volume_namespace = Str("StorageOS namespace of the volume.")
