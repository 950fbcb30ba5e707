"""Full disks. A node's messages name the pod or the claim that has the space, and end with the remedy."""

from contextlib import suppress

from windlass import Obj
from windlass.apis.resources import NODES
from windlass.objects import get_condition
from windlass_diagnosis.reader import ClusterReader, UnreadableError

TAINT = "node.kubernetes.io/disk-pressure"
REMEDY = " To fix it, "
GENERIC = "kubelet has disk pressure"
"""The whole message of a node that does not know who has the space."""


def split(message: str) -> tuple[str, str]:
    """Return a node's explanation, and its remedy as a sentence or ''. Pure."""
    cause, _, remedy = message.removeprefix(GENERIC).removeprefix(". ").partition(REMEDY)
    if remedy:
        remedy = remedy[0].upper() + remedy[1:].removesuffix(".") + "."
    return cause, remedy


def explanation_of(node: Obj) -> tuple[str, str]:
    """Return why a node is short of disk space, and the remedy. Both are '' if it is not, or does not know. Pure."""
    condition = get_condition(node, "DiskPressure") or {}
    return split(condition.get("message") or "") if condition.get("status") == "True" else ("", "")


async def of_nodes(cluster: ClusterReader) -> tuple[list[str], str]:
    """Return a line on each node that is short of disk space, and the first remedy or ''."""
    lines = []
    remedies = []
    with suppress(UnreadableError):
        for node in await cluster.find(NODES):
            cause, remedy = explanation_of(node)
            if cause:
                lines.append(f"node {node['metadata']['name']}: {cause}")
                remedies.append(remedy)
    return lines, next(filter(None, remedies), "")
