"""Format an autoscaler's metrics for kubectl: `cpu: 12%/80%`. Pure."""

from collections.abc import Mapping
from itertools import zip_longest
from typing import Any

from windlass_kinds.rules.autoscaling import SOURCES

SHOWN = 2


def targets(autoscaler: Mapping[str, Any]) -> str:
    """Return the current and the target values of the first few metrics."""
    specs = (autoscaler.get("spec") or {}).get("metrics") or []
    statuses = ((autoscaler.get("status") or {}).get("currentMetrics") or [])[: len(specs)]
    if not specs:
        return "<none>"
    shown = [_shown(spec, status or {}) for spec, status in zip_longest(specs, statuses)]
    more = f" + {len(shown) - SHOWN} more..." if len(shown) > SHOWN else ""
    return ", ".join(shown[:SHOWN]) + more


def _shown(spec: Mapping[str, Any], status: Mapping[str, Any]) -> str:
    place = SOURCES.get(spec["type"], "")
    if not spec.get(place):
        return "<unknown type>"
    source = spec[place]
    current = (status.get(place) or {}).get("current") or {}
    wanted = source["target"]
    if spec["type"] in ("Resource", "ContainerResource"):
        if wanted.get("averageValue") is not None:
            return f"{source['name']}: {current.get('averageValue', '<unknown>')}/{wanted['averageValue']}"
        return f"{source['name']}: {_percent(current, '<unknown>')}/{_percent(wanted, '<auto>')}"
    if wanted.get("averageValue") is not None:
        average = "" if spec["type"] == "Pods" else " (avg)"
        return f"{current.get('averageValue', '<unknown>')}/{wanted['averageValue']}{average}"
    return f"{current.get('value', '<unknown>')}/{wanted.get('value')}"


def _percent(shown_value: Mapping[str, Any], otherwise: str) -> str:
    found = shown_value.get("averageUtilization")
    return otherwise if found is None else f"{found}%"
