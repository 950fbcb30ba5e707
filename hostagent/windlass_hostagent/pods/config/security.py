"""Merges the security contexts of a pod and its container, as the kubelet does. Pure."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of
from windlass_hostagent.pod_fields import log_name
from windlass_kinds.objects.pods import validate_user

USERS = "windlass.dev/users"
_USER = re.compile(r"[\w.@$-]{1,64}(:[\w.@$-]{1,64})?", re.ASCII)
UNCONFINED = "unconfined"
RUNTIME_DEFAULT = "runtime/default"
SHARED = ("runAsUser", "runAsGroup", "runAsNonRoot", "seccompProfile", "appArmorProfile", "seLinuxOptions")
"""The fields that a container inherits from its pod unless it sets them."""


class SecurityError(Exception):
    """A container violates its security context. Users see the message with CreateContainerConfigError."""


@dataclass(frozen=True)
class ContainerSecurity:
    """The security fields of ContainerConfig, under the same names."""

    user: str = ""
    supplemental_groups: Sequence[int] = ()
    privileged: bool = False
    readonly_rootfs: bool = False
    add_capabilities: Sequence[str] = ()
    drop_capabilities: Sequence[str] = ()
    no_new_privileges: bool = False
    seccomp_profile: str = UNCONFINED
    apparmor_profile: str = ""
    unmasked_proc: bool = False
    strict_groups: bool = False
    selinux_options: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class SecurityDefaults:
    """The node's defaults. `profiles` is the directory of its seccomp profiles."""

    profiles: Path = Path("/var/lib/windlass/seccomp")
    seccomp: str = UNCONFINED


def effective(pod: ObjView, container: ObjView) -> dict[str, Any]:
    """Return a container's security context, including the fields that it inherits from its pod."""
    outer = pod["spec"].get("securityContext") or {}
    inner = container.get("securityContext") or {}
    taken = {key: value for key, value in outer.items() if key in SHARED and value is not None}
    return {**taken, **{key: value for key, value in inner.items() if value is not None}}


def _named(pod: ObjView, container: ObjView) -> str:
    return f'(pod: "{log_name(pod)}", container: {container["name"]})'


def check_non_root(pod: ObjView, container: ObjView, context: ObjView, image_user: str) -> None:
    """Reject root if `runAsNonRoot` is set, and a user name, which cannot be verified. Raises SecurityError."""
    if not context.get("runAsNonRoot"):
        return
    uid = context.get("runAsUser")
    if uid is not None:
        if int(uid) == 0:
            raise SecurityError(f"container's runAsUser breaks non-root policy {_named(pod, container)}")
        return
    name = image_user.partition(":")[0]
    if name and not (name.isascii() and name.isdigit()):
        raise SecurityError(
            f"container has runAsNonRoot and image has non-numeric user ({name}), "
            f"cannot verify user is non-root {_named(pod, container)}"
        )
    if not name or int(name) == 0:
        raise SecurityError(f"container has runAsNonRoot and image will run as root {_named(pod, container)}")


def user_of(context: ObjView, image_user: str = "") -> str:
    """Return `user[:gid]`, empty for root. As in Kubernetes, the group in the image's `USER` is not used."""
    uid = context.get("runAsUser")
    gid = context.get("runAsGroup")
    user = str(uid) if uid is not None else image_user.partition(":")[0]
    return user if gid is None else f"{user or 0}:{gid}"


def named_user(pod: ObjView, container: ObjView, image_user: str) -> str:
    """Return the `user[:group]` that the pod's annotation has for a container, or ''.

    The runtime resolves the names.
    """
    users = dict(entry.partition("=")[::2] for entry in annotations_of(pod).get(USERS, "").split())
    user = users.get(container["name"], "")
    if user == "*":  # as in Docker, the group in the image's USER counts too
        return image_user
    if user and not _USER.fullmatch(user):
        raise SecurityError(f"the annotation {USERS} must have CONTAINER=USER[:GROUP] {_named(pod, container)}")
    return user


def groups_of(pod: ObjView) -> tuple[int, ...]:
    """Return the supplemental groups of all containers of a pod."""
    context = pod["spec"].get("securityContext") or {}
    groups = [int(group) for group in context.get("supplementalGroups") or ()]
    if context.get("fsGroup") is not None:
        groups.append(int(context["fsGroup"]))
    return tuple(dict.fromkeys(groups))


def has_strict_groups(pod: ObjView) -> bool:
    """Return whether a pod's containers must not get the groups that their images list."""
    return (pod["spec"].get("securityContext") or {}).get("supplementalGroupsPolicy") == "Strict"


def seccomp_of(context: ObjView, defaults: SecurityDefaults) -> str:
    """Return the seccomp profile for ContainerConfig."""
    profile = context.get("seccompProfile") or {}
    kind = profile.get("type")
    if context.get("privileged"):
        return UNCONFINED
    if kind == "Localhost":
        return f"localhost/{defaults.profiles / str(profile.get('localhostProfile') or '')}"
    return {"RuntimeDefault": RUNTIME_DEFAULT, "Unconfined": UNCONFINED}.get(str(kind), defaults.seccomp)


def apparmor_of(context: ObjView) -> str:
    """Return the AppArmor profile for ContainerConfig; '' for the runtime's default."""
    profile = context.get("appArmorProfile") or {}
    if profile.get("type") == "Localhost":
        return f"localhost/{profile.get('localhostProfile') or ''}"
    return {"RuntimeDefault": RUNTIME_DEFAULT, "Unconfined": UNCONFINED}.get(str(profile.get("type")), "")


def selinux_of(context: ObjView) -> dict[str, str]:
    """Return the parts of the SELinux label that a security context sets."""
    return {key: value for key, value in (context.get("seLinuxOptions") or {}).items() if value}


def container_security(
    pod: ObjView, container: ObjView, image_user: str = "", defaults: SecurityDefaults | None = None
) -> ContainerSecurity:
    """Merge both contexts. Raises SecurityError."""
    context = effective(pod, container)
    named = named_user(pod, container, image_user) if context.keys().isdisjoint(("runAsUser", "runAsGroup")) else ""
    user = named or user_of(context, image_user)
    if problems := validate_user(user):
        origin = "the image's USER" if named in ("", image_user) else f"the annotation {USERS}"
        raise SecurityError(f"{origin} is invalid: {problems[0]} {_named(pod, container)}")
    check_non_root(pod, container, context, named or image_user)
    capabilities = context.get("capabilities") or {}
    return ContainerSecurity(
        user=user,
        supplemental_groups=groups_of(pod),
        privileged=bool(context.get("privileged")),
        readonly_rootfs=bool(context.get("readOnlyRootFilesystem")),
        add_capabilities=added_capabilities(capabilities.get("add") or ()),
        drop_capabilities=dropped_capabilities(capabilities.get("drop") or ()),
        no_new_privileges=context.get("allowPrivilegeEscalation") is False,
        seccomp_profile=seccomp_of(context, defaults or SecurityDefaults()),
        apparmor_profile=apparmor_of(context),
        unmasked_proc=context.get("procMount") == "Unmasked",
        strict_groups=has_strict_groups(pod),
        selinux_options=selinux_of(context),
    )


def added_capabilities(names: Sequence[str]) -> tuple[str, ...]:
    """Return the capabilities to add. A name with the prefix CAP_ adds nothing in Kubernetes."""
    return tuple(name for name in map(str.upper, names) if not name.startswith("CAP_"))


def dropped_capabilities(names: Sequence[str]) -> tuple[str, ...]:
    """Return the capabilities to drop.

    containerd ignores a name with the prefix CAP_, which leaves a container open.
    """
    return tuple(name.upper().removeprefix("CAP_") for name in names)
