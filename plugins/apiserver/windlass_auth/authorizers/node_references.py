"""Finds a pod that gives its node access to a ServiceAccount, ConfigMap or Secret.

A search costs as much as the node has pods, and each pod that starts causes one. So the pod that was found last is
checked first. Only its name is remembered, never the decision.
"""

from dataclasses import dataclass
from functools import lru_cache

from windlass.apimachinery.types import ObjView
from windlass.caches import transient
from windlass.plugin.interfaces.authn import ObjectReader
from windlass_auth.authorizers.node_storage import pods_of
from windlass_kinds.rules.pod_references import referenced_names

MAX_HINTS = 8192


@dataclass(slots=True)
class _Hint:
    pod_name: str = ""


@transient
@lru_cache(maxsize=MAX_HINTS)
def _hint(_key_hash: int) -> _Hint:
    """Take a hash, because a client chooses the names and their lengths. A collision only costs a search."""
    return _Hint()


def is_referenced(resource: str, namespace: str, name: str, node: str, reader: ObjectReader) -> bool:
    """Return whether a pod on the node refers to the object."""
    hint = _hint(hash((resource, namespace, name, node)))
    last = reader.get("pods", namespace, hint.pod_name) if hint.pod_name else None
    if last is not None and last["spec"].get("nodeName") == node and _refers_to(last, resource, name):
        return True
    for pod in pods_of(node, namespace, reader):
        if _refers_to(pod, resource, name):
            hint.pod_name = pod["metadata"]["name"]
            return True
    return False


def _refers_to(pod: ObjView, resource: str, name: str) -> bool:
    if resource == "serviceaccounts":
        return bool(pod["spec"].get("serviceAccountName") == name)
    return name in set(referenced_names(pod["spec"], resource))
