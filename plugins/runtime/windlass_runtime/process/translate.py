"""Translates CRI configurations to the records that shims read. It reads only device nodes and user databases.

An image gets the same defaults as with containerd 2 and runc:

- The image's `USER`, `WORKDIR`, `ENV` and `STOPSIGNAL` apply. Groups and `HOME` come from its `/etc/passwd` and
  `/etc/group`.
- A `VOLUME` has the image's files, stays writable under a read-only root, and is removed with the container.
- A missing working directory or mount target is created. Symlinks on the way are resolved inside the container, even if
  they dangle.
- Any user can open `/dev/stdout`. Without `hostNetwork`, any user can also listen on ports below 1024 and send pings.
"""

import base64
import os
import signal
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from pathlib import Path, PurePosixPath
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.hostfs.privileges import Ability, can, lacking
from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass.plugin.interfaces.runtime_features import IDS_PER_POD
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH
from windlass_runtime.linux import capabilities, cgroups, identity, seccomp
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.oom import lowest_oom_score_adj
from windlass_runtime.process.images.store import LocalImage
from windlass_runtime.process.isolation import missing_for_isolation

Record = dict[str, Any]
FAILED = "CreateContainerError"
AGENT_FILES = frozenset({"/dev/termination-log", "/etc/hosts", "/etc/resolv.conf", "/etc/hostname", TOKEN_MOUNT_PATH})
"""The paths that the agent mounts into every container. Without isolation, the host's own files are used instead."""
IPC_SYSCTLS = ("kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue.")


@dataclass(frozen=True, slots=True)
class Settings:
    """How the driver is configured."""

    isolated: bool = True
    log_max_bytes: int = 10 << 20
    log_max_files: int = 3
    pids_limit: int = 0


def sandbox_record(config: SandboxConfig, *, isolated: bool) -> Record:
    """Return a sandbox's record. Raises RuntimeDriverError for sysctls that would change the node."""
    flags = 0
    flags |= 0 if config.host_network else sys_.CLONE_NEWNET | sys_.CLONE_NEWUTS
    flags |= 0 if config.host_ipc else sys_.CLONE_NEWIPC
    flags |= sys_.CLONE_NEWPID if config.share_process_namespace and not config.host_pid else 0
    for name in config.sysctls:
        check_sysctl(name, config)
    if config.sysctls and not isolated:
        raise RuntimeDriverError(
            f"the process runtime requires {missing_for_isolation()} to set sysctls", reason="CreatePodSandboxError"
        )
    if config.first_host_id and not isolated:
        raise RuntimeDriverError(
            f"the process runtime requires {missing_for_isolation()} for user namespaces",
            reason="CreatePodSandboxError",
        )
    return {
        "labels": dict(config.labels),
        "attempt": config.attempt,
        "host_network": config.host_network,
        "hostname": config.hostname,
        "namespaces": isolated,
        "unshare": flags,
        "sysctls": dict(config.sysctls),
        "host_pid": config.host_pid,
        "host_ipc": config.host_ipc,
        "share_process_namespace": config.share_process_namespace,
        "cgroup_parent": config.cgroup_parent,
        "first_host_id": config.first_host_id,
    }


def check_sysctl(name: str, config: SandboxConfig) -> None:
    """Reject a sysctl that has no namespace, or whose namespace is shared with the node. Pure."""
    plain = name.replace("/", ".")
    if plain.startswith("net."):
        host = config.host_network
    elif plain.startswith(IPC_SYSCTLS):
        host = config.host_ipc
    else:
        raise RuntimeDriverError(f'sysctl "{name}" is not in a separate kernel namespace', reason="SysctlForbidden")
    if host or ".." in plain:
        raise RuntimeDriverError(f'sysctl "{name}" is not allowed in the host\'s namespace', reason="SysctlForbidden")


def command_line(config: ContainerConfig, defaults: Mapping[str, Any]) -> list[str]:
    """Join command and args with the image's defaults, as Kubernetes does. Pure."""
    if config.command is not None:
        return [*config.command, *(config.args or ())]
    arguments = config.args if config.args is not None else defaults.get("Cmd") or ()
    return [*(defaults.get("Entrypoint") or ()), *arguments]


def _image_volumes(config: ContainerConfig, defaults: Mapping[str, Any]) -> list[str]:
    """Return the paths of the image's VOLUME instructions at which the pod mounts nothing."""
    mounted = {PurePosixPath("/", mount.container_path) for mount in config.mounts}
    declared = {PurePosixPath("/", path) for path in defaults.get("Volumes") or ()}
    return sorted(map(str, declared - mounted - {PurePosixPath("/")}))


def _limits(config: ContainerConfig, settings: Settings) -> dict[str, int]:
    limits = asdict(config.resources)
    limits["pids_limit"] = limits["pids_limit"] or settings.pids_limit
    if config.oom_group:
        limits["oom_group"] = 1
    return limits


def _security(config: ContainerConfig) -> Record:
    """Return the container's capabilities, devices and seccomp filter.

    Raises RuntimeDriverError if one is unsupported.
    """
    try:
        kept = capabilities.allowed(config.add_capabilities, config.drop_capabilities, privileged=config.privileged)
        rules = cgroups.device_rules([asdict(device) for device in config.devices])
    except (ValueError, OSError) as error:
        raise RuntimeDriverError(str(error), reason=FAILED) from error
    profile = seccomp.UNCONFINED if config.privileged else config.seccomp_profile
    if config.apparmor_profile not in ("", "runtime/default", "unconfined"):
        raise RuntimeDriverError("AppArmor profiles are not supported by the process runtime", reason=FAILED)
    return {
        "capabilities": sorted(kept),
        "device_rules": rules,
        "seccomp": base64.b64encode(seccomp.program_for(profile, kept)).decode(),
    }


def _check_unisolated(config: ContainerConfig, image: LocalImage) -> None:
    """Reject the features that need isolation, instead of silently omitting them."""
    if image.lower != "/":
        raise RuntimeDriverError(
            f"without {missing_for_isolation()}, the process runtime runs only the image `host`", reason=FAILED
        )
    if any(mount.container_path not in AGENT_FILES for mount in config.mounts):
        raise RuntimeDriverError(
            f"the process runtime requires {missing_for_isolation()} to mount volumes", reason=FAILED
        )
    if config.cdi:
        raise RuntimeDriverError(
            f"the process runtime requires {missing_for_isolation()} for the hooks of CDI devices", reason=FAILED
        )
    uid = config.user.partition(":")[0]
    if uid and uid != str(os.geteuid()) and not can(Ability.SWITCH_USER):
        raise RuntimeDriverError(
            f"the process runtime requires {lacking(Ability.SWITCH_USER)} to run a container as user {uid}",
            reason=FAILED,
        )


def container_record(
    config: ContainerConfig, image: LocalImage, sandbox: Mapping[str, Any], settings: Settings
) -> Record:
    """Return a container's record without ids, pids and times. Raises RuntimeDriverError(CreateContainerError)."""
    if image.problem:
        raise RuntimeDriverError(image.problem, reason=FAILED)
    defaults = image.config
    argv = command_line(config, defaults)
    if not argv:
        raise RuntimeDriverError("no command specified", reason=FAILED)
    if not settings.isolated:
        _check_unisolated(config, image)
    image_env = dict(entry.partition("=")[::2] for entry in defaults.get("Env") or ())
    inherited = {name: value for name, value in image_env.items() if name not in config.unset_env}
    security = _security(config) if settings.isolated else {"capabilities": [], "device_rules": [], "seccomp": ""}
    host_shm = "/dev/shm"  # noqa: S108 - the host's own, for pods that share its IPC namespace
    return {
        **asdict(replace(config, env={})),  # a deep copy of the variables would be slow, and they are set below
        **security,
        "namespaces": settings.isolated,
        "cgroups": settings.isolated,
        "can_switch_user": can(Ability.SWITCH_USER),
        "lower": image.lower,
        "layers": list(image.layers),
        "image_id": image.id,
        "image_ref": image.reference,
        "argv": argv,
        "env": {**inherited, **config.env},
        "working_dir": config.working_dir or defaults.get("WorkingDir") or "/",
        "image_volumes": _image_volumes(config, defaults),
        "user": config.user or defaults.get("User") or "",
        "stop_signal": config.stop_signal or defaults.get("StopSignal") or "SIGTERM",
        "resources": _limits(config, settings),
        "oom_score_adj": max(config.resources.oom_score_adj, lowest_oom_score_adj()),
        "host_pid": bool(sandbox.get("host_pid")),
        "first_host_id": sandbox.get("first_host_id", 0),
        "shm": host_shm if sandbox.get("host_ipc") else sandbox.get("shm") or "",
        "log_max_bytes": settings.log_max_bytes,
        "log_max_files": settings.log_max_files,
    }


def numeric_user(record: Record, passwd_layer: Path | None, group_layer: Path | None) -> Record:
    """Return a record's user and groups as the image has them, whatever the pod mounts or writes.

    Raises RuntimeDriverError.

    Without the layers, the container resolves them when it starts.
    """
    if passwd_layer is None or group_layer is None:
        return {}
    user = record["user"]
    groups = record["supplemental_groups"]
    strict = record["strict_groups"]
    try:
        found = identity.resolve(user, groups, passwd_layer, group_root=group_layer, strict=strict)
    except OSError as error:
        raise RuntimeDriverError(str(error), reason=FAILED) from error
    if record["first_host_id"]:
        highest = max(found.uid, *found.groups)
        if highest >= IDS_PER_POD:
            message = f"with hostUsers: false, user and group IDs must be less than {IDS_PER_POD}, but one is {highest}"
            raise RuntimeDriverError(message, reason=FAILED)
    resolved = {"user": f"{found.uid}:{found.gid}", "supplemental_groups": list(found.groups)}
    declared = {"supplemental_groups": groups, "strict_groups": strict}  # for a command of another user
    return {**resolved, "strict_groups": True, "is_resolved": True, "declared_groups": declared}


def stop_signal(text: str) -> int:
    """Parse an image's stop signal: SIGTERM, TERM, 15 or SIGRTMIN+3. An invalid one gives SIGTERM. Pure."""
    name = text.upper().removeprefix("SIG")
    if name.isdigit():
        return int(name) if 0 < int(name) <= signal.SIGRTMAX else int(signal.SIGTERM)
    real_time = {f"RTMIN+{n}": signal.SIGRTMIN + n for n in range(16)}
    real_time |= {f"RTMAX-{n}": signal.SIGRTMAX - n for n in range(15)}
    return int(real_time.get(name) or signal.Signals.__members__.get(f"SIG{name}", signal.SIGTERM))
