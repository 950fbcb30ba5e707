"""Which writes matter most when a store is short of space. Pure.

This parses the objects, so a store calls it only while its disk is full.
"""

from enum import IntEnum
from typing import Any, Protocol, runtime_checkable

import orjson

SMALL_GROWTH_BYTES = 4096
"""Enough for a deletion's timestamp and finalizers, or for a taint, a binding or a number of replicas."""
_VITAL_PREFIXES = ("coordination.k8s.io/leases/", "windlass.dev/revokednodes/", "windlass.dev/clusters/")
"""Leases, the record that a Node's deletion needs, and the cluster's identity."""


class Urgency(IntEnum):
    """As space runs out, writes are rejected in this order."""

    NEW_DATA = 0
    SMALL_CHANGE = 1
    """Also a status that grows by much, so that it cannot take the space of all others."""
    STATUS = 2
    RELEASE = 3
    """A deletion, a step towards one, or a change that needs no more space."""


@runtime_checkable
class KeepsReserve(Protocol):
    """A store that has space of its own for the time when its disk is full."""

    @property
    def shortage(self) -> str:
        """A warning while the store lives on that space, or ''."""
        ...


def urgency_of(key: str, old: bytes | None, new: bytes | None) -> Urgency:
    """Classify a write. `old` is None for a new key, and `new` for a deletion."""
    if new is None or (old is not None and len(new) <= len(old)):
        return Urgency.RELEASE
    is_small = len(new) - len(old or b"") <= SMALL_GROWTH_BYTES
    if is_small and key.startswith(_VITAL_PREFIXES):
        return Urgency.STATUS
    if old is None:
        return Urgency.NEW_DATA
    before = _parse(old)
    after = _parse(new)
    if is_small and _is_terminating(after):
        return Urgency.RELEASE
    if before.get("status") != after.get("status") and before.get("spec") == after.get("spec"):
        return Urgency.STATUS if is_small else Urgency.SMALL_CHANGE
    return Urgency.SMALL_CHANGE if is_small else Urgency.NEW_DATA


def _parse(value: bytes) -> dict[str, Any]:
    try:
        parsed = orjson.loads(value)
    except ValueError:
        return {}
    return parsed if isinstance(parsed, dict) else {}


def _is_terminating(obj: dict[str, Any]) -> bool:
    metadata = obj.get("metadata")
    return isinstance(metadata, dict) and bool(metadata.get("deletionTimestamp"))
