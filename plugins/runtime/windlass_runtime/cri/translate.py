"""Translates configurations to the fields of CRI's requests, and responses to statuses. Pure."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerResources,
    ContainerState,
    ContainerStatus,
    SandboxConfig,
    SandboxStatus,
)
from windlass.plugin.interfaces.runtime_features import IDS_PER_POD, Restriction, RuntimeFeatures
from windlass_runtime import pod_cgroups
from windlass_runtime.cri import cni, messages
from windlass_runtime.linux import cgroups, identity, rootfs

NODE = "windlass.dev/node"
"""The label that selects a node's own sandboxes and containers."""
RECORD = "windlass.dev/record"
"""The annotation with the part of a configuration that later calls need, because CRI does not return it."""
SANDBOX_RECORD = (
    "hostname",
    "cgroup_parent",
    "host_network",
    "host_pid",
    "host_ipc",
    "share_process_namespace",
    "privileged",
    "first_host_id",
)
CONTAINER_RECORD = ("image", "tty", "stdin_once", "cdi", "stop_signal")
NANOSECONDS = 1e9
MIN_CPU_QUOTA_MICROS = 1000
"""The kernel rejects a smaller one."""
_STATES = {
    messages.CONTAINER_CREATED: ContainerState.CREATED,
    messages.CONTAINER_RUNNING: ContainerState.RUNNING,
    messages.CONTAINER_EXITED: ContainerState.EXITED,
}
_PROPAGATIONS = {
    "private": messages.PROPAGATION_PRIVATE,
    "rslave": messages.PROPAGATION_HOST_TO_CONTAINER,
    "rshared": messages.PROPAGATION_BIDIRECTIONAL,
}
Fields = dict[str, Any]


def _record(config: SandboxConfig | ContainerConfig, names: tuple[str, ...]) -> dict[str, str]:
    return {RECORD: json.dumps({name: getattr(config, name) for name in names}, default=asdict)}


def record_of(listed: Any) -> Fields:
    """Return the record of a listed sandbox or container."""
    return dict(json.loads(listed.annotations.get(RECORD, "{}")))


def _id_mappings(sandbox: SandboxConfig) -> list[Fields]:
    return [{"host_id": sandbox.first_host_id, "length": IDS_PER_POD}] if sandbox.first_host_id else []


def _namespaces(sandbox: SandboxConfig, target_id: str = "") -> Fields:
    ids = _id_mappings(sandbox)
    pid = messages.NAMESPACE_POD if sandbox.share_process_namespace else messages.NAMESPACE_CONTAINER
    if target_id:
        pid = messages.NAMESPACE_TARGET
    return {
        "network": messages.NAMESPACE_NODE if sandbox.host_network else messages.NAMESPACE_POD,
        "ipc": messages.NAMESPACE_NODE if sandbox.host_ipc else messages.NAMESPACE_POD,
        "pid": messages.NAMESPACE_NODE if sandbox.host_pid else pid,
        "target_id": target_id,
        "userns_options": {"mode": messages.NAMESPACE_POD, "uids": ids, "gids": ids} if ids else None,
    }


def _profile(name: str) -> Fields | None:
    if name.startswith("localhost/"):
        return {"profile_type": messages.PROFILE_LOCALHOST, "localhost_ref": name.removeprefix("localhost/")}
    if name == "unconfined":
        return {"profile_type": messages.PROFILE_UNCONFINED}
    return {"profile_type": messages.PROFILE_RUNTIME_DEFAULT} if name else None


def resource_fields(resources: ContainerResources) -> Fields:
    """Build a `LinuxContainerResources`."""
    quota = resources.cpu_limit_millis * cgroups.PERIOD_MICROS // 1000
    return {
        "cpu_shares": cgroups.cpu_shares(resources.cpu_request_millis),
        "cpu_period": cgroups.PERIOD_MICROS,
        "cpu_quota": quota and max(quota, MIN_CPU_QUOTA_MICROS),
        "memory_limit_in_bytes": resources.memory_limit_bytes,
        "memory_swap_limit_in_bytes": resources.memory_limit_bytes,  # memory plus swap, so this disables swap
        "oom_score_adj": resources.oom_score_adj,
    }


def sandbox_fields(config: SandboxConfig, node_name: str) -> Fields:
    """Build a `PodSandboxConfig`. The `cgroup_parent` of `config` is a path or a slice's name."""
    # Compiling a seccomp filter is much of a sandbox's start, and protects only a process that containers can see.
    is_visible = config.share_process_namespace or config.host_pid
    return {
        "metadata": {"name": config.name, "namespace": config.namespace, "uid": config.uid, "attempt": config.attempt},
        "hostname": "" if config.host_network else config.hostname,
        "log_directory": config.log_directory,
        "labels": {**config.labels, NODE: node_name},
        "annotations": {**config.annotations, **_record(config, SANDBOX_RECORD)},
        "linux": {
            "cgroup_parent": config.cgroup_parent and f"/{pod_cgroups.group_of(config.cgroup_parent)}",
            "sysctls": config.sysctls,
            "resources": resource_fields(
                config.resources
            ),  # the size of a virtual machine, for a handler that starts one
            "security_context": {
                "namespace_options": _namespaces(config),
                "selinux_options": dict(config.selinux_options) or None,
                "privileged": config.privileged,
                "seccomp": _profile("runtime/default" if is_visible else "unconfined"),
            },
        },
    }


def sandbox_config(listed: Any) -> SandboxConfig:
    """Return as much of a listed sandbox's configuration as its containers need."""
    meta = listed.metadata
    return SandboxConfig(
        meta.name,
        meta.namespace,
        meta.uid,
        meta.attempt,
        labels=dict(listed.labels),
        annotations=dict(listed.annotations),
        runtime_handler=listed.runtime_handler,
        **record_of(listed),
    )


def _id(text: str | int, subject: str) -> int:
    try:
        return identity.parse_id(text, subject)
    except OSError as error:
        raise RuntimeDriverError(str(error)) from None


def _user(user: str) -> Fields:
    name, _, group = user.partition(":")
    if group and not identity.is_number(group):
        raise RuntimeDriverError(f'a CRI runtime cannot look up the group "{group}"; use its number')
    fields: Fields = {"run_as_group": {"value": _id(group, "the group")}} if group else {}
    if identity.is_number(name):
        return fields | {"run_as_user": {"value": _id(name, "the user")}}
    return fields | {"run_as_username": name}


def _security_context(config: ContainerConfig, sandbox: SandboxConfig) -> Fields:
    return {
        **_user(config.user),
        "supplemental_groups": [_id(group, "a supplemental group") for group in config.supplemental_groups],
        "supplemental_groups_policy": messages.GROUPS_STRICT if config.strict_groups else messages.GROUPS_MERGE,
        "capabilities": {"add_capabilities": config.add_capabilities, "drop_capabilities": config.drop_capabilities},
        "privileged": config.privileged,
        "no_new_privs": config.no_new_privileges,
        "readonly_rootfs": config.readonly_rootfs,
        "masked_paths": () if config.unmasked_proc else rootfs.MASKED,
        "readonly_paths": () if config.unmasked_proc else rootfs.READONLY,
        "seccomp": _profile(config.seccomp_profile),
        "apparmor": _profile(config.apparmor_profile),
        "selinux_options": dict(config.selinux_options) or None,
        "namespace_options": _namespaces(sandbox, config.target_container_id),
    }


def container_fields(config: ContainerConfig, sandbox: SandboxConfig, node_name: str) -> Fields:
    """Build a `ContainerConfig`.

    The pod's annotations are left out, as by the kubelet: on a container, `cdi.k8s.io/` would add any of the node's
    devices.
    """
    return {
        "metadata": {"name": config.name, "attempt": config.attempt},
        "image": {"image": config.image},
        "command": config.command,
        "args": config.args,
        "working_dir": config.working_dir,
        "envs": [{"key": key, "value": value} for key, value in config.env.items()],
        "mounts": [
            {
                "host_path": mount.host_path,
                "container_path": mount.container_path,
                "readonly": mount.readonly,
                "recursive_read_only": mount.recursive_readonly,
                "selinux_relabel": mount.selinux_relabel == "private",  # `selinux.py` labels the shared ones
                "propagation": _PROPAGATIONS[mount.propagation],
                "uid_mappings": _id_mappings(sandbox),
                "gid_mappings": _id_mappings(sandbox),
            }
            for mount in config.mounts
        ],
        "devices": [
            {"host_path": device.host_path, "container_path": device.container_path, "permissions": device.permissions}
            for device in config.devices
        ],
        "labels": {**config.labels, NODE: node_name},
        "annotations": {**config.device_annotations, **_record(config, CONTAINER_RECORD)},
        "log_path": config.log_path,
        "stdin": config.stdin,
        "stdin_once": config.stdin_once,
        "tty": config.tty,
        "linux": {
            "resources": {
                **resource_fields(config.resources),
                "unified": {"memory.oom.group": "1"} if config.oom_group else {},
            },
            "security_context": _security_context(config, sandbox),
        },
    }


def features_of(response: Any, *, has_cgroups: bool = True) -> dict[str, RuntimeFeatures]:
    """Return the features in a `StatusResponse`, by handler. containerd 1.x lists no handlers."""
    listed = {handler.name: handler.features for handler in response.runtime_handlers}
    return {
        name: RuntimeFeatures(
            user_namespaces=features.user_namespaces,
            recursive_readonly_mounts=features.recursive_read_only_mounts,
            strict_groups=response.features.supplemental_groups_policy,
            pod_limits=has_cgroups,
            resizing=True,
            freezing=has_cgroups,
            enforces=frozenset(Restriction) - (set() if has_cgroups else {Restriction.PIDS_LIMIT}),
        )
        for name, features in {"": messages.RuntimeHandlerFeatures.pb()(), **listed}.items()
    }


def details_of(response: Any) -> Mapping[str, Any]:
    """Return the details in a verbose status.

    CRI does not define them, but containerd and CRI-O agree on those used here.
    """
    try:
        return dict(json.loads(response.info.get("info", "{}")))
    except ValueError, TypeError:
        return {}


def sandbox_status(listed: Any, status: Any, details: Mapping[str, Any]) -> SandboxStatus:
    """Combine a listed sandbox with its verbose status."""
    is_ready = status.state == messages.SANDBOX_READY
    has_network = is_ready and not record_of(listed).get("host_network")
    namespaces = ((details.get("runtimeSpec") or {}).get("linux") or {}).get("namespaces") or ()
    netns_path = next((namespace.get("path", "") for namespace in namespaces if namespace["type"] == "network"), "")
    ips = (status.network.ip, *(entry.ip for entry in status.network.additional_ips))
    return SandboxStatus(
        id=listed.id,
        ready=is_ready,
        created_at=listed.created_at / NANOSECONDS,
        labels=dict(listed.labels),
        netns_path=netns_path if has_network else "",
        attempt=listed.metadata.attempt,
        ips=tuple(ip for ip in ips if has_network and ip not in ("", cni.PLACEHOLDER_IP)),
    )


def container_state(state: int) -> ContainerState:
    """Translate a `ContainerState`."""
    return _STATES.get(state, ContainerState.UNKNOWN)


def user_of(response: Any) -> tuple[str, Sequence[int]]:
    """Return the user and the groups in a `ContainerStatusResponse`. containerd 1.x has them only in the details."""
    if response.status.user.HasField("linux"):
        user = response.status.user.linux
        return f"{user.uid}:{user.gid}", tuple(user.supplemental_groups)
    found = ((details_of(response).get("runtimeSpec") or {}).get("process") or {}).get("user")
    return (f"{found['uid']}:{found['gid']}", tuple(found.get("additionalGids") or ())) if found else ("", ())


def container_status(listed: Any, status: Any, pid: int) -> ContainerStatus:
    """Combine a listed container with its status."""
    return ContainerStatus(
        id=listed.id,
        sandbox_id=listed.pod_sandbox_id,
        name=listed.metadata.name,
        attempt=listed.metadata.attempt,
        state=container_state(status.state),
        image=record_of(listed).get("image") or listed.image.image,
        image_id=listed.image_id or listed.image_ref,
        image_ref=status.image_ref,
        created_at=listed.created_at / NANOSECONDS,
        started_at=status.started_at / NANOSECONDS,
        finished_at=status.finished_at / NANOSECONDS,
        exit_code=status.exit_code,
        reason=status.reason,
        message=status.message,
        labels=dict(listed.labels),
        pid=pid,
        log_path=status.log_path,
    )
