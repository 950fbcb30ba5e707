"""Translates CRI configurations to Docker request bodies, and inspect results to CRI statuses. Pure."""

import posixpath
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from windlass.plugin.interfaces.runtime import (
    ContainerConfig,
    ContainerResources,
    ContainerState,
    ContainerStatus,
    Mount,
    SandboxConfig,
    SandboxStatus,
)
from windlass.plugin.interfaces.runtime_features import Restriction, RuntimeFeatures
from windlass_runtime import pause
from windlass_runtime.docker import cdi, selinux, signals
from windlass_runtime.linux import capabilities, rootfs
from windlass_runtime.linux.cgroups import cpu_shares

TYPE = "windlass.dev/type"
"""`sandbox` or `container`. This label and the next five are a container's identity, by which a new agent adopts it."""
SANDBOX_ID = "windlass.dev/sandbox"
"""The ID of the container's sandbox."""
NAME = "windlass.dev/name"
"""The container's name in its pod."""
ATTEMPT = "windlass.dev/attempt"
"""Distinguishes a container or sandbox from the earlier ones that it replaces."""
NODE = "windlass.dev/node"
"""The node that owns the container."""
SHARED_PID = "windlass.dev/shared-pid"
"""On a sandbox whose containers share its PID namespace."""
USER = "windlass.dev/user"
"""The numeric user of a container's process. Docker resolves it at each start, and does not report it."""
GROUPS = "windlass.dev/groups"
"""Likewise, the numeric IDs of the process's groups."""
IMAGE_REF = "windlass.dev/image-ref"
"""The image reference for the container's status, which Docker does not report."""
OOM_GROUP = "windlass.dev/oom-group"
"""On a container whose processes are all killed when one runs out of memory. Docker does not report that."""
OURS = (TYPE, SANDBOX_ID, NAME, ATTEMPT, SHARED_PID, USER, GROUPS, IMAGE_REF, OOM_GROUP)

CPU_PERIOD_MICROS = 100_000
MIN_CPU_QUOTA = 1_000
"""The kernel rejects a quota below 1 ms."""
LOG_FILES = 5
LOG_CONFIG = {"Type": "json-file", "Config": {"max-size": "10m", "max-file": str(LOG_FILES), "compress": "false"}}
"""It overrides the daemon's `log-opts`. The history would miss a rotated file that is compressed."""
DAEMON_OVERRIDES = {"Init": False, "UsernsMode": "host"}
"""Daemon defaults that must not apply to pods: `init` replaces pid 1, and `userns-remap` makes volumes unreadable."""
SHIM_GROUP = "io.containerd.runc.v2.group"
"""With this annotation, a container runs under the shim of the container that it names, as in containerd's own pods.

Docker before 24 ignores annotations, and starts a shim for each container.
"""
START_ERROR_CODE = 128
BAD_WORKING_DIR = re.compile(r"not a directory|the working directory .* is invalid")
"""Docker's errors for a working directory that is relative, a file or below a file."""
UNKNOWN = "unknown"
"""The status of a container that does not respond. Docker has no such status."""
_SANDBOX_NAME = "POD"


def object_name(name: str, config_labels: Mapping[str, str], attempt: int) -> str:
    """Return a container's name. It is readable in `docker ps`, and a repeated create conflicts with the first."""
    parts = [config_labels.get(f"io.kubernetes.pod.{key}", "-") for key in ("name", "namespace", "uid")]
    return "_".join(["k8s", name, *parts, str(attempt)])


def sandbox_name(config: SandboxConfig) -> str:
    """Name a sandbox's container."""
    return "_".join(["k8s", _SANDBOX_NAME, config.name, config.namespace, config.uid, str(config.attempt)])


@dataclass(frozen=True, slots=True)
class Place:
    """The inputs of a request body other than its configuration: this node, and for a container its sandbox.

    `oom_floor` is the lowest `oom_score_adj` that the kernel accepts. `cgroup_parent` and `runtime` are in Docker's
    format. `withheld` has the capabilities that no process of this node can have.
    """

    node_name: str
    oom_floor: int = -1000
    sandbox_id: str = ""
    cgroup_parent: str = ""
    runtime: str = ""
    host_ipc: bool = False
    shared_pid: str = ""
    ulimits: Mapping[str, str] = field(default_factory=dict)
    seccomp: str = ""
    withheld: frozenset[str] = frozenset()
    selinux_level: str = ""


def sandbox_body(config: SandboxConfig, place: Place) -> dict[str, Any]:
    """Build the body of `POST /containers/create` for a sandbox."""
    labels = {**config.labels, TYPE: "sandbox", ATTEMPT: str(config.attempt), NODE: place.node_name}
    if config.share_process_namespace and not config.host_pid:
        labels[SHARED_PID] = "true"
    host: dict[str, Any] = {
        "NetworkMode": "host" if config.host_network else "none",
        "IpcMode": "host" if config.host_ipc else "shareable",
        "OomScoreAdj": max(pause.OOM_SCORE_ADJ, place.oom_floor),
        "ReadonlyRootfs": True,
        "CapDrop": ["ALL"],
        "SecurityOpt": ["no-new-privileges"],
        "LogConfig": {"Type": "none"},
        "CgroupParent": place.cgroup_parent,
        **DAEMON_OVERRIDES,
    }
    if config.host_pid:
        host["PidMode"] = "host"
    elif not config.share_process_namespace:
        # No container can see or trace the sandbox's process, and it runs nothing but pause. Compiling a seccomp filter
        # and masking paths would be a quarter of its start.
        host |= {"SecurityOpt": ["no-new-privileges", "seccomp=unconfined"], "MaskedPaths": [], "ReadonlyPaths": []}
        if not config.runtime_handler:
            # This replaces Docker's mount of the cgroups. On cgroup v1, runc would parse the node's whole mount table
            # for it.
            host["Tmpfs"] = {"/sys/fs/cgroup": "ro"}
    host["SecurityOpt"] += selinux.label_options(config.selinux_options)
    if config.sysctls:
        host["Sysctls"] = dict(config.sysctls)
    if config.runtime_handler:
        host["Runtime"] = config.runtime_handler
    body: dict[str, Any] = {
        "Image": pause.IMAGE,
        "Entrypoint": [pause.PROGRAM],
        "User": pause.USER,
        "Labels": labels,
        "HostConfig": host,
    }
    if SHARED_PID not in labels:
        # pause ignores SIGTERM. If it outlived containers that `docker stop` or a shutdown stops, they would seem to
        # have exited by themselves. In a shared PID namespace, its exit would kill them.
        body["StopSignal"] = "SIGKILL"
    if not config.host_network:
        # The kernel's new network namespace is all that a sandbox needs: the network driver does the rest, and the node
        # gives the pod its files. Docker's own part would run its program twice more for each sandbox, a fifth of a
        # pod's start.
        body["NetworkDisabled"] = True
        if config.hostname:
            body["Hostname"] = config.hostname
    return body


def placement_in(attrs: Mapping[str, Any], place: Place) -> Place:
    """Return the placement of a sandbox's containers: its cgroup, its runtime and its shared namespaces."""
    host = attrs["HostConfig"]
    sandbox_id = str(attrs["Id"])
    labels = attrs["Config"].get("Labels") or {}
    shared = "host" if host.get("PidMode") == "host" else ""
    if labels.get(SHARED_PID):
        shared = f"container:{sandbox_id}"
    return replace(
        place,
        sandbox_id=sandbox_id,
        cgroup_parent=str(host.get("CgroupParent") or ""),
        runtime=str(host.get("Runtime") or ""),
        host_ipc=host.get("IpcMode") == "host",
        shared_pid=shared,
        selinux_level=selinux.level_of(attrs),
    )


def _mount(mount: Mount, config: ContainerConfig) -> dict[str, Any]:
    # Private is Docker's default, except for sources that contain its data directory. There it uses rslave and rejects
    # private.
    options: dict[str, Any] = {} if mount.propagation == "private" else {"Propagation": mount.propagation}
    if mount.recursive_readonly:
        # Docker makes submounts read-only if the kernel supports that. This option makes it fail otherwise.
        options["ReadOnlyForceRecursive"] = True
    elif mount.readonly and not config.allows_readonly_submounts:
        # Recursion is the default since Docker 25. An older daemon ignores the option.
        options["ReadOnlyNonRecursive"] = True
    return {
        "Type": "bind",
        "Source": mount.host_path,
        "Target": mount.container_path,
        "ReadOnly": mount.readonly,
        "BindOptions": options,
    }


def security_options(config: ContainerConfig, seccomp: str) -> list[str]:
    """Build `SecurityOpt`. `seccomp` is the content of a `localhost/` profile, or '' without one."""
    options = []
    if config.no_new_privileges:
        options.append("no-new-privileges")
    if seccomp:
        options.append(f"seccomp={seccomp}")
    elif config.seccomp_profile == "unconfined":
        options.append("seccomp=unconfined")
    if config.apparmor_profile not in ("", "runtime/default"):
        options.append(f"apparmor={config.apparmor_profile.removeprefix('localhost/')}")
    return options


def capability_options(config: ContainerConfig, withheld: frozenset[str]) -> dict[str, list[str]]:
    """Build `CapAdd` and `CapDrop` without overlap, because in Docker adding a capability wins over dropping it."""
    if not (config.add_capabilities or config.drop_capabilities):
        return {}
    kept = capabilities.allowed(config.add_capabilities, config.drop_capabilities)
    if "ALL" in config.add_capabilities and "ALL" not in config.drop_capabilities:
        # Not by name: an older daemon rejects the names of the newest capabilities.
        return {"CapAdd": ["ALL"], "CapDrop": sorted(set(capabilities.NAMES) - kept | withheld)}
    return {"CapAdd": sorted(kept), "CapDrop": ["ALL"]}


def ulimit(name: str, limits: str) -> dict[str, Any]:
    """Translate a limit in the syntax of `docker run --ulimit`: `soft[:hard]`."""
    soft, _, hard = limits.partition(":")
    return {"Name": name, "Soft": int(soft), "Hard": int(hard or soft)}


def _annotations(config: ContainerConfig, place: Place) -> dict[str, str]:
    annotations = dict(config.device_annotations)
    if place.runtime in signals.RUNC:
        annotations[SHIM_GROUP] = place.sandbox_id
    return annotations


def host_config(config: ContainerConfig, place: Place) -> dict[str, Any]:
    """Build a container's HostConfig, which joins its sandbox's network and IPC namespaces."""
    sandbox = f"container:{place.sandbox_id}"
    # A later mount covers an earlier one at the same path, which Docker would reject.
    visible = {posixpath.normpath(mount.container_path): mount for mount in config.mounts}
    host: dict[str, Any] = {
        "NetworkMode": sandbox,
        "IpcMode": "host" if place.host_ipc else sandbox,
        "OomScoreAdj": max(config.resources.oom_score_adj, place.oom_floor),
        "LogConfig": LOG_CONFIG,
        "Privileged": config.privileged,
        "ReadonlyRootfs": config.readonly_rootfs,
        **capability_options(config, place.withheld),
        "Mounts": [_mount(mount, config) for mount in visible.values()],
        "CgroupParent": place.cgroup_parent,
        "SecurityOpt": security_options(config, place.seccomp),
        **DAEMON_OVERRIDES,
        **limits(config.resources),
    }
    host["SecurityOpt"] += selinux.label_options(config.selinux_options, place.selinux_level)
    pid_mode = f"container:{config.target_container_id}" if config.target_container_id else place.shared_pid
    if pid_mode:
        host["PidMode"] = pid_mode
    if config.supplemental_groups:
        host["GroupAdd"] = [str(group) for group in config.supplemental_groups]
    if config.unmasked_proc:
        host |= {"MaskedPaths": [], "ReadonlyPaths": []}
    elif not config.privileged:
        host["MaskedPaths"] = rootfs.MASKED  # the kubelet's list; Docker's own depends on its version
    if config.devices:
        host["Devices"] = [
            {"PathOnHost": d.host_path, "PathInContainer": d.container_path, "CgroupPermissions": d.permissions}
            for d in config.devices
        ]
    if config.cdi:
        host |= cdi.host_fields(config.cdi)
    if annotations := _annotations(config, place):
        host["Annotations"] = annotations
    if place.runtime:
        host["Runtime"] = place.runtime
    requested = {name: f"{soft}:{hard}" for name, (soft, hard) in config.ulimits.items()}
    if ulimits := {**requested, **place.ulimits}:  # a pod cannot override the administrator
        host["Ulimits"] = [ulimit(name, value) for name, value in ulimits.items()]
    return host


def features_of(info: Mapping[str, Any], *, has_cgroups: bool) -> RuntimeFeatures:
    """Return a daemon's features from its `GET /info`.

    Its user namespaces are no use: all containers would share one.
    """

    def version(key: str) -> tuple[int, ...]:
        return tuple(map(int, re.findall(r"\d+", str(info.get(key)))))

    # An older daemon ignores the option.
    is_recursive = version("ServerVersion") >= (25,) and version("KernelVersion") >= (5, 12)
    return RuntimeFeatures(
        recursive_readonly_mounts=is_recursive,
        strict_groups=True,
        pod_limits=has_cgroups,
        resizing=True,
        cdi=True,
        freezing=has_cgroups,
        enforces=_enforced(info, has_cgroups=has_cgroups),
        ulimits=True,
        cdi_tmpfs=True,
        selinux="name=selinux" in (info.get("SecurityOptions") or ()),
        oci_runtimes={"": info.get("DefaultRuntime", ""), **{name: name for name in info.get("Runtimes") or ()}},
    )


def _enforced(info: Mapping[str, Any], *, has_cgroups: bool) -> frozenset[Restriction]:
    """Return what a daemon enforces. It starts a container without a limit whose controller the kernel lacks."""
    enforced = set(Restriction)
    if info.get("MemoryLimit") is False:
        enforced.remove(Restriction.MEMORY_LIMIT)
    if info.get("CpuCfsQuota") is False:
        enforced.remove(Restriction.CPU_LIMIT)
    if not has_cgroups:  # this limit is on the pod's cgroup
        enforced.remove(Restriction.PIDS_LIMIT)
    return frozenset(enforced)


def limits(resources: ContainerResources) -> dict[str, Any]:
    """Translate cgroup limits."""
    host: dict[str, Any] = {"CpuShares": cpu_shares(resources.cpu_request_millis)}
    if resources.cpu_limit_millis:
        quota = resources.cpu_limit_millis * CPU_PERIOD_MICROS // 1000
        host |= {"CpuPeriod": CPU_PERIOD_MICROS, "CpuQuota": max(quota, MIN_CPU_QUOTA)}
    if resources.memory_limit_bytes:
        # MemorySwap is memory plus swap, so the same value disables swap.
        host |= {"Memory": resources.memory_limit_bytes, "MemorySwap": resources.memory_limit_bytes}
    if resources.pids_limit:
        host["PidsLimit"] = resources.pids_limit
    return host


def container_body(config: ContainerConfig, place: Place) -> dict[str, Any]:
    """Build the body of `POST /containers/create` for a container."""
    labels = {
        **config.labels,
        TYPE: "container",
        SANDBOX_ID: place.sandbox_id,
        NAME: config.name,
        ATTEMPT: str(config.attempt),
        NODE: place.node_name,
    }
    if config.oom_group:
        labels[OOM_GROUP] = "true"
    assigned = [f"{key}={value}" for key, value in config.env.items()]
    unset = [name for name in config.unset_env if name not in config.env]  # Docker removes a name without a value
    body: dict[str, Any] = {
        "Image": config.image,
        "Env": [*assigned, *unset],
        "Labels": labels,
        "OpenStdin": config.stdin,
        "StdinOnce": config.stdin and config.stdin_once,
        "Tty": config.tty,
        "Healthcheck": {"Test": ["NONE"]},
        "HostConfig": host_config(config, place),
    }
    if config.command is not None:
        body["Entrypoint"] = list(config.command)
    if config.args is not None:
        body["Cmd"] = list(config.args)
    if config.working_dir:
        body["WorkingDir"] = config.working_dir
    if config.stop_signal:
        body["StopSignal"] = config.stop_signal
    if config.user:
        body["User"] = config.user
    if body.get("Entrypoint") == [""]:  # Docker would take it as none, and run the arguments
        return unstartable(body, "the command is empty")
    return body


def unstartable(body: Mapping[str, Any], problem: str) -> dict[str, Any]:
    """Return the body of a container whose start fails with a problem that Docker handles at the creation.

    containerd finds it at the start, which fails a pod with the restart policy Never instead of leaving it Pending.
    The problem takes the place of the program, so that the runtime's error quotes it.
    """
    return {**body, "WorkingDir": "/", "Entrypoint": [problem]}


def parse_time(text: str) -> float:
    """Parse a Docker timestamp into Unix seconds. Docker writes the year 1 for never, which becomes 0."""
    return 0.0 if not text or text.startswith("0001-") else datetime.fromisoformat(text).timestamp()


def user_labels(labels: Mapping[str, str]) -> dict[str, str]:
    """Return the labels that the caller gave."""
    return {k: v for k, v in labels.items() if k not in OURS}


def attrs_from_row(row: Mapping[str, Any]) -> dict[str, Any]:
    """Convert a row of `GET /containers/json` to the form of an inspect result.

    It has no process, times or exit code.
    """
    return {
        "Id": row["Id"],
        "Created": datetime.fromtimestamp(row.get("Created") or 0, UTC).isoformat(),
        "Image": row.get("ImageID", ""),
        "Config": {"Labels": row.get("Labels"), "Image": row.get("Image", "")},
        "HostConfig": row.get("HostConfig") or {},
        "State": {"Status": UNKNOWN, "Running": row.get("State") in ("running", "paused"), "Pid": 0},
    }


def sandbox_status(attrs: Mapping[str, Any]) -> SandboxStatus:
    """Read a sandbox from `GET /containers/{id}/json`."""
    state = attrs["State"]
    labels = attrs["Config"].get("Labels") or {}
    running = bool(state.get("Running"))
    private = attrs["HostConfig"].get("NetworkMode") != "host"
    return SandboxStatus(
        id=attrs["Id"],
        ready=running,
        created_at=parse_time(attrs.get("Created", "")),
        labels=user_labels(labels),
        netns_path=f"/proc/{state['Pid']}/ns/net" if running and private and state["Pid"] else "",
        attempt=int(labels.get(ATTEMPT, "0")),
    )


def _exit_reason(state: Mapping[str, Any], exit_code: int) -> str:
    if state.get("OOMKilled"):
        return "OOMKilled"
    return "Completed" if exit_code == 0 else "Error"


def container_status(attrs: Mapping[str, Any]) -> ContainerStatus:
    """Read a container from `GET /containers/{id}/json`.

    After a failed start, Docker leaves a container `created` with an error. CRI reports an exit with code 128.
    """
    raw = attrs["State"]
    labels = attrs["Config"].get("Labels") or {}
    exit_code = int(raw.get("ExitCode") or 0)
    failed_start = raw.get("Status") == "created" and bool(raw.get("Error"))
    state = ContainerState.EXITED
    reason = ""
    finished = parse_time(raw.get("FinishedAt", ""))
    if raw.get("Status") == UNKNOWN:
        state = ContainerState.UNKNOWN
    elif raw.get("Running"):
        state = ContainerState.RUNNING
        finished = 0.0
    elif failed_start:
        reason = "StartError"
        exit_code = START_ERROR_CODE
        finished = parse_time(attrs.get("Created", ""))
    elif raw.get("Status") == "created":
        state = ContainerState.CREATED
        finished = 0.0
    else:
        reason = _exit_reason(raw, exit_code)
    return ContainerStatus(
        id=attrs["Id"],
        sandbox_id=labels.get(SANDBOX_ID, ""),
        name=labels.get(NAME, ""),
        attempt=int(labels.get(ATTEMPT, "0")),
        state=state,
        image=attrs["Config"].get("Image", ""),
        image_id=attrs.get("Image", ""),
        image_ref=labels.get(IMAGE_REF, ""),
        created_at=parse_time(attrs.get("Created", "")),
        started_at=parse_time(raw.get("StartedAt", "")),
        finished_at=finished,
        exit_code=exit_code if state is ContainerState.EXITED else 0,
        reason=reason,
        message=str(raw.get("Error") or "") if state is ContainerState.EXITED else "",
        labels=user_labels(labels),
        pid=int(raw.get("Pid") or 0),
        log_path=str(attrs.get("LogPath") or ""),
        user=labels.get(USER, ""),
        groups=tuple(map(int, labels.get(GROUPS, "").split())),
    )
