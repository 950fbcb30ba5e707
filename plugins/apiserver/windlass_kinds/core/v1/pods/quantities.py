"""A pod's requests and limits as exact quantities, for quotas and limit ranges. Pure."""

from collections.abc import Iterable, Mapping
from typing import Any

from windlass.apimachinery.meta import is_sidecar
from windlass.apimachinery.quantity import add, compare

Amounts = dict[str, str]
"""Quantities by resource, as they are written in objects."""
ZERO = "0"


def is_zero(text: str) -> bool:
    """Return whether a quantity is zero."""
    return compare(text, ZERO) == 0


def plus(first: Mapping[str, str], second: Mapping[str, str]) -> Amounts:
    """Add amounts. A zero does not affect the format of the sum."""
    found = dict(first)
    for name, text in second.items():
        known = found.get(name)
        if known is None or is_zero(known):
            found[name] = text
        elif not is_zero(text):
            found[name] = add(known, text)
    return found


def minus(first: Mapping[str, str], second: Mapping[str, str]) -> Amounts:
    """Subtract amounts. A missing amount counts as zero."""
    return plus(first, {name: _negative(text) for name, text in second.items()})


def _negative(text: str) -> str:
    if text.startswith("-"):
        return text[1:]
    return ZERO if is_zero(text) else f"-{text.removeprefix('+')}"


def total(parts: Iterable[Mapping[str, str]]) -> Amounts:
    """Return the sum of all amounts."""
    found: Amounts = {}
    for part in parts:
        found = plus(found, part)
    return found


def nonzero(amounts: Mapping[str, str]) -> Amounts:
    """Omit the amounts that are zero."""
    return {name: text for name, text in amounts.items() if not is_zero(text)}


def container_amounts(container: Mapping[str, Any], field: str) -> Amounts:
    """Return the `requests` or `limits` of a container, or the pod-level ones of a pod's spec."""
    return dict((container.get("resources") or {}).get(field) or {})


def pod_amounts(spec: Mapping[str, Any], field: str) -> Amounts:
    """Sum a pod's `requests` or `limits` as the API defines them.

    Containers and sidecars run together; each other init container runs with the sidecars started before it; the pod
    needs the larger. A pod-level amount replaces that sum. The overhead is added to the requests, and to the limits
    that are set.
    """
    found = containers_total(spec, field) | container_amounts(spec, field)
    overhead = dict(spec.get("overhead") or {})
    if field == "limits":
        overhead = {name: text for name, text in overhead.items() if name in found and not is_zero(found[name])}
    return plus(found, overhead)


def containers_total(spec: Mapping[str, Any], field: str) -> Amounts:
    """Return the largest sum of `requests` or `limits` over the containers that run at the same time."""
    running = total(container_amounts(container, field) for container in spec.get("containers") or ())
    sidecars: Amounts = {}
    peak: Amounts = {}
    for container in spec.get("initContainers") or ():
        amounts = container_amounts(container, field)
        if is_sidecar(container):
            running = plus(running, amounts)
            sidecars = plus(sidecars, amounts)
            peak = greater(peak, sidecars)
        else:
            peak = greater(peak, plus(amounts, sidecars))
    return greater(running, peak)


def greater(first: Mapping[str, str], second: Mapping[str, str]) -> Amounts:
    """Return the larger amount of each resource."""
    found = dict(first)
    for name, text in second.items():
        if name not in found or (text != found[name] and compare(text, found[name]) > 0):
            found[name] = text
    return found
