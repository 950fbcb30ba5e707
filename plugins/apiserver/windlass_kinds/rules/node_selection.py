"""Match one node against a pod's nodeSelector and required node affinity. Pure.

The scheduler has its own vectorized implementation, for all nodes at once.
"""

from collections.abc import Mapping, Sequence

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import ObjView


def _number(text: str) -> int | None:
    try:
        return int(text)
    except ValueError:
        return None


def _expression(labels: Mapping[str, str], expression: ObjView) -> bool:
    value = labels.get(expression["key"])
    values = expression.get("values") or ()
    match expression["operator"]:
        case "In":
            return value in values
        case "NotIn":
            return value not in values
        case "Exists":
            return value is not None
        case "DoesNotExist":
            return value is None
        case "Gt" | "Lt" as operator:
            ours = _number(value or "")
            bound = _number(values[0]) if values else None
            if ours is None or bound is None:
                return False
            return ours > bound if operator == "Gt" else ours < bound
    return False


def matches_term(node: ObjView, term: ObjView) -> bool:
    """Return whether a node matches all requirements of a node selector term. An empty term matches no node."""
    expressions: Sequence[ObjView] = term.get("matchExpressions") or ()
    fields: Sequence[ObjView] = term.get("matchFields") or ()
    if not expressions and not fields:
        return False
    labels = labels_of(node)
    named = {"metadata.name": node["metadata"]["name"]}
    return all(_expression(labels, e) for e in expressions) and all(
        f["key"] in named and _expression(named, f) for f in fields
    )


def matches_node(spec: ObjView, node: ObjView) -> bool:
    """Return whether a pod spec's nodeSelector and required node affinity allow a node."""
    labels = labels_of(node)
    if any(labels.get(key) != value for key, value in (spec.get("nodeSelector") or {}).items()):
        return False
    affinity = (spec.get("affinity") or {}).get("nodeAffinity") or {}
    required = affinity.get("requiredDuringSchedulingIgnoredDuringExecution")
    return required is None or any(matches_term(node, term) for term in required.get("nodeSelectorTerms") or ())
