"""Evaluate RBAC rules, and find the permissions that one set of rules has beyond another. Pure.

A rule is a `PolicyRule` in its wire format. Rules are indexed by resource, so a lookup does not get slower with their
number.
"""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from windlass.plugin.interfaces.authn import Attributes

ALL = "*"
CONSTRAINED_IMPERSONATION = "impersonate:"
MAX_COMBINATIONS = 10_000
"""Limits the work of one comparison. Even a short rule can name thousands of combinations."""
Rule = Mapping[str, Any]


class TooManyCombinationsError(ValueError):
    """Rules name more combinations of groups, resources and names than can be compared."""


class _Allowed(NamedTuple):
    """The verbs that a rule allows on a resource. Empty `names` means every object."""

    groups: frozenset[str]
    names: frozenset[str]
    verbs: frozenset[str]


class RuleSet:
    """An index of rules."""

    def __init__(self, rules: Sequence[Rule]) -> None:
        self.rules = rules
        self._resources: dict[str, list[_Allowed]] = {}
        self._paths: list[tuple[str, frozenset[str]]] = []
        for rule in rules:
            verbs = frozenset(rule["verbs"])
            allowed = _Allowed(
                frozenset(rule.get("apiGroups") or ()), frozenset(rule.get("resourceNames") or ()), verbs
            )
            for resource in rule.get("resources") or ():
                self._resources.setdefault(resource, []).append(allowed)
            self._paths += [(path, verbs) for path in rule.get("nonResourceURLs") or ()]

    def allows(self, request: Attributes, name: str) -> bool:
        """Return whether the rules allow a request. `name` is its object, or '' for a collection."""
        if request.resource:
            resource = f"{request.resource}/{request.subresource}" if request.subresource else request.resource
            found = self.verbs(request.group, resource, name)
        else:
            found = self.path_verbs(request.path)
        return any(request.verb in verbs or (ALL in verbs and self.wildcard_includes(request.verb)) for verbs in found)

    def wildcard_includes(self, verb: str) -> bool:
        """Return whether the verb `*` stands for a verb in these rules.

        Unlike in Kubernetes, `impersonate:MODE` must be named, unless the rules allow everything. Otherwise, a role
        that is stored with the verb `*` would let its holders act as other users after an upgrade.
        """
        if not verb.startswith(CONSTRAINED_IMPERSONATION):
            return True
        return any(ALL in verbs for verbs in self.verbs(ALL, ALL, None))

    def verbs(self, group: str, resource: str, name: str | None) -> Iterator[frozenset[str]]:
        """Yield the verbs that are allowed on a named object of a resource such as `pods/log`.

        None means all objects.
        """
        _, slash, subresource = resource.partition("/")
        for key in (resource, ALL, f"{ALL}/{subresource}") if slash else (resource, ALL):
            for allowed in self._resources.get(key, ()):
                matches_group = group in allowed.groups or ALL in allowed.groups
                matches_name = not allowed.names or name in allowed.names
                if matches_group and matches_name:
                    yield allowed.verbs

    def path_verbs(self, path: str) -> Iterator[frozenset[str]]:
        """Yield the verbs that are allowed on a non-resource path."""
        for known, verbs in self._paths:
            if known == path or (known.endswith(ALL) and path.startswith(known.rstrip(ALL))):
                yield verbs


def missing(held: RuleSet, wanted: Iterable[Rule]) -> Iterator[Rule]:
    """Yield the wanted permissions that these rules lack, by resource. Raises TooManyCombinationsError."""
    left = MAX_COMBINATIONS
    for rule in wanted:
        groups = rule.get("apiGroups") or ()
        resources = rule.get("resources") or ()
        names: Sequence[str | None] = rule.get("resourceNames") or (None,)
        paths = rule.get("nonResourceURLs") or ()
        left -= len(groups) * len(resources) * len(names) + len(paths)
        if left < 0:
            raise TooManyCombinationsError
        for group in groups:
            for resource in resources:
                for name in names:
                    verbs = _missing_verbs(held, rule["verbs"], held.verbs(group, resource, name))
                    if verbs:
                        named = {} if name is None else {"resourceNames": [name]}
                        yield {"apiGroups": [group], "resources": [resource], **named, "verbs": verbs}
        for path in paths:
            for verb in _missing_verbs(held, rule["verbs"], held.path_verbs(path)):
                yield {"nonResourceURLs": [path], "verbs": [verb]}


def _missing_verbs(rules: RuleSet, wanted: Sequence[str], held: Iterable[frozenset[str]]) -> list[str]:
    """Return the wanted verbs that none of the held sets allows."""
    left = dict.fromkeys(wanted)
    for verbs in held:
        if ALL in verbs:
            left = {verb: None for verb in left if not rules.wildcard_includes(verb)}
        left = {verb: None for verb in left if verb not in verbs}
        if not left:
            break
    return list(left)


def compact(rule: Rule) -> str:
    """Format a rule as Kubernetes' errors do: `{APIGroups:[""], Resources:["pods"], Verbs:["get"]}`."""
    shown = {
        "APIGroups": "apiGroups",
        "Resources": "resources",
        "NonResourceURLs": "nonResourceURLs",
        "ResourceNames": "resourceNames",
        "Verbs": "verbs",
    }
    return "{" + ", ".join(f"{name}:{quoted(rule[key])}" for name, key in shown.items() if rule.get(key)) + "}"


def quoted(texts: Iterable[str]) -> str:
    """Return texts in quotation marks, between brackets."""
    return f"[{' '.join(json.dumps(text, ensure_ascii=False) for text in texts)}]"
