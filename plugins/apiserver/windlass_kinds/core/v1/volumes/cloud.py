"""Volumes that a cloud or a storage product provides; kept so that manifests can be read."""

from windlass.apimachinery.schema import Bool, Int, Nested, ObjectSchema, Str
from windlass.apis.core.v1.references import LocalObjectReference


class AWSElasticBlockStoreVolumeSource(ObjectSchema):
    """An AWS Elastic Block Store volume."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    partition = Int("Number of the partition to mount.")
    read_only = Bool("Whether the volume is mounted read-only.")
    volume_id = Str("ID of the disk.", data_key="volumeID", required=True)


class AzureDiskVolumeSource(ObjectSchema):
    """An Azure data disk."""

    caching_mode = Str("Host caching mode of the disk.", default="ReadWrite", enum=("None", "ReadOnly", "ReadWrite"))
    disk_name = Str("Name of the disk.", required=True)
    disk_uri = Str("URI of the disk.", data_key="diskURI", required=True)
    fs_type = Str("Filesystem type, such as `ext4`.", default="ext4")
    kind = Str("Disk type: Shared, Dedicated or Managed.", default="Shared", enum=("Dedicated", "Managed", "Shared"))
    read_only = Bool("Whether the volume is mounted read-only.", default=False)


class AzureFileVolumeSource(ObjectSchema):
    """An Azure Files share."""

    read_only = Bool("Whether the volume is mounted read-only.")
    secret_name = Str("Secret that contains the storage account's name and key.", required=True)
    share_name = Str("Name of the share.", required=True)


class CinderVolumeSource(ObjectSchema):
    """An OpenStack Cinder volume."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", LocalObjectReference)
    volume_id = Str("ID of the disk.", data_key="volumeID", required=True)


class GCEPersistentDiskVolumeSource(ObjectSchema):
    """A Google Compute Engine persistent disk."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    partition = Int("Number of the partition to mount.")
    pd_name = Str("Name of the disk.", required=True)
    read_only = Bool("Whether the volume is mounted read-only.")


class PhotonPersistentDiskVolumeSource(ObjectSchema):
    """A Photon Controller persistent disk."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    pd_id = Str("ID of the disk.", data_key="pdID", required=True)


class PortworxVolumeSource(ObjectSchema):
    """A Portworx volume."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    read_only = Bool("Whether the volume is mounted read-only.")
    volume_id = Str("ID of the volume.", data_key="volumeID", required=True)


class ScaleIOVolumeSource(ObjectSchema):
    """A ScaleIO volume."""

    fs_type = Str("Filesystem type, such as `ext4`.", default="xfs")
    gateway = Str("Address of the ScaleIO gateway.", required=True)
    protection_domain = Str("Protection domain of the storage.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", LocalObjectReference)
    secret_ref.published_required = True
    ssl_enabled = Bool("Whether to use TLS for the gateway.")
    storage_mode = Str("Provisioning mode: thick or thin.", default="ThinProvisioned")
    storage_pool = Str("Pool in the protection domain.")
    system = Str("Name of the storage system.", required=True)
    volume_name = Str("Name of the volume.")


class StorageOSVolumeSource(ObjectSchema):
    """A StorageOS volume."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    read_only = Bool("Whether the volume is mounted read-only.")
    secret_ref = Nested("Secret that contains the credentials.", LocalObjectReference)
    volume_name = Str("Name of the volume.")
    volume_namespace = Str("StorageOS namespace of the volume.")


class VsphereVirtualDiskVolumeSource(ObjectSchema):
    """A vSphere virtual disk."""

    fs_type = Str("Filesystem type, such as `ext4`.")
    storage_policy_id = Str("ID of the storage policy.", data_key="storagePolicyID")
    storage_policy_name = Str("Name of the storage policy.")
    volume_path = Str("Path of the disk.", required=True)
