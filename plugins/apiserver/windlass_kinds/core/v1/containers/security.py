"""Privileges and identity that pods and containers run with."""

from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str


class AppArmorProfile(ObjectSchema):
    """Selects an AppArmor profile."""

    localhost_profile = Str("Name of a profile that is loaded on the node. Only for type Localhost.")
    type = Str(
        "Profile type: RuntimeDefault, Localhost or Unconfined.",
        required=True,
        enum=("Localhost", "RuntimeDefault", "Unconfined"),
    )


class Capabilities(ObjectSchema):
    """Linux capabilities to add to or drop from the runtime's default set."""

    add = ListOf("Capabilities to add, such as `NET_ADMIN`.", Str("One entry."))
    drop = ListOf("Capabilities to drop. `ALL` drops every capability.", Str("One entry."))


class SELinuxOptions(ObjectSchema):
    """The SELinux context of a container."""

    level = Str("SELinux level.")
    role = Str("SELinux role.")
    type = Str("SELinux type.")
    user = Str("SELinux user.")


class SeccompProfile(ObjectSchema):
    """Selects a seccomp profile, which restricts system calls."""

    localhost_profile = Str(
        "Path of the profile, relative to the host agent's seccomp directory. Only for type Localhost."
    )
    type = Str(
        "Profile type: RuntimeDefault, Localhost or Unconfined.",
        required=True,
        enum=("Localhost", "RuntimeDefault", "Unconfined"),
    )


class WindowsSecurityContextOptions(ObjectSchema):
    """Settings that only Windows nodes use."""

    gmsa_credential_spec = Str("Contents of the credential spec of a group Managed Service Account (gMSA).")
    gmsa_credential_spec_name = Str("Name of the credential spec of a group Managed Service Account (gMSA).")
    host_process = Bool("Whether the container is a Windows HostProcess container.")
    run_as_user_name = Str("Windows user that runs the entrypoint.")


class SecurityContext(ObjectSchema):
    """Security settings of a container. They override the pod's settings."""

    allow_privilege_escalation = Bool(
        "Whether a process can gain more privileges than its parent, for example through a setuid binary."
    )
    app_armor_profile = Nested("AppArmor profile of the container.", AppArmorProfile)
    capabilities = Nested("Linux capabilities to add or drop.", Capabilities)
    privileged = Bool("Whether to run in privileged mode, which is nearly equivalent to root on the node.")
    proc_mount = Str(
        "How `/proc` is mounted: Default masks sensitive paths, Unmasked does not and requires `hostUsers: false`.",
        enum=("Default", "Unmasked"),
    )
    read_only_root_filesystem = Bool("Whether the container's root filesystem is read-only.")
    run_as_group = Int("Primary GID of the container's process.", bits=64)
    run_as_non_root = Bool("If true, the container is not started if it would run as UID 0.")
    run_as_user = Int("UID of the container's process. Defaults to the image's user.", bits=64)
    se_linux_options = Nested("SELinux context of the container.", SELinuxOptions)
    seccomp_profile = Nested("Seccomp profile of the container.", SeccompProfile)
    windows_options = Nested("Settings for Windows nodes.", WindowsSecurityContextOptions)


class Sysctl(ObjectSchema):
    """A kernel parameter (sysctl) for a pod."""

    name = Str("Name of the parameter, such as `net.core.somaxconn`.", required=True)
    value = Str("Value of the parameter.", required=True, default="")


class PodSecurityContext(ObjectSchema):
    """Security settings that apply to all containers of a pod."""

    app_armor_profile = Nested("AppArmor profile of the containers.", AppArmorProfile)
    fs_group = Int(
        "GID that owns the pod's volumes. It is also added to the supplemental groups of every container.", bits=64
    )
    fs_group_change_policy = Str(
        "When to change volume ownership to `fsGroup`: Always, or OnRootMismatch.", enum=("Always", "OnRootMismatch")
    )
    run_as_group = Int("Primary GID of the containers' processes.", bits=64)
    run_as_non_root = Bool("If true, the container is not started if it would run as UID 0.")
    run_as_user = Int("UID of the containers' processes. Defaults to each image's user.", bits=64)
    se_linux_change_policy = Str("How the SELinux label is applied to volumes.", enum=("Recursive",))
    se_linux_options = Nested("SELinux context of the containers.", SELinuxOptions)
    seccomp_profile = Nested("Seccomp profile of the containers.", SeccompProfile)
    supplemental_groups = ListOf("Additional GIDs for the first process of each container.", Int("One entry.", bits=64))
    supplemental_groups_policy = Str(
        "Whether the groups from the image's `/etc/group` are added (Merge) or ignored (Strict).",
        enum=("Merge", "Strict"),
    )
    sysctls = ListOf("Namespaced kernel parameters to set for the pod.", Sysctl)
    windows_options = Nested("Settings for Windows nodes.", WindowsSecurityContextOptions)
