"""A container's user, privileges, devices and kernel namespaces."""

import posixpath
import re

from windlass import Obj
from windlass_compose.markers import HOST_DEVICES, NAMESPACED_SYSCTLS, USERS
from windlass_compose.translation.drafts import SHARING, Draft
from windlass_compose.translation.inputs import Edition
from windlass_compose.translation.selinux import add_label_option
from windlass_kinds.objects.pods import validate_user

SAFE_SYSCTLS = re.compile(
    r"kernel\.shm_rmid_forced|net\.ipv4\.(ip_local_(port_range|reserved_ports)|ip_unprivileged_port_start"
    r"|ping_group_range|tcp_(syncookies|keepalive_(time|intvl|probes)|fin_timeout|rmem|wmem))"
)
SYSCTL_NAMESPACES = {"network_mode": ("net.",), "ipc": ("kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue.")}
IMAGE_USER = "*"
"""Keeps the group in the image's `USER`, which Kubernetes drops."""
_USER = re.compile(r"[\w.@$-]{1,64}(:[\w.@$-]{1,64})?", re.ASCII)


def add_security(draft: Draft) -> None:
    """Set the security contexts. As in Docker, the default seccomp profile applies."""
    source = draft.source
    context: Obj = {"seccompProfile": {"type": "RuntimeDefault"}}
    draft.container["securityContext"] = context
    set_user(draft, draft.container, source.get("user") or "")
    for key, field in (("privileged", "privileged"), ("read_only", "readOnlyRootFilesystem")):
        if source.get(key):
            context[field] = True
    for key, field in (("cap_add", "add"), ("cap_drop", "drop")):
        names = source.get(key)
        if names:
            context.setdefault("capabilities", {})[field] = [name.upper().removeprefix("CAP_") for name in names]
    for option in source.get("security_opt") or ():
        _add_option(draft, context, option)
    is_hardened = context.get("runAsUser") and context.get("allowPrivilegeEscalation") is False
    if is_hardened and draft.edition >= Edition.V0_7:
        context["runAsNonRoot"] = True  # the level `restricted` requires it, and Compose has no key for it
    _add_groups(draft)
    _add_sysctls(draft)
    _share_namespaces(draft)


def set_user(draft: Draft, container: Obj, user: str) -> None:
    """Set a container's user. Names other than root are in the image, so the node resolves them."""
    ids = ["0" if part == "root" else part for part in user.split(":")]
    if user and not _USER.fullmatch(user):
        draft.reject("user", "use USER or USER:GROUP, by name or number")
        return
    problems = validate_user(user)
    if problems:
        draft.reject("user", problems[0])
    elif all(map(str.isdecimal, ids)):
        container["securityContext"].update(zip(("runAsUser", "runAsGroup"), map(int, ids), strict=False))
    else:
        entry = f"{container['name']}={user or IMAGE_USER}"
        draft.annotations[USERS] = f"{draft.annotations.get(USERS, '')} {entry}".lstrip()


def _add_option(draft: Draft, context: Obj, option: str) -> None:
    match re.split("[:=]", option, maxsplit=1):
        case ["no-new-privileges"] | ["no-new-privileges", "true"]:
            if context.get("privileged"):
                draft.warn("security_opt", "no-new-privileges has no effect on a privileged container")
            else:
                context["allowPrivilegeEscalation"] = False
        case ["no-new-privileges", "false"]:
            pass
        case ["seccomp", "unconfined"]:
            context["seccompProfile"] = {"type": "Unconfined"}
        case ["apparmor", "unconfined"]:
            context["appArmorProfile"] = {"type": "Unconfined"}
        case ["apparmor", profile]:
            context["appArmorProfile"] = {"type": "Localhost", "localhostProfile": profile}
        case ["label", label]:
            add_label_option(draft, context, label)
        case _:
            draft.warn("security_opt", f"{option} has no effect")


def _add_groups(draft: Draft) -> None:
    for group in map(str, draft.source.get("group_add") or ()):
        problems = validate_user(group)
        if problems:
            draft.reject("group_add", problems[0])
        elif group.isdecimal():
            draft.pod.setdefault("securityContext", {}).setdefault("supplementalGroups", []).append(int(group))
        else:
            draft.warn("group_add", f"{group} is not added; use the group's number")


def _add_sysctls(draft: Draft) -> None:
    for name, value in draft.section("sysctls").items():
        sysctl = {"name": name, "value": str(value)}
        draft.pod.setdefault("securityContext", {}).setdefault("sysctls", []).append(sysctl)
        key = next((key for key, prefixes in SYSCTL_NAMESPACES.items() if name.startswith(prefixes)), "")
        if not key or (draft.host or draft).source.get(key) == "host":
            draft.reject("sysctls", f"as in Docker, {name} cannot be set for this container alone; set it on the node")
        elif not SAFE_SYSCTLS.fullmatch(name):
            draft.annotations[NAMESPACED_SYSCTLS] = "true"


def add_device(draft: Draft, device: Obj) -> None:
    """Give a container a device of its node, or those in a directory. The volume keeps Pod Security in charge."""
    path = device["source"]
    permissions = device.get("permissions") or "rwm"
    target = posixpath.normpath(device.get("target") or path)
    if not path.startswith("/"):
        draft.reject("devices", f"{path} is not a path; request a GPU with `gpus`")
    elif not re.fullmatch(r"/\S*:[rwm]{1,3}", f"{target}:{permissions}"):
        draft.reject("devices", f"give {path} an absolute target without spaces, and permissions out of r, w and m")
    draft.mount({"hostPath": {"path": path}}, target)
    draft.stops_first = True  # many devices can be opened only once
    if not draft.source.get("privileged"):
        entry = f"{draft.object_name}={target}:{permissions}"
        draft.annotations[HOST_DEVICES] = f"{draft.annotations.get(HOST_DEVICES, '')} {entry}".lstrip()


def _share_namespaces(draft: Draft) -> None:
    for key, field in (("pid", "hostPID"), ("ipc", "hostIPC")):
        mode = draft.source.get(key)
        if mode == "host":
            draft.pod[field] = True
        elif mode and mode not in ("private", "shareable") and not mode.startswith(SHARING):
            draft.reject(key, "use `host` or `service:NAME`, or remove it")
    if draft.source.get("init") and not draft.pod.get("hostPID"):
        # The sandbox's process becomes PID 1 and reaps orphans.
        draft.pod["shareProcessNamespace"] = True
