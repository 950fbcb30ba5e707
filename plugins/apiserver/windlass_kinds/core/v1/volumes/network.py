"""Network volumes."""

from windlass.apimachinery.schema import Bool, Int, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apis.core.v1.references import LocalObjectReference


class NFSVolumeSource(ObjectSchema):
    """An NFS export."""

    path = Str("Path that the server exports.", required=True)
    read_only = Bool("Whether the volume is mounted read-only.")
    server = Str("Host name or address of the server.", required=True)


class CSIVolumeSource(ObjectSchema):
    """An inline ephemeral volume that a CSI driver provides."""

    driver = Str("Name of the driver.", required=True)
    fs_type = Str("Filesystem type, such as `ext4`.")
    node_publish_secret_ref = Nested("Secret that the driver needs to mount the volume.", LocalObjectReference)
    read_only = Bool("Whether the volume is mounted read-only.")
    volume_attributes = MapOf("Driver-specific parameters.", Str("Value of the key."))


class ISCSIVolumeSource(ObjectSchema):
    """An iSCSI disk."""

    chap_auth_discovery = Bool("Whether discovery uses CHAP.")
    chap_auth_session = Bool("Whether sessions use CHAP.")
    fs_type = Str("Filesystem type, such as `ext4`.")
    initiator_name = Str("iSCSI initiator name of the node.")
    iqn = Str("iSCSI Qualified Name (IQN) of the target.", required=True)
    iscsi_interface = Str("iSCSI interface to use.", default="default")
    lun = Int("Logical unit number (LUN) on the target.", required=True, default=0)
    portals = ListOf("Additional portals of the target.", Str("One entry."))
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", LocalObjectReference)
    target_portal = Str("Address of the target's portal.", required=True)


class CephFSVolumeSource(ObjectSchema):
    """A CephFS directory."""

    monitors = ListOf("Addresses of the Ceph monitors.", Str("One entry."), required=True)
    path = Str("Directory to mount. Defaults to the root.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_file = Str("File on the node with the user's key.")
    secret_ref = Nested("Secret that contains the credentials.", LocalObjectReference)
    user = Str("User name for authentication.")


class RBDVolumeSource(ObjectSchema):
    """A Ceph block device."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    image = Str("Name of the device's image.", required=True)
    keyring = Str("File on the node with the user's keys.", default="/etc/ceph/keyring")
    monitors = ListOf("Addresses of the Ceph monitors.", Str("One entry."), required=True)
    pool = Str("RADOS pool that contains the image.", default="rbd")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", LocalObjectReference)
    user = Str("User name for authentication.", default="admin")


class GlusterfsVolumeSource(ObjectSchema):
    """A Gluster volume."""

    endpoints = Str("Name of the Endpoints object that lists the servers.", required=True)
    path = Str("Name of the Gluster volume.", required=True)
    read_only = Bool("Whether the volume is mounted read-only.")


class FCVolumeSource(ObjectSchema):
    """A Fibre Channel disk."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    lun = Int("Logical unit number (LUN) on the target.")
    read_only = Bool("Whether the volume is mounted read-only.")
    target_ww_ns = ListOf("World Wide Names (WWNs) of the target.", Str("One entry."), data_key="targetWWNs")
    wwids = ListOf(
        "World Wide Identifiers of the disk. Use either these, or `lun` and `targetWWNs`.", Str("One entry.")
    )


class FlexVolumeSource(ObjectSchema):
    """A volume that an exec-based driver mounts."""

    driver = Str("Name of the driver.", required=True)
    fs_type = Str("Filesystem type, such as `ext4`.")
    options = MapOf("Driver-specific parameters.", Str("Value of the key."))
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", LocalObjectReference)


class FlockerVolumeSource(ObjectSchema):
    """A Flocker dataset."""

    dataset_name = Str("Name of the dataset.")
    dataset_uuid = Str("UID of the dataset.", data_key="datasetUUID")


class QuobyteVolumeSource(ObjectSchema):
    """A Quobyte volume."""

    group = Str("Group that the mount maps to.")
    read_only = Bool("Whether the volume is mounted read-only.")
    registry = Str("Addresses of the Quobyte registries.", required=True)
    tenant = Str("Tenant that owns the volume.")
    user = Str("User that the mount maps to.")
    volume = Str("Name of the volume.", required=True)
