"""The architectures of the cluster's nodes, and whether they can run an image."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

import orjson

from windlass import ForbiddenError, NotFoundError, Obj
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass.objects import labels_of
from windlass_images.references import ARCHITECTURE_LABEL
from windlass_oci import platforms


async def node_architectures(client: Client) -> list[str]:
    """Return the architecture of each Node, or the API server's if the user may not list Nodes. Raises ApiError."""
    try:
        nodes = await client.list(NODES, metadata_only=True)
    except ForbiddenError, NotFoundError:
        platform = str(orjson.loads((await client.raw("GET", "/version")).body).get("platform", ""))
        return [platform.removeprefix("linux/")] if platform else []
    return _architectures_of(nodes["items"])


def most_common(nodes: Sequence[Obj], selector: Mapping[str, str], resource: str) -> str:
    """Return the most common architecture of the nodes that suit a pod. A wish that no node meets is ignored."""
    wishes = (
        lambda node: selector.items() <= labels_of(node).items(),
        lambda node: not resource or node.get("status", {}).get("allocatable", {}).get(resource, "0") != "0",
        _takes_pods,
    )
    for wish in wishes:
        nodes = list(filter(wish, nodes)) or nodes
    architectures = _architectures_of(nodes)
    return max(architectures, key=architectures.count, default="")


def platform_warning(name: str, specs: Sequence[Mapping[str, Any]], architectures: Collection[str]) -> str:
    """Return a warning if some nodes can run none of an image's platforms, or ''."""
    present = set(architectures)
    matching = sorted(found for found in present if any(platforms.runs_on(spec, found) for spec in specs))
    if matching and len(matching) < len(present):
        return f"the nodes have several architectures, and {name} runs only on {', '.join(matching)}"
    return platforms.no_node_warning(name, specs, present)


def _architectures_of(nodes: Sequence[Obj]) -> list[str]:
    return sorted(labels_of(node)[ARCHITECTURE_LABEL] for node in nodes if ARCHITECTURE_LABEL in labels_of(node))


def _takes_pods(node: Obj) -> bool:
    spec = node.get("spec") or {}
    is_tainted = any(taint["effect"] != "PreferNoSchedule" for taint in spec.get("taints") or ())
    return not (is_tainted or spec.get("unschedulable"))
