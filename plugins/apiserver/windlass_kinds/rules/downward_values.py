"""Values of a pod's fields and resources, as the downward API shows them. Pure."""

import math
from collections.abc import Mapping, Sequence

from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.quantity import parse_quantity
from windlass.apimachinery.types import ObjView

ESCAPES = {ord(sign): f"\\{letter}" for sign, letter in zip('\a\b\f\n\r\t\v\\"', 'abfnrtv\\"', strict=True)}


def format_map(values: Mapping[str, str]) -> str:
    """Format labels or annotations for a file: one `key="value"` line each, sorted, and quoted as in Go."""
    return "\n".join(f"{key}={quote(str(values[key]))}" for key in sorted(values))


def quote(text: str) -> str:
    """Quote a string as Go's `%q` does: printable characters as they are, the others escaped."""
    escaped = text.translate(ESCAPES)
    return f'"{escaped if escaped.isprintable() else "".join(map(_printable, escaped))}"'


def _printable(character: str) -> str:
    code = ord(character)
    if character.isprintable():
        return character
    if code < 0x80:
        return f"\\x{code:02x}"
    return f"\\u{code:04x}" if code <= 0xFFFF else f"\\U{code:08x}"


def subscript(path: str) -> tuple[str, str] | None:
    """Split `metadata.labels['key']` into (metadata.labels, key); None for other paths."""
    where, bracket, rest = path.partition("['")
    return (where, rest[:-2]) if bracket and rest.endswith("']") else None


def field_value(path: str, pod: ObjView, ips: Sequence[str] = (), host_ips: Sequence[str] = ()) -> str:
    """Return the value of a pod's field. Raises KeyError for a path that the downward API does not support."""
    meta = pod["metadata"]
    spec = pod["spec"]
    keyed = subscript(path)
    if keyed is not None and keyed[0] in ("metadata.labels", "metadata.annotations"):
        return str((meta.get(keyed[0].removeprefix("metadata.")) or {}).get(keyed[1], ""))
    plain = {
        "metadata.name": meta["name"],
        "metadata.namespace": meta["namespace"],
        "metadata.uid": meta["uid"],
        "metadata.labels": format_map(labels_of(pod)),
        "metadata.annotations": format_map(annotations_of(pod)),
        "spec.host": spec.get("nodeName", ""),
        "spec.nodeName": spec.get("nodeName", ""),
        "spec.serviceAccountName": spec.get("serviceAccountName", ""),
        "status.hostIP": next(iter(host_ips), ""),
        "status.hostIPs": ",".join(host_ips),
        "status.podIP": next(iter(ips), ""),
        "status.podIPs": ",".join(ips),
    }
    return str(plain[path])


def resource_value(ref: ObjView, pod: ObjView, container: ObjView | None, allocatable: Mapping[str, str]) -> str:
    """Return a limit or request in units of the divisor, rounded up.

    An unset limit is the pod's, or the node's allocatable amount.

    `container` is used if the reference names no container. Raises KeyError for an unknown container.
    """
    if ref.get("containerName"):
        containers = [*(pod["spec"].get("containers") or ()), *(pod["spec"].get("initContainers") or ())]
        container = next((c for c in containers if c["name"] == ref["containerName"]), None)
    if container is None:
        raise KeyError(ref.get("containerName") or "containerName")
    bound, _, resource = str(ref["resource"]).partition(".")
    resources = container.get("resources") or {}
    quantity = (resources.get(bound) or {}).get(resource)
    if quantity is None and bound == "requests":
        quantity = (resources.get("limits") or {}).get(resource)
    if bound == "limits":
        shared = ((pod["spec"].get("resources") or {}).get("limits") or {}).get(resource)
        limits = quantity, shared, allocatable.get(resource)
        quantity = next((limit for limit in limits if limit is not None and parse_quantity(str(limit))), None)
    divisor = parse_quantity(str(ref.get("divisor") or "1")) or parse_quantity("1")
    return str(math.ceil(parse_quantity(str(quantity or 0)) / divisor))
