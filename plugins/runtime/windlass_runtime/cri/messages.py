"""The messages of CRI's `runtime.v1`, with only the fields that are used. Names and numbers are those of `api.proto`.

Enums are declared as the integers that they are on the wire.
"""

# ruff: noqa: D101 - api.proto documents them
# mypy: disable-error-code="misc"

from proto import BOOL, BYTES, INT32, INT64, STRING, UINT32, UINT64, Field, MapField, Message, RepeatedField

SANDBOX_READY = 0
CONTAINER_CREATED, CONTAINER_RUNNING, CONTAINER_EXITED = range(3)
NAMESPACE_POD, NAMESPACE_CONTAINER, NAMESPACE_NODE, NAMESPACE_TARGET = range(4)
PROFILE_RUNTIME_DEFAULT, PROFILE_UNCONFINED, PROFILE_LOCALHOST = range(3)
PROPAGATION_PRIVATE, PROPAGATION_HOST_TO_CONTAINER, PROPAGATION_BIDIRECTIONAL = range(3)
GROUPS_MERGE, GROUPS_STRICT = range(2)
CGROUP_DRIVER_SYSTEMD = 0


class Empty(Message):
    """A request or response without a field that is used."""


class Integer(Message):
    """`Int64Value` and `UInt64Value`, which distinguish 0 from unset."""

    value = Field(INT64, number=1)


class VersionResponse(Message):
    runtime_name = Field(STRING, number=2)
    runtime_version = Field(STRING, number=3)


class RuntimeCondition(Message):
    type = Field(STRING, number=1)
    status = Field(BOOL, number=2)
    message = Field(STRING, number=4)


class RuntimeStatus(Message):
    conditions = RepeatedField(RuntimeCondition, number=1)


class RuntimeHandlerFeatures(Message):
    recursive_read_only_mounts = Field(BOOL, number=1)
    user_namespaces = Field(BOOL, number=2)


class RuntimeHandler(Message):
    name = Field(STRING, number=1)
    features = Field(RuntimeHandlerFeatures, number=2)


class RuntimeFeatures(Message):
    supplemental_groups_policy = Field(BOOL, number=1)


class StatusRequest(Message):
    verbose = Field(BOOL, number=1)


class StatusResponse(Message):
    status = Field(RuntimeStatus, number=1)
    info = MapField(STRING, STRING, number=2)
    runtime_handlers = RepeatedField(RuntimeHandler, number=3)
    features = Field(RuntimeFeatures, number=4)


class LinuxRuntimeConfiguration(Message):
    cgroup_driver = Field(INT32, number=1)


class RuntimeConfigResponse(Message):
    linux = Field(LinuxRuntimeConfiguration, number=1)


class Id(Message):
    """A request or response that names one sandbox or container. Only the status requests have `verbose`."""

    id = Field(STRING, number=1)
    verbose = Field(BOOL, number=2)


class IDMapping(Message):
    host_id = Field(UINT32, number=1)
    container_id = Field(UINT32, number=2)
    length = Field(UINT32, number=3)


class UserNamespace(Message):
    mode = Field(INT32, number=1)
    uids = RepeatedField(IDMapping, number=2)
    gids = RepeatedField(IDMapping, number=3)


class NamespaceOption(Message):
    network = Field(INT32, number=1)
    pid = Field(INT32, number=2)
    ipc = Field(INT32, number=3)
    target_id = Field(STRING, number=4)
    userns_options = Field(UserNamespace, number=5)


class SecurityProfile(Message):
    profile_type = Field(INT32, number=1)
    localhost_ref = Field(STRING, number=2)


class SELinuxOption(Message):
    user = Field(STRING, number=1)
    role = Field(STRING, number=2)
    type = Field(STRING, number=3)
    level = Field(STRING, number=4)


class LinuxContainerResources(Message):
    cpu_period = Field(INT64, number=1)
    cpu_quota = Field(INT64, number=2)
    cpu_shares = Field(INT64, number=3)
    memory_limit_in_bytes = Field(INT64, number=4)
    oom_score_adj = Field(INT64, number=5)
    unified = MapField(STRING, STRING, number=9)
    memory_swap_limit_in_bytes = Field(INT64, number=10)


class LinuxSandboxSecurityContext(Message):
    namespace_options = Field(NamespaceOption, number=1)
    selinux_options = Field(SELinuxOption, number=2)
    privileged = Field(BOOL, number=6)
    seccomp = Field(SecurityProfile, number=9)


class LinuxPodSandboxConfig(Message):
    cgroup_parent = Field(STRING, number=1)
    security_context = Field(LinuxSandboxSecurityContext, number=2)
    sysctls = MapField(STRING, STRING, number=3)
    resources = Field(LinuxContainerResources, number=5)


class PodSandboxMetadata(Message):
    name = Field(STRING, number=1)
    uid = Field(STRING, number=2)
    namespace = Field(STRING, number=3)
    attempt = Field(UINT32, number=4)


class PodSandboxConfig(Message):
    metadata = Field(PodSandboxMetadata, number=1)
    hostname = Field(STRING, number=2)
    log_directory = Field(STRING, number=3)
    labels = MapField(STRING, STRING, number=6)
    annotations = MapField(STRING, STRING, number=7)
    linux = Field(LinuxPodSandboxConfig, number=8)


class RunPodSandboxRequest(Message):
    config = Field(PodSandboxConfig, number=1)
    runtime_handler = Field(STRING, number=2)


class PodIP(Message):
    ip = Field(STRING, number=1)


class PodSandboxNetworkStatus(Message):
    ip = Field(STRING, number=1)
    additional_ips = RepeatedField(PodIP, number=2)


class PodSandboxStatus(Message):
    state = Field(INT32, number=3)
    network = Field(PodSandboxNetworkStatus, number=5)


class PodSandboxStatusResponse(Message):
    status = Field(PodSandboxStatus, number=1)
    info = MapField(STRING, STRING, number=2)


class PodSandboxFilter(Message):
    id = Field(STRING, number=1)
    label_selector = MapField(STRING, STRING, number=3)


class ListPodSandboxRequest(Message):
    filter = Field(PodSandboxFilter, number=1)


class PodSandbox(Message):
    id = Field(STRING, number=1)
    metadata = Field(PodSandboxMetadata, number=2)
    state = Field(INT32, number=3)
    created_at = Field(INT64, number=4)
    labels = MapField(STRING, STRING, number=5)
    annotations = MapField(STRING, STRING, number=6)
    runtime_handler = Field(STRING, number=7)


class ListPodSandboxResponse(Message):
    items = RepeatedField(PodSandbox, number=1)


class ImageSpec(Message):
    image = Field(STRING, number=1)


class KeyValue(Message):
    key = Field(STRING, number=1)
    value = Field(STRING, number=2)


class Mount(Message):
    container_path = Field(STRING, number=1)
    host_path = Field(STRING, number=2)
    readonly = Field(BOOL, number=3)
    selinux_relabel = Field(BOOL, number=4)
    propagation = Field(INT32, number=5)
    uid_mappings = RepeatedField(IDMapping, number=6)
    gid_mappings = RepeatedField(IDMapping, number=7)
    recursive_read_only = Field(BOOL, number=8)


class Device(Message):
    container_path = Field(STRING, number=1)
    host_path = Field(STRING, number=2)
    permissions = Field(STRING, number=3)


class Capability(Message):
    add_capabilities = RepeatedField(STRING, number=1)
    drop_capabilities = RepeatedField(STRING, number=2)


class LinuxContainerSecurityContext(Message):
    capabilities = Field(Capability, number=1)
    privileged = Field(BOOL, number=2)
    namespace_options = Field(NamespaceOption, number=3)
    selinux_options = Field(SELinuxOption, number=4)
    run_as_user = Field(Integer, number=5)
    run_as_username = Field(STRING, number=6)
    readonly_rootfs = Field(BOOL, number=7)
    supplemental_groups = RepeatedField(INT64, number=8)
    no_new_privs = Field(BOOL, number=11)
    run_as_group = Field(Integer, number=12)
    masked_paths = RepeatedField(STRING, number=13)
    readonly_paths = RepeatedField(STRING, number=14)
    seccomp = Field(SecurityProfile, number=15)
    apparmor = Field(SecurityProfile, number=16)
    supplemental_groups_policy = Field(INT32, number=17)


class LinuxContainerConfig(Message):
    resources = Field(LinuxContainerResources, number=1)
    security_context = Field(LinuxContainerSecurityContext, number=2)


class ContainerMetadata(Message):
    name = Field(STRING, number=1)
    attempt = Field(UINT32, number=2)


class ContainerConfig(Message):
    metadata = Field(ContainerMetadata, number=1)
    image = Field(ImageSpec, number=2)
    command = RepeatedField(STRING, number=3)
    args = RepeatedField(STRING, number=4)
    working_dir = Field(STRING, number=5)
    envs = RepeatedField(KeyValue, number=6)
    mounts = RepeatedField(Mount, number=7)
    devices = RepeatedField(Device, number=8)
    labels = MapField(STRING, STRING, number=9)
    annotations = MapField(STRING, STRING, number=10)
    log_path = Field(STRING, number=11)
    stdin = Field(BOOL, number=12)
    stdin_once = Field(BOOL, number=13)
    tty = Field(BOOL, number=14)
    linux = Field(LinuxContainerConfig, number=15)


class CreateContainerRequest(Message):
    pod_sandbox_id = Field(STRING, number=1)
    config = Field(ContainerConfig, number=2)
    sandbox_config = Field(PodSandboxConfig, number=3)


class UpdateContainerResourcesRequest(Message):
    container_id = Field(STRING, number=1)
    linux = Field(LinuxContainerResources, number=2)


class StopContainerRequest(Message):
    container_id = Field(STRING, number=1)
    timeout = Field(INT64, number=2)


class ContainerFilter(Message):
    id = Field(STRING, number=1)
    pod_sandbox_id = Field(STRING, number=3)
    label_selector = MapField(STRING, STRING, number=4)


class ListContainersRequest(Message):
    filter = Field(ContainerFilter, number=1)


class Container(Message):
    id = Field(STRING, number=1)
    pod_sandbox_id = Field(STRING, number=2)
    metadata = Field(ContainerMetadata, number=3)
    image = Field(ImageSpec, number=4)
    image_ref = Field(STRING, number=5)
    state = Field(INT32, number=6)
    created_at = Field(INT64, number=7)
    labels = MapField(STRING, STRING, number=8)
    annotations = MapField(STRING, STRING, number=9)
    image_id = Field(STRING, number=10)


class ListContainersResponse(Message):
    containers = RepeatedField(Container, number=1)


class LinuxContainerUser(Message):
    uid = Field(INT64, number=1)
    gid = Field(INT64, number=2)
    supplemental_groups = RepeatedField(INT64, number=3)


class ContainerUser(Message):
    linux = Field(LinuxContainerUser, number=1)


class ContainerStatus(Message):
    state = Field(INT32, number=3)
    started_at = Field(INT64, number=5)
    finished_at = Field(INT64, number=6)
    exit_code = Field(INT32, number=7)
    image_ref = Field(STRING, number=9)
    reason = Field(STRING, number=10)
    message = Field(STRING, number=11)
    log_path = Field(STRING, number=15)
    user = Field(ContainerUser, number=18)


class ContainerStatusResponse(Message):
    status = Field(ContainerStatus, number=1)
    info = MapField(STRING, STRING, number=2)


class ExecSyncRequest(Message):
    container_id = Field(STRING, number=1)
    cmd = RepeatedField(STRING, number=2)
    timeout = Field(INT64, number=3)


class ExecSyncResponse(Message):
    stdout = Field(BYTES, number=1)
    stderr = Field(BYTES, number=2)
    exit_code = Field(INT32, number=3)


class ExecRequest(Message):
    container_id = Field(STRING, number=1)
    cmd = RepeatedField(STRING, number=2)
    tty = Field(BOOL, number=3)
    stdin = Field(BOOL, number=4)
    stdout = Field(BOOL, number=5)
    stderr = Field(BOOL, number=6)


class AttachRequest(Message):
    container_id = Field(STRING, number=1)
    stdin = Field(BOOL, number=2)
    tty = Field(BOOL, number=3)
    stdout = Field(BOOL, number=4)
    stderr = Field(BOOL, number=5)


class StreamResponse(Message):
    """`ExecResponse` and `AttachResponse`."""

    url = Field(STRING, number=1)


class FilesystemIdentifier(Message):
    mountpoint = Field(STRING, number=1)


class FilesystemUsage(Message):
    timestamp = Field(INT64, number=1)
    fs_id = Field(FilesystemIdentifier, number=2)
    used_bytes = Field(Integer, number=3)


class CpuUsage(Message):
    usage_core_nano_seconds = Field(Integer, number=2)


class MemoryUsage(Message):
    working_set_bytes = Field(Integer, number=2)
    usage_bytes = Field(Integer, number=4)
    rss_bytes = Field(Integer, number=5)


class ContainerStats(Message):
    cpu = Field(CpuUsage, number=2)
    memory = Field(MemoryUsage, number=3)
    writable_layer = Field(FilesystemUsage, number=4)


class ContainerStatsResponse(Message):
    stats = Field(ContainerStats, number=1)


class Image(Message):
    id = Field(STRING, number=1)
    repo_tags = RepeatedField(STRING, number=2)
    repo_digests = RepeatedField(STRING, number=3)
    size = Field(UINT64, number=4)
    uid = Field(Integer, number=5)
    username = Field(STRING, number=6)
    pinned = Field(BOOL, number=8)


class ImageRequest(Message):
    """`ImageStatusRequest` and `RemoveImageRequest`."""

    image = Field(ImageSpec, number=1)


class ImageStatusResponse(Message):
    image = Field(Image, number=1)


class ListImagesResponse(Message):
    images = RepeatedField(Image, number=1)


class AuthConfig(Message):
    username = Field(STRING, number=1)
    password = Field(STRING, number=2)
    server_address = Field(STRING, number=4)
    identity_token = Field(STRING, number=5)


class PullImageRequest(Message):
    image = Field(ImageSpec, number=1)
    auth = Field(AuthConfig, number=2)


class ImageFsInfoResponse(Message):
    image_filesystems = RepeatedField(FilesystemUsage, number=1)


# The rest is from containerd's `containers.proto` and `content.proto`.


class TypedValue(Message):
    """`google.protobuf.Any`. The value of an OCI configuration is JSON."""

    type_url = Field(STRING, number=1)
    value = Field(BYTES, number=2)


class FieldMask(Message):
    paths = RepeatedField(STRING, number=1)


class StoredContainer(Message):
    id = Field(STRING, number=1)
    spec = Field(TypedValue, number=5)


class StoredContainerRequest(Message):
    """`UpdateContainerRequest` and `GetContainerResponse`."""

    container = Field(StoredContainer, number=1)
    update_mask = Field(FieldMask, number=2)


class ReadContentRequest(Message):
    digest = Field(STRING, number=1)


class ReadContentResponse(Message):
    data = Field(BYTES, number=2)
