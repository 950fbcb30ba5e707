"""Compute the rules of aggregated ClusterRoles. Pure."""

from collections.abc import Iterable, Mapping
from typing import Any

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.selectors import from_label_selector


def aggregated_rules(role: Mapping[str, Any], roles: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Return the rules of all ClusterRoles that a role's selectors select, each once, in the order of names."""
    selectors = [
        from_label_selector(selector) for selector in role["aggregationRule"].get("clusterRoleSelectors") or ()
    ]
    chosen = {
        other["metadata"]["name"]: other.get("rules") or ()
        for other in roles
        if any(selector.matches(labels_of(other)) for selector in selectors)
    }
    chosen.pop(role["metadata"]["name"], None)
    found: list[Mapping[str, Any]] = []
    for name in sorted(chosen):
        found += [rule for rule in chosen[name] if rule not in found]
    return found
