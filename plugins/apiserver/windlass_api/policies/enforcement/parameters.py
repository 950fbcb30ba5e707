"""Find the parameter objects that a binding gives its policy."""

from collections.abc import Iterator, Sequence
from typing import Any

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.selectors import from_label_selector
from windlass.apimachinery.types import ObjView
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass_api.dynamic_admission.versions import read_as
from windlass_api.policies.enforcement.violation import Violation


def parameters_of(policy: ObjView, binding: ObjView, request: AdmissionRequest) -> Iterator[Any]:
    """Yield each parameter object, or None for a policy without parameters, or a Violation if they are missing."""
    kind = policy.get("paramKind")
    reference = binding.get("paramRef")
    if kind is None or reference is None:
        yield None
        return
    resource = request.reader.resource_of(kind["apiVersion"], kind["kind"])
    if resource is None:
        yield Violation(f"failed to find resource referenced by paramKind: '{kind['apiVersion']}, Kind={kind['kind']}'")
        return
    namespace = reference.get("namespace") or (request.namespace if resource.namespaced else "")
    found: Sequence[ObjView]
    if reference.get("name"):
        named = request.reader.get(resource.qualified, namespace, reference["name"])
        found = [] if named is None else read_as(resource, [named], request.reader)
    else:
        selector = from_label_selector(reference.get("selector") or {})
        listed = read_as(resource, request.reader.list(resource.qualified, namespace), request.reader)
        found = [obj for obj in listed if selector.matches(labels_of(obj))]
    yield from found
    if not found and reference.get("parameterNotFoundAction") != "Allow":
        yield Violation("no params found for policy binding with `Deny` parameterNotFoundAction")
