"""The `binding` subresource: assign a pod to a node."""

from typing import Any

from windlass.aio.fairness import offload
from windlass.apimachinery.field_errors import invalid_each
from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.names import validate_dns1123_subdomain
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.meta.v1 import ObjectMeta
from windlass.clock import rfc3339
from windlass.errors import FieldError
from windlass.registry.backend import Backend
from windlass.registry.commit import commit_update
from windlass.registry.current import Current, attempt
from windlass.registry.errors import conflict, invalid
from windlass.registry.generic.admit import admission_request, admit, validate
from windlass.registry.generic.decoding import decode_plain
from windlass.registry.options import Body, RequestContext, Target, Written
from windlass_api.pod_request_body import checked_body

BINDING_VERSIONS = ("v1", "")


async def bind(backend: Backend, context: RequestContext, target: Target, body: Body) -> None:
    """Set a pod's node, once. Raises 409 when it is already bound, is being deleted or fails a precondition."""
    binding = checked_body(body, "Binding", BINDING_VERSIONS, target.name)
    node = binding.get("target") or {}
    if not isinstance(node, dict) or not isinstance(node.get("name"), str) or not node["name"]:
        raise invalid(target.kind, target.name, [FieldError("target.name", "Required value", "FieldValueRequired")])
    if node.get("kind", "Node") not in ("Node", ""):
        raise invalid(
            target.kind,
            target.name,
            [
                FieldError(
                    "target.kind",
                    f'Unsupported value: "{node["kind"]}": supported values: "Node"',
                    "FieldValueNotSupported",
                )
            ],
        )
    if problems := validate_dns1123_subdomain(node["name"]):
        raise invalid(target.kind, target.name, list(invalid_each("target.name", node["name"], problems)))
    metadata = binding["metadata"] = binding.get("metadata") or {}
    if metadata.get("labels"):
        await offload(_checked, "labels", metadata["labels"], when=body.large)  # admission adds to them

    async def step(current: Current) -> Written:
        pod = _shallow_copy(current.obj)
        _check_bindable(target.kind, pod, metadata)
        request = admission_request(backend, context, target, obj=binding, old=current.obj)
        request.operation = "CREATE"  # of the Binding
        await admit(backend, request)
        await validate(backend, request)
        await current.yield_to_loop()
        await offload(
            _assign, backend, pod, node["name"], (request.obj or binding).get("metadata") or {}, when=body.large
        )
        stored = await commit_update(backend, context, target, current.stored.with_obj(pod), current)
        return Written(stored)

    await attempt(backend, target, step)


def _shallow_copy(pod: Obj) -> Obj:
    """Copy as deep as `_assign` changes a pod; the rest is shared."""
    return {**pod, "metadata": {**pod["metadata"]}, "spec": {**pod["spec"]}, "status": {**(pod.get("status") or {})}}


def _check_bindable(kind: KindDefinition, pod: Obj, metadata: dict[str, Any]) -> None:
    name = pod["metadata"]["name"]
    bound = pod["spec"].get("nodeName")
    uid = metadata.get("uid")
    version = metadata.get("resourceVersion")
    if uid and uid != pod["metadata"]["uid"]:
        raise conflict(
            kind, name, f"Precondition failed: UID in precondition: {uid}, UID in object meta: {pod['metadata']['uid']}"
        )
    if version and version != pod["metadata"]["resourceVersion"]:
        raise conflict(kind, name)
    if pod["metadata"].get("deletionTimestamp"):
        raise conflict(kind, name, f"pod {name} is being deleted, cannot be assigned to a host")
    if bound:
        raise conflict(kind, name, f'pod {name} is already assigned to node "{bound}"')
    if pod["spec"].get("schedulingGates"):
        raise conflict(kind, name, f"pod {name} has non-empty .spec.schedulingGates")


def _checked(field: str, value: Any) -> Obj:
    """Validate labels or annotations: invalid ones would make every later write of the pod fail. Raises 400."""
    return dict(decode_plain(ObjectMeta, {field: value}, "Binding").get(field) or {})


@memoize_by_value
def _checked_labels(value: Any) -> ObjView:
    """Validate labels. It is cached, because every pod in a zone gets the same topology labels."""
    return _checked("labels", value)


def _assign(backend: Backend, pod: Obj, node: str, metadata: dict[str, Any]) -> None:
    pod["spec"]["nodeName"] = node
    if metadata.get("annotations"):
        added = _checked("annotations", metadata["annotations"])
        # Their total size is limited too.
        pod["metadata"]["annotations"] = _checked("annotations", {**annotations_of(pod), **added})
    if metadata.get("labels"):
        pod["metadata"]["labels"] = {**labels_of(pod), **_checked_labels(metadata["labels"])}
    status = pod.setdefault("status", {})
    status.pop("nominatedNodeName", None)  # KEP-5278
    others = [item for item in status.get("conditions") or () if item.get("type") != "PodScheduled"]
    scheduled = {"type": "PodScheduled", "status": "True", "lastTransitionTime": rfc3339(backend.clock.now())}
    status["conditions"] = [*others, scheduled]
