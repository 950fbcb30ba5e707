"""Checks of metadata and of label selectors, the same for every kind."""

from collections.abc import Mapping, Sequence
from typing import Any

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import (
    duplicates,
    forbidden,
    invalid,
    invalid_each,
    not_supported,
    required,
)
from windlass.apimachinery.scheme import KindDefinition
from windlass.errors import FieldError

STANDARD_FINALIZERS = frozenset({"kubernetes", "orphan", "foregroundDeletion"})
STRICT_FINALIZER_GROUPS = frozenset(
    {
        "",
        "apps",
        "autoscaling",
        "batch",
        "certificates.k8s.io",
        "discovery.k8s.io",
        "events.k8s.io",
        "flowcontrol.apiserver.k8s.io",
        "networking.k8s.io",
        "rbac.authorization.k8s.io",
        "resource.k8s.io",
        "scheduling.k8s.io",
        "storage.k8s.io",
    }
)


def validate_finalizer_domains(kind: KindDefinition, finalizers: Sequence[str]) -> list[FieldError]:
    """Check that finalizers are standard ones or have a domain, if the kind requires that."""
    if kind.custom or kind.group not in STRICT_FINALIZER_GROUPS or (kind.kind, kind.group) == ("Event", ""):
        return []
    return validate_qualified_finalizers(finalizers, "metadata.finalizers")


def validate_qualified_finalizers(finalizers: Sequence[str], path: str) -> list[FieldError]:
    """Check that finalizers are standard ones or have a domain."""
    return [
        invalid(path, name, "name is neither a standard finalizer name nor is it fully qualified")
        for name in finalizers
        if "/" not in name and name not in STANDARD_FINALIZERS
    ]


def validate_labels(labels: Mapping[str, Any], path: str) -> list[FieldError]:
    """Check the keys and values of labels, or of a nodeSelector."""
    return list(checks.labels(labels, path))


def validate_annotations(annotations: Mapping[str, Any], path: str) -> list[FieldError]:
    """Check the keys of annotations and their total size."""
    return list(checks.annotations(annotations, path))


def validate_owner_references(references: Sequence[Mapping[str, Any]], path: str) -> list[FieldError]:
    """Check that each owner reference is complete, and that at most one is the controller."""
    found = []
    controller = ""
    for index, reference in enumerate(references):
        item = f"{path}[{index}]"
        found += [
            invalid(f"{item}.{field}", "", f"{word} must not be empty")
            for field, word in (("apiVersion", "version"), ("kind", "kind"), ("name", "name"), ("uid", "uid"))
            if not reference.get(field)
        ]
        version = reference.get("apiVersion") or ""
        if version.count("/") > 1 or version.endswith("/"):
            found.append(invalid(f"{item}.apiVersion", version, "must be VERSION or GROUP/VERSION"))
        if version == "v1" and reference.get("kind") == "Event":
            found.append(invalid(item, "/v1, Kind=Event", "is disallowed from being an owner"))
        if reference.get("controller"):
            if controller:
                found.append(
                    invalid(
                        path,
                        reference.get("name"),
                        "Only one reference can have Controller set to true. "
                        f'Found "true" in references for {controller} and {reference.get("name")}',
                    )
                )
            controller = reference.get("name") or "?"
    return found


def validate_finalizers(finalizers: Sequence[str], path: str) -> list[FieldError]:
    """Check that finalizers are qualified names and do not contradict each other."""
    found = []
    for index, finalizer in enumerate(finalizers):
        found += invalid_each(f"{path}[{index}]", finalizer, names.validate_qualified_name(finalizer))
    if {"orphan", "foregroundDeletion"} <= set(finalizers):
        found.append(invalid(path, list(finalizers), "finalizer orphan and foregroundDeletion cannot be both set"))
    return found


def validate_status_conditions(obj: Mapping[str, Any]) -> list[FieldError]:
    """Check that the types in `status.conditions` are qualified names, and that none is repeated."""
    types = [condition.get("type") or "" for condition in (obj.get("status") or {}).get("conditions") or ()]
    found = duplicates("status.conditions", types, "type")
    for index, name in enumerate(types):
        found += invalid_each(f"status.conditions[{index}].type", name, names.validate_qualified_name(name))
    return found


def validate_label_selector(selector: Mapping[str, Any] | None, path: str) -> list[FieldError]:
    """Check a LabelSelector object; None is valid."""
    found: list[FieldError] = []
    if selector is None:
        return found
    found += validate_labels(selector.get("matchLabels") or {}, f"{path}.matchLabels")
    for index, expression in enumerate(selector.get("matchExpressions") or []):
        found += _validate_expression(expression, f"{path}.matchExpressions[{index}]")
    return found


def _validate_expression(expression: Mapping[str, Any], path: str) -> list[FieldError]:
    operator = expression.get("operator")
    values = expression.get("values") or []
    found = invalid_each(
        f"{path}.key", expression.get("key"), names.validate_qualified_name(expression.get("key") or "")
    )
    if operator in ("In", "NotIn"):
        if not values:
            found.append(required(f"{path}.values", "must be specified when `operator` is 'In' or 'NotIn'"))
        for index, value in enumerate(values):
            found += invalid_each(f"{path}.values[{index}]", value, names.validate_label_value(value))
    elif operator in ("Exists", "DoesNotExist"):
        if values:
            found.append(
                forbidden(f"{path}.values", "may not be specified when `operator` is 'Exists' or 'DoesNotExist'")
            )
    else:
        found.append(not_supported(f"{path}.operator", operator, ("In", "NotIn", "Exists", "DoesNotExist")))
    return found
