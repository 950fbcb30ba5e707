"""Step: the files that the node mounts into every container: /etc/hosts, /etc/hostname and /etc/resolv.conf.

Each pod has one of each in its directory. As in Kubernetes, /etc/hosts is rewritten in place before each container
starts, and the other two last as long as the sandbox, so an init container can change them. Their size counts as the
pod's ephemeral storage. With a read-only root file system, only /etc/hosts is writable.
"""

import os
import socket
from collections.abc import Sequence
from contextlib import suppress
from functools import lru_cache
from pathlib import Path, PurePosixPath

from windlass import Obj
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.runtime import Mount
from windlass_hostagent.pods.config.dns import DnsWarning, pod_dns
from windlass_hostagent.pods.config.host_dns import HostDns
from windlass_hostagent.pods.config.hostname import hosts_file, kernel_name
from windlass_hostagent.pods.context import AgentContext

HOSTS = "etc-hosts"
HOSTNAME = "hostname"
RESOLV_CONF = "resolv.conf"
MOUNT_PATHS = {HOSTS: "/etc/hosts", HOSTNAME: "/etc/hostname", RESOLV_CONF: "/etc/resolv.conf"}
SIMULATED = "hollow"
"""Simulated pods get no files: thousands of them would only load the disk."""


def _is_current(path: Path, text: str) -> bool:
    """Return whether a file needs no write. The read is limited, because a container may have filled the file."""
    wanted = text.encode()
    try:
        with path.open("rb") as file:
            found = file.read(len(wanted) + 1)
    except FileNotFoundError:
        return False
    return found == wanted or (path.name != HOSTS and bool(found))


@lru_cache(maxsize=1)
def _host_dns(path: Path) -> HostDns:
    """Return one reader for all pods. It parses the files again only when they have changed."""
    return HostDns(path)


def resolver(context: AgentContext, pod: Obj) -> tuple[str, list[DnsWarning]]:
    """Return the pod's resolv.conf and the warnings about it."""
    options = context.options
    config, warnings = pod_dns(pod, options.dns, _host_dns(options.resolv_conf).config())
    return config.text(), warnings


def node_files(context: AgentContext, pod: Obj, container: Obj, ips: Sequence[str]) -> list[Mount]:
    """Write the files and return their mounts, except for paths at which the container mounts a volume.

    It blocks for a few small calls to the local disk, which cost less than a thread when pods start in bursts.
    """
    if context.runtime_name == SIMULATED:
        return []
    folder = context.data_dir / "pods" / pod["metadata"]["uid"]
    folder.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o750)  # it has world-writable files and directories, which are for containers only
    readonly = bool((container.get("securityContext") or {}).get("readOnlyRootFilesystem"))
    own = {str(PurePosixPath(mount["mountPath"])) for mount in container.get("volumeMounts") or ()}
    host_network = bool(pod["spec"].get("hostNetwork"))
    node_hosts = read_or_empty(context.options.hosts) if host_network else ""
    domain = context.options.dns.domain
    texts = {
        HOSTS: hosts_file(pod, ips, domain, node_hosts, context.host_ips),
        HOSTNAME: f"{socket.gethostname() if host_network else kernel_name(pod, domain)}\n",
        RESOLV_CONF: resolver(context, pod)[0],
    }
    mounts = []
    for name, mount_path in MOUNT_PATHS.items():
        if mount_path in own:
            continue
        path = folder / name
        if not _is_current(path, texts[name]):
            path.write_text(texts[name], encoding="utf-8")
            path.chmod(0o644)
        mounts.append(Mount(str(path), mount_path, readonly=readonly and name != HOSTS, selinux_relabel="private"))
    return mounts


def written_bytes(folder: Path) -> int:
    """Return the disk usage of these files and the termination logs in a pod's `folder`. Blocks briefly."""
    paths = [f"{folder}/{name}" for name in MOUNT_PATHS]
    for where, _, names in os.walk(f"{folder}/containers"):
        paths += [f"{where}/{name}" for name in names]
    total = 0
    for path in paths:
        with suppress(OSError):
            total += os.lstat(path).st_blocks * 512
    return total


def remove_node_files(context: AgentContext, uid: str) -> None:
    """Remove a pod's files. Safe to repeat."""
    for name in MOUNT_PATHS:
        (context.data_dir / "pods" / uid / name).unlink(missing_ok=True)
