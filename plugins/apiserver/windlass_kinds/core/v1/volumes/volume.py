"""Volumes of a pod."""

from windlass.apimachinery.schema import Nested, ObjectSchema, Quantity, Str
from windlass_kinds.core.v1.volumes.claim import EphemeralVolumeSource, PersistentVolumeClaimVolumeSource
from windlass_kinds.core.v1.volumes.cloud import (
    AWSElasticBlockStoreVolumeSource,
    AzureDiskVolumeSource,
    AzureFileVolumeSource,
    CinderVolumeSource,
    GCEPersistentDiskVolumeSource,
    PhotonPersistentDiskVolumeSource,
    PortworxVolumeSource,
    ScaleIOVolumeSource,
    StorageOSVolumeSource,
    VsphereVirtualDiskVolumeSource,
)
from windlass_kinds.core.v1.volumes.config import (
    ConfigMapVolumeSource,
    DownwardAPIVolumeSource,
    ProjectedVolumeSource,
    SecretVolumeSource,
)
from windlass_kinds.core.v1.volumes.network import (
    CephFSVolumeSource,
    CSIVolumeSource,
    FCVolumeSource,
    FlexVolumeSource,
    FlockerVolumeSource,
    GlusterfsVolumeSource,
    ISCSIVolumeSource,
    NFSVolumeSource,
    QuobyteVolumeSource,
    RBDVolumeSource,
)


class EmptyDirVolumeSource(ObjectSchema):
    """A directory that starts empty and is deleted with the pod. It survives container restarts."""

    medium = Str("Storage medium: empty for the node's disk, or `Memory` for a tmpfs.")
    size_limit = Quantity("Maximum size of the volume's contents.")


class GitRepoVolumeSource(ObjectSchema):
    """Deprecated. A clone of a Git repository; accepted only for compatibility."""

    directory = Str("Directory to clone into.")
    repository = Str("URL of the repository.", required=True)
    revision = Str("Commit to check out.")


class HostPathVolumeSource(ObjectSchema):
    """Mounts a file or directory from the node's filesystem."""

    path = Str("Path on the node.", required=True)
    type = Str(
        "Expected type of the path, such as Directory, File or DirectoryOrCreate. If empty, nothing is checked.",
        default="",
        enum=("", "BlockDevice", "CharDevice", "Directory", "DirectoryOrCreate", "File", "FileOrCreate", "Socket"),
    )


class ImageVolumeSource(ObjectSchema):
    """Mounts the contents of a container image."""

    pull_policy = Str(
        "When to pull the image. Defaults to Always for the tag `latest` or no tag, and to IfNotPresent otherwise.",
        enum=("Always", "IfNotPresent", "Never"),
    )
    reference = Str("Image to mount.")


class Volume(ObjectSchema):
    """A named volume that a pod's containers can mount. Set exactly one source; the default is `emptyDir`."""

    aws_elastic_block_store = Nested("An AWS Elastic Block Store volume.", AWSElasticBlockStoreVolumeSource)
    azure_disk = Nested("An Azure data disk.", AzureDiskVolumeSource)
    azure_file = Nested("An Azure Files share.", AzureFileVolumeSource)
    cephfs = Nested("A CephFS directory.", CephFSVolumeSource)
    cinder = Nested("An OpenStack Cinder volume.", CinderVolumeSource)
    config_map = Nested("Files from a ConfigMap.", ConfigMapVolumeSource)
    csi = Nested("An inline ephemeral volume that a CSI driver provides.", CSIVolumeSource)
    downward_api = Nested(
        "Files that contain fields of the pod (the downward API).", DownwardAPIVolumeSource, data_key="downwardAPI"
    )
    empty_dir = Nested("A directory that starts empty and is deleted with the pod.", EmptyDirVolumeSource)
    ephemeral = Nested("A volume whose claim is created for the pod and deleted with it.", EphemeralVolumeSource)
    fc = Nested("A Fibre Channel disk.", FCVolumeSource)
    flex_volume = Nested("A volume that an exec-based driver mounts.", FlexVolumeSource)
    flocker = Nested("A Flocker dataset.", FlockerVolumeSource)
    gce_persistent_disk = Nested("A Google Compute Engine persistent disk.", GCEPersistentDiskVolumeSource)
    git_repo = Nested("Deprecated. A clone of a Git repository.", GitRepoVolumeSource)
    glusterfs = Nested("A Gluster volume.", GlusterfsVolumeSource)
    host_path = Nested("A file or directory from the node's filesystem.", HostPathVolumeSource)
    image = Nested("The contents of a container image.", ImageVolumeSource)
    iscsi = Nested("An iSCSI disk.", ISCSIVolumeSource)
    name = Str("Name of the volume, unique in the pod. `volumeMounts` refer to it.", required=True)
    nfs = Nested("An NFS export.", NFSVolumeSource)
    persistent_volume_claim = Nested(
        "The volume that is bound to a PersistentVolumeClaim.", PersistentVolumeClaimVolumeSource
    )
    photon_persistent_disk = Nested("A Photon Controller persistent disk.", PhotonPersistentDiskVolumeSource)
    portworx_volume = Nested("A Portworx volume.", PortworxVolumeSource)
    projected = Nested("Several ConfigMaps, Secrets, pod fields or tokens in one directory.", ProjectedVolumeSource)
    quobyte = Nested("A Quobyte volume.", QuobyteVolumeSource)
    rbd = Nested("A Ceph block device.", RBDVolumeSource)
    scale_io = Nested("A ScaleIO volume.", ScaleIOVolumeSource, data_key="scaleIO")
    secret = Nested("Files from a Secret.", SecretVolumeSource)
    storageos = Nested("A StorageOS volume.", StorageOSVolumeSource)
    vsphere_volume = Nested("A vSphere virtual disk.", VsphereVirtualDiskVolumeSource)
