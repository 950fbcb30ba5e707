"""The `scale` subresource: an autoscaling/v1 Scale as a view of two fields of an object."""

from typing import Any

from windlass.aio.fairness import offload
from windlass.apimachinery.patches.patch import APPLY_PATCH
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.selectors import format_label_selector
from windlass.apimachinery.types import Obj
from windlass.apis.scale import SCALE_KIND, Scale
from windlass.errors import FieldError, MethodNotAllowedError
from windlass.registry.backend import Backend
from windlass.registry.errors import invalid
from windlass.registry.generic.applying import apply_config
from windlass.registry.generic.decoding import decode_body, decode_plain
from windlass.registry.generic.objectmeta import place
from windlass.registry.generic.patching import apply_patch, check_patch_type
from windlass.registry.generic.update import modify
from windlass.registry.options import Body, Patch, RequestContext, Target, Written

MAX_REPLICAS = 2**31 - 1


def _paths(kind: KindDefinition) -> Any:
    paths = getattr(kind.strategy, "scale", None)
    if paths is None:
        raise MethodNotAllowedError(f"{kind.resource.qualified} cannot be scaled")
    return paths


def _value(obj: Obj, path: str) -> Any:
    value: Any = obj
    for part in path.strip(".").split("."):
        value = value.get(part) if isinstance(value, dict) else None
    return value


def scale_of(kind: KindDefinition, obj: Obj) -> Obj:
    """Return an object's Scale."""
    paths = _paths(kind)
    metadata = obj["metadata"]
    selector = _value(obj, paths.selector)
    text = format_label_selector(selector) if isinstance(selector, dict) else str(selector or "")
    replicas = _value(obj, paths.spec_replicas)
    kept = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")
    return {
        "kind": "Scale",
        "apiVersion": "autoscaling/v1",
        "metadata": {key: metadata[key] for key in kept if key in metadata},
        "spec": {"replicas": replicas} if replicas else {},
        "status": {"replicas": _value(obj, paths.status_replicas) or 0} | ({"selector": text} if text else {}),
    }


def _decode(context: RequestContext, target: Target, body: Body) -> Obj:
    """Decode a Scale. Raises 400, also if it names another object, and 422."""
    scale, errors = decode_body(SCALE_KIND, body, context)
    place(target.kind, scale, target.namespace, target.name)
    if errors:
        raise invalid(SCALE_KIND, target.name, errors)
    return scale


async def update_scale(backend: Backend, context: RequestContext, target: Target, body: Body) -> Written:
    """Set the replicas from a Scale."""
    proposed = await offload(_decode, context, target, body, when=body.large)
    return await modify(backend, context, target, lambda old: (_scaled(target, old, proposed), []))


async def patch_scale(backend: Backend, context: RequestContext, target: Target, patch: Patch) -> Written:
    """Patch an object's Scale."""
    check_patch_type(patch.media_type)
    if patch.media_type == APPLY_PATCH:
        return await _apply_scale(backend, context, target, patch)

    def transform(old: Obj) -> tuple[Obj, list[FieldError]]:
        patched = apply_patch(Scale, scale_of(target.kind, old), patch)
        return _scaled(target, old, _decode(context, target, Body(patched))), []

    return await modify(backend, context, target, transform)


async def _apply_scale(backend: Backend, context: RequestContext, target: Target, patch: Patch) -> Written:
    """Apply a Scale. The manager then owns the object's replicas through the subresource."""
    scale = await offload(decode_plain, Scale, patch.body.value, "Scale", when=patch.body.large)
    config: Obj = {"metadata": {}}
    if (patch.body.value.get("spec") or {}).get("replicas") is not None:
        config = _scaled(target, config, {"spec": scale.get("spec")})
    config["metadata"] = {
        key: value for key, value in (scale.get("metadata") or {}).items() if key in ("name", "uid", "resourceVersion")
    }
    return await apply_config(backend, context, target, config)


def _scaled(target: Target, old: Obj, scale: Obj) -> Obj:
    replicas = (scale.get("spec") or {}).get("replicas", 0)
    if not 0 <= replicas <= MAX_REPLICAS:
        raise invalid(
            target.kind,
            target.name,
            [FieldError("spec.replicas", f"Invalid value: {replicas}: must be greater than or equal to 0")],
        )
    metadata = scale.get("metadata") or {}
    preconditions = {key: metadata[key] for key in ("resourceVersion", "uid") if metadata.get(key)}
    new = {**old, "metadata": {**old["metadata"], **preconditions}}
    holder: Obj = new
    *parents, last = _paths(target.kind).spec_replicas.strip(".").split(".")
    for part in parents:
        inner = holder.get(part) or {}
        if not isinstance(inner, dict):
            why = f"Invalid value: {part} is not an object, so replicas cannot be set"
            raise invalid(target.kind, target.name, [FieldError("spec.replicas", why)])
        holder[part] = dict(inner)
        holder = holder[part]
    holder[last] = replicas
    return new
