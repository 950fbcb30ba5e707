"""Fields of the built-in kinds that exclude each other, and defaults that follow from another field.

Atomic values, such as a Pod's tolerations, need no rule: an apply replaces them as a whole.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

from windlass.apimachinery.apply.fieldset import LEAF, FieldSet
from windlass.apimachinery.apply.shapes import FieldsShape, ItemsShape, KeysShape, Typed
from windlass.apimachinery.apply.steps import FIELD
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj


class Displaced(NamedTuple):
    """A stored field that must go. `is_default`: it may be there although no client has set it."""

    steps: tuple[str, ...]
    is_default: bool

    @property
    def fields(self) -> FieldSet:
        """The set that has only this field."""
        node = LEAF
        for step in reversed(self.steps):
            node = {step: node}
        return node


class Part(NamedTuple):
    """A part of an object as it is stored and as the file has it, and its fields that leave the file."""

    live: Obj
    config: Obj
    leaving: FieldSet


Found = Iterator[tuple[str, bool]]
"""The names of the displaced fields of a part, each with `is_default`."""
Rule = Callable[[Part], Found]


def _one_of(members: tuple[str, ...], part: Part) -> Found:
    if any(part.config.get(name) not in (None, "") for name in members):
        yield from ((name, False) for name in members)


def _one_source(part: Part) -> Found:
    """All fields but `name` are alternatives. A volume without any gets an `emptyDir`."""
    if any(name != "name" and value is not None for name, value in part.config.items()):
        yield from ((name, name == "emptyDir" and not value) for name, value in part.live.items())


def _chosen_by(tag: str, members: Mapping[str, str], part: Part) -> Found:
    """Each of `members` is allowed only while the field `tag` has the given value."""
    choice = part.config.get(tag)
    if choice and choice != part.live.get(tag):
        yield from ((name, False) for name, value in members.items() if value != choice)


def _strategy(part: Part) -> Found:
    is_rolling = part.live.get("type") == "RollingUpdate"
    if is_rolling and part.config.get("type") not in (None, "", "RollingUpdate"):
        yield "type", True
        yield "rollingUpdate", True
    if not is_rolling and part.config.get("rollingUpdate") and "type" not in part.config:
        yield "type", False


def _service_account(part: Part) -> Found:
    """Each of the two fields is the other's default, so one would bring the other back."""
    for name, alias in (("serviceAccountName", "serviceAccount"), ("serviceAccount", "serviceAccountName")):
        is_changed = name in part.config and part.config[name] != part.live.get(name)
        if alias not in part.config and (is_changed or FIELD + name in part.leaving):
            yield alias, True


def _policy_types(part: Part) -> Found:
    """Renew the default, which has `Egress` if there are such rules. A stale one ignores them, or blocks all."""
    had_rules = bool(part.live.get("egress"))
    has_rules = bool(part.config.get("egress", had_rules and "f:egress" not in part.leaving))
    default = ["Ingress", "Egress"] if had_rules else ["Ingress"]
    if had_rules != has_rules and part.live.get("policyTypes") == default:
        yield "policyTypes", True


_HANDLER = partial(_one_of, ("exec", "httpGet", "tcpSocket", "grpc", "sleep"))
_PROFILE = partial(_chosen_by, "type", {"localhostProfile": "Localhost"})
_RULES: dict[str, Rule] = {
    "strategy": _strategy,
    "updateStrategy": _strategy,
    "spec": _service_account,
    "volumes": _one_source,
    "volumeMounts": partial(_one_of, ("subPath", "subPathExpr")),
    "env": partial(_one_of, ("value", "valueFrom")),
    "valueFrom": _one_source,
    "livenessProbe": _HANDLER,
    "readinessProbe": _HANDLER,
    "startupProbe": _HANDLER,
    "postStart": _HANDLER,
    "preStop": _HANDLER,
    "seccompProfile": _PROFILE,
    "appArmorProfile": _PROFILE,
    "resourceClaims": partial(_one_of, ("resourceClaimName", "resourceClaimTemplateName")),
    "defaultBackend": partial(_one_of, ("service", "resource")),
    "port": partial(_one_of, ("name", "number")),
    "clientConfig": partial(_one_of, ("url", "service")),
    "conversion": partial(_chosen_by, "strategy", {"webhook": "Webhook"}),
    "limitResponse": partial(_chosen_by, "type", {"queuing": "Queue"}),
}
"""By the name of the field that has the part, or the list of which it is an item."""
_SPEC_RULES: dict[str, Rule] = {
    "Service": partial(
        _chosen_by, "type", {"externalName": "ExternalName", "loadBalancerSourceRanges": "LoadBalancer"}
    ),
    "PodDisruptionBudget": partial(_one_of, ("minAvailable", "maxUnavailable")),
    "PriorityLevelConfiguration": partial(_chosen_by, "type", {"exempt": "Exempt", "limited": "Limited"}),
    "NetworkPolicy": _policy_types,
}
"""For a kind's `spec`. Services drop most fields of their former type themselves."""


def displaced_fields(kind: KindDefinition, shape: FieldsShape, whole: Part) -> list[Displaced]:
    """Return the stored fields that the file's fields exclude, and the defaults that they outdate."""
    is_of_kubernetes = "." not in kind.group or kind.group.endswith(".k8s.io")
    if kind.custom or not is_of_kubernetes:
        return []
    rules = _RULES | {"spec": _SPEC_RULES[kind.kind]} if kind.kind in _SPEC_RULES else _RULES
    return list(_in_fields(rules, shape, whole, ()))


def _in_fields(
    rules: Mapping[str, Rule], shape: FieldsShape, part: Part, steps: tuple[str, ...]
) -> Iterator[Displaced]:
    for name, value in part.config.items():
        stored = part.live.get(name)
        typed = shape.typed(name)
        if typed is None or stored is None or stored == value:
            continue
        step, child = typed
        leaving = part.leaving.get(step, LEAF)
        if not isinstance(child, ItemsShape):
            yield from _in_value(rules, name, child, Part(stored, value, leaving), (*steps, step))
        elif isinstance(value, list):
            stored_items = {child.step_to(item): item for item in stored}
            for item in value:
                key = child.step_to(item)
                inner = Part(stored_items.get(key, {}), item, leaving.get(key, LEAF))
                yield from _in_value(rules, name, child.item, inner, (*steps, step, key))


def _in_value(
    rules: Mapping[str, Rule], name: str, shape: Typed, part: Part, steps: tuple[str, ...]
) -> Iterator[Displaced]:
    if not isinstance(shape, FieldsShape) or isinstance(shape, KeysShape) or not _are_mappings(part.live, part.config):
        return
    for field, is_default in rules[name](part) if name in rules else ():
        is_kept = field in part.config and not is_default
        if field in part.live and not is_kept and part.live[field] != part.config.get(field):
            yield Displaced((*steps, FIELD + field), is_default)
    yield from _in_fields(rules, shape, part, steps)


def _are_mappings(*values: Any) -> bool:
    return all(isinstance(value, dict) for value in values)
