"""The Node annotations that request and confirm holds, one of each for a namespace. Pure."""

import hashlib
import json
from collections.abc import Mapping
from dataclasses import dataclass

from windlass import ObjView
from windlass.objects import annotations_of

WANTED_PREFIX = "hold.compose.windlass.dev/"
"""On a Node, followed by a namespace: the holds that the node must keep."""
CONFIRMED_PREFIX = "held.compose.windlass.dev/"
"""On a Node, followed by a namespace: the node's confirmation of those holds."""


@dataclass(frozen=True, slots=True)
class Hold:
    """What Docker must keep for a service. `image` is a name, an ID, or '' on another runtime."""

    image: str = ""
    volumes: frozenset[str] = frozenset()


def encode(holds: Mapping[str, Hold]) -> str | None:
    """Return the annotation for holds by `PROJECT/SERVICE`, or None if there are none."""
    entries = {key: {"image": hold.image, "volumes": sorted(hold.volumes)} for key, hold in holds.items()}
    return json.dumps(entries, sort_keys=True, separators=(",", ":")) if entries else None


def wanted_holds(node: ObjView, namespace: str) -> dict[str, Hold]:
    """Return the holds that are requested of a node. Raises ValueError for a damaged annotation."""
    name = WANTED_PREFIX + namespace
    try:
        entries = json.loads(annotations_of(node).get(name, "{}"))
        return {key: Hold(entry["image"], frozenset(entry["volumes"])) for key, entry in entries.items()}
    except (AttributeError, KeyError, TypeError, ValueError) as error:
        raise ValueError(f"node {node['metadata']['name']}: the annotation {name} is damaged: {error}") from None


def namespaces_of(node: ObjView) -> set[str]:
    """Return the namespaces that have a request or a confirmation on a node."""
    names = (name for name in annotations_of(node) if name.startswith((WANTED_PREFIX, CONFIRMED_PREFIX)))
    return {name.partition("/")[2] for name in names}


def confirmation(node: ObjView, namespace: str) -> str | None:
    """Return the annotation that confirms the present request, or None if there is no request."""
    wanted = annotations_of(node).get(WANTED_PREFIX + namespace)
    return hashlib.sha256(wanted.encode()).hexdigest()[:16] if wanted else None


def is_confirmed(node: ObjView, namespace: str) -> bool:
    """Return whether Docker has exactly the requested holds."""
    return annotations_of(node).get(CONFIRMED_PREFIX + namespace) == confirmation(node, namespace)
