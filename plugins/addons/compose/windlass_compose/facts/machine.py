"""Finds the node whose files are those of the machine on which the command runs."""

import os
import socket
from collections.abc import Collection
from contextlib import suppress
from urllib.parse import urlsplit

from windlass import ApiError, Obj
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass.errors import ForbiddenError, NotFoundError
from windlass.plugin.hostfs.files import read_or_empty

BOOT_ID = "/proc/sys/kernel/random/boot_id"
MACHINE_ID = "/etc/machine-id"
CONTAINER_MARKERS = ("/.dockerenv", "/run/.containerenv")


async def find_node(client: Client, namespace: str, used: Collection[str] = ()) -> str:
    """Return this machine's node if pods of the namespace may mount its paths, or ''. Raises ApiError.

    Several agents can share a machine. One of the `used` nodes is then preferred, and next the one with our address.
    """
    nodes = [node for node in await local_nodes(client) if _name(node) in used or not _is_reserved(node)]
    if not nodes or not await is_privileged(client, namespace):
        return ""
    return _name(min(nodes, key=lambda node: (_name(node) not in used, not _has_local_address(node), _name(node))))


async def local_nodes(client: Client) -> list[Obj]:
    """Return the nodes on this machine, or none if the user may not list nodes. Raises ApiError."""
    try:
        nodes = (await client.list(NODES))["items"]
    except ForbiddenError:
        return []
    boot_id = read_or_empty(BOOT_ID).strip()
    machine_id = read_or_empty(MACHINE_ID).strip()
    return [node for node in nodes if _is_local(node, boot_id, machine_id)]


def is_server_elsewhere(client: Client) -> bool:
    """Return whether the API server is known to be on another machine. Blocks."""
    host = urlsplit(getattr(client.transport, "server", "")).hostname
    if not host:
        return False
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError:
        return True  # only a proxy knows the name
    return not any(_is_own_address(str(entry[4][0])) for entry in found)


def _is_local(node: Obj, boot_id: str, machine_id: str) -> bool:
    """Compare both IDs: a container has its host's boot ID, and a cloned machine has its original's machine ID."""
    info = (node.get("status") or {}).get("nodeInfo") or {}
    if info.get("containerRuntimeVersion", "").startswith("hollow:") or info.get("machineID", "") != machine_id:
        return False
    if not machine_id:
        return bool(boot_id) and info.get("bootID") == boot_id and not any(map(os.path.exists, CONTAINER_MARKERS))
    # After a reboot, the Node has the previous boot ID until its agent reports.
    return info.get("bootID") == boot_id or (_name(node) == socket.gethostname().lower() and _has_local_address(node))


def _name(node: Obj) -> str:
    return str(node["metadata"]["name"])


def _is_reserved(node: Obj) -> bool:
    """Return whether an administrator's taint keeps services away. Taints for node conditions are temporary."""
    taints = (node.get("spec") or {}).get("taints") or ()
    return any(
        taint["effect"] != "PreferNoSchedule" and not taint["key"].startswith("node.kubernetes.io/") for taint in taints
    )


def _has_local_address(node: Obj) -> bool:
    entries = node["status"].get("addresses", ())
    return any(_is_own_address(entry["address"]) for entry in entries if entry["type"] == "InternalIP")


def _is_own_address(address: str) -> bool:
    with suppress(OSError), socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
        probe.bind((address, 0))
        return True
    return False


async def is_privileged(client: Client, namespace: str) -> bool:
    """Return whether Pod Security allows more than `baseline`, such as host paths.

    This tries a pod in a dry run, since the defaults and exemptions cannot be read.
    """
    spec = {
        "containers": [{"name": "probe", "image": "probe"}],
        "volumes": [{"name": "probe", "hostPath": {"path": "/"}}],
    }
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"generateName": "probe-"}, "spec": spec}
    for candidate in (namespace, "default"):  # a namespace that does not exist yet gets the cluster's defaults
        try:
            await client.raw("POST", f"/api/v1/namespaces/{candidate}/pods", params={"dryRun": "All"}, body=pod)
        except NotFoundError:
            continue
        except ApiError as error:
            return "violates PodSecurity" not in str(error)
        break
    return True
