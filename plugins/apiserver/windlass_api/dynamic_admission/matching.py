"""Match a write against the rules of a policy or webhook, and build the variables for its expressions."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from windlass.aio.fairness import import_off_loop
from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.selectors import from_label_selector
from windlass.auth.chain import MACHINES_GROUP
from windlass.plugin.interfaces.admission import AdmissionRequest

Part = Mapping[str, Any]
GROUP = "admissionregistration.k8s.io"
"""Webhooks and policies do not apply to their own API group, so a broken webhook can always be deleted."""
IDENTITY = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp", "deletionTimestamp", "generation")
"""The metadata that webhooks and policies cannot change."""


@dataclass(slots=True)
class ConvertedRequest(AdmissionRequest):
    """A write in the version that a rule names. The client has used `request_version`."""

    request_version: str = ""


def is_exempt(request: AdmissionRequest) -> bool:
    """Return whether a write is exempt from all policies and webhooks.

    They must not read, change or block a rollout.
    """
    return request.group in (GROUP, MACHINES_GROUP)


def matches(match: Part | None, request: AdmissionRequest) -> bool:
    """Return whether a write matches a MatchResources. None matches every write."""
    if match is None:
        return True
    exact = match.get("matchPolicy") == "Exact"
    rules = match.get("resourceRules")
    excluded = match.get("excludeResourceRules") or ()
    return (
        (not rules or any(matches_rule(rule, request, exact=exact) for rule in rules))
        and not any(matches_rule(rule, request, exact=exact) for rule in excluded)
        and selects(match, request)
    )


def matches_rule(rule: Part, request: AdmissionRequest, *, exact: bool) -> bool:
    """Return whether a rule matches a write. Unless `exact`, it matches every version of its resources."""
    scope = rule.get("scope") or "*"
    names = rule.get("resourceNames")
    return (
        _includes(rule.get("operations"), request.operation)
        and _includes(rule.get("apiGroups"), request.group)
        and (not exact or _includes(rule.get("apiVersions"), request.version))
        and any(_is_resource(named, request) for named in rule.get("resources") or ())
        and (scope == "*" or (scope == "Namespaced") == _is_namespaced(request))
        and (not names or request.name in names)
    )


def _includes(listed: Iterable[str] | None, value: str) -> bool:
    return any(item in ("*", value) for item in listed or ())


def _is_resource(named: str, request: AdmissionRequest) -> bool:
    resource, _, subresource = named.partition("/")
    return resource in ("*", request.resource) and subresource in ("*", request.subresource)


def _is_namespaced(request: AdmissionRequest) -> bool:
    return bool(request.namespace) and request.resource != "namespaces"


def selects(match: Part, request: AdmissionRequest) -> bool:
    """Return whether the labels of the object, before or after, and of its namespace are selected."""
    by_object = match.get("objectSelector")
    if by_object and any(by_object.values()):
        selector = from_label_selector(by_object)
        # The options of a CONNECT cannot have labels, so no requirement matches them.
        labelled = () if request.operation == "CONNECT" else (request.obj, request.old)
        if not any(selector.matches(labels_of(obj)) for obj in labelled if obj is not None):
            return False
    by_namespace = match.get("namespaceSelector")
    if not by_namespace:
        return True
    namespace = namespace_of(request)
    return namespace is None or from_label_selector(by_namespace).matches(labels_of(namespace))


def namespace_of(request: AdmissionRequest) -> Part | None:
    """Return the Namespace of a write, or None for a cluster-scoped object other than a Namespace."""
    if request.resource == "namespaces" and not request.group:
        return request.obj or request.old
    if not request.namespace:
        return None
    return request.reader.get("namespaces", "", request.namespace) or {"metadata": {"name": request.namespace}}


def request_attributes(request: AdmissionRequest) -> dict[str, Any]:
    """Return the attributes of a write that expressions and webhooks see, without its objects."""
    kind = {"group": request.group, "version": request.version, "kind": request.kind}
    if request.kind_api_version:
        kind["group"], _, kind["version"] = request.kind_api_version.rpartition("/")
    resource = {"group": request.group, "version": request.version, "resource": request.resource}
    user = {
        "username": request.user.name,
        "uid": request.user.uid,
        "groups": list(request.user.groups),
        "extra": {key: list(values) for key, values in request.user.extra.items()},
    }
    attributes = {
        "kind": kind,
        "resource": resource,
        "requestKind": kind,
        "requestResource": resource,
        "name": request.name,
        "operation": request.operation,
        "userInfo": user,
        "dryRun": request.dry_run,
    }
    if isinstance(request, ConvertedRequest):
        attributes["requestKind"] = {**kind, "version": request.request_version}
        attributes["requestResource"] = {**resource, "version": request.request_version}
    if request.namespace:
        attributes["namespace"] = request.namespace
    if request.subresource:
        attributes |= {"subResource": request.subresource, "requestSubResource": request.subresource}
    return attributes


def variables(request: AdmissionRequest) -> dict[str, Any]:
    """Return the variables of expressions."""
    import_off_loop("windlass_kinds.cel")
    from windlass_api.dynamic_admission.authorizer import authorizer_of  # noqa: PLC0415 - CEL is slow to import

    objects = {"object": request.obj, "oldObject": request.old, "namespaceObject": None}  # only policies get it
    return {**objects, "request": request_attributes(request), "authorizer": authorizer_of(request)}
