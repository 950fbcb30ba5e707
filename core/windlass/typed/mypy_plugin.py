"""Reports the misspelled keys that mypy accepts.

A `TypedDict` may have more keys than it declares, so `.get` takes any string. Manifests, patches and a handler's status
are partial objects, so their type is a plain mapping. Only literal keys are checked.
"""

from collections.abc import Callable
from functools import partial

from mypy.nodes import DictExpr, Expression, IndexExpr, ListExpr, MemberExpr, StrExpr
from mypy.plugin import CheckerPluginInterface, MethodContext, MethodSigContext, Plugin
from mypy.plugins.default import typed_dict_get_callback
from mypy.types import CallableType, Instance, TupleType, Type, TypedDictType, get_proper_type

CLIENT = "windlass.client.client.Client"
HANDLING = "windlass.operators.handling.Handling"
BODIES = {
    f"{CLIENT}.apply": "obj",
    f"{CLIENT}.create": "obj",
    f"{CLIENT}.patch": "patch",
    f"{CLIENT}.update": "obj",
    f"{HANDLING}.own": "manifest",
}
"""The methods that send a part of an object, each with the name of that parameter."""


class KeyChecker(Plugin):
    """The plugin that `windlass.typed` provides."""

    def get_method_hook(self, fullname: str) -> Callable[[MethodContext], Type] | None:
        """Return the check of a look-up or an assignment, or None."""
        return {"typing.Mapping.get": _check_get, "builtins.dict.__setitem__": _check_status}.get(fullname)

    def get_method_signature_hook(self, fullname: str) -> Callable[[MethodSigContext], CallableType] | None:
        """Return the check of a request's body, or None. In a method hook, an error would reject the overload."""
        return partial(_check_body, BODIES[fullname]) if fullname in BODIES else None


def _check_key(api: CheckerPluginInterface, owner: Type | None, key: Expression) -> Type | None:
    """Report a literal key that a `TypedDict` lacks. Return the type of its value, or None if that is unknown."""
    owner = get_proper_type(owner)
    if isinstance(owner, Instance) and owner.type.fullname == "typing.Mapping":
        return owner.args[1]
    if not isinstance(owner, TypedDictType) or not isinstance(key, StrExpr):
        return None
    is_directive = key.value.startswith("$")  # of a strategic merge patch
    if key.value not in owner.items and not is_directive:
        api.msg.typeddict_key_not_found(owner, key.value, key)
    return owner.items.get(key.value)


def _check_literal(api: CheckerPluginInterface, expected: Type | None, value: Expression) -> None:
    expected = get_proper_type(expected)
    if isinstance(value, DictExpr):
        for key, item in value.items:
            _check_literal(api, expected if key is None else _check_key(api, expected, key), item)
    elif isinstance(value, ListExpr) and isinstance(expected, Instance) and expected.type.fullname == "typing.Sequence":
        for item in value.items:
            _check_literal(api, expected.args[0], item)


def _check_get(context: MethodContext) -> Type:
    if context.args and context.args[0]:
        _check_key(context.api, context.type, context.args[0][0])
    return typed_dict_get_callback(context)  # this hook takes the place of mypy's own


def _check_status(context: MethodContext) -> Type:
    """Check `it.status[key] = value` against the status of the handler's object."""
    target = context.context
    if isinstance(target, IndexExpr) and isinstance(target.base, MemberExpr) and target.base.name == "status":
        expected = _check_key(context.api, _status_of(context.api, target.base.expr), target.index)
        _check_literal(context.api, expected, context.args[1][0])
    return context.default_return_type


def _status_of(api: CheckerPluginInterface, owner: Expression) -> Type | None:
    handling = get_proper_type(api.get_expression_type(owner))
    if not isinstance(handling, Instance) or handling.type.fullname != HANDLING:
        return None
    obj = get_proper_type(handling.args[0])
    return obj.items.get("status") if isinstance(obj, TypedDictType) else None


def _check_body(parameter: str, context: MethodSigContext) -> CallableType:
    """Check the manifest or patch in a call against the type of the call's resource."""
    signature = context.default_signature
    arguments = {name: found[0] for name, found in zip(signature.arg_names, context.args, strict=True) if found}
    subresource = arguments.get("subresource", StrExpr(""))
    is_whole_object = isinstance(subresource, StrExpr) and subresource.value in ("", "status")
    if is_whole_object and {"resource", parameter} <= arguments.keys():
        resource = get_proper_type(context.api.get_expression_type(arguments["resource"]))
        if isinstance(resource, TupleType) and resource.partial_fallback.args:
            _check_literal(context.api, resource.partial_fallback.args[0], arguments[parameter])
    return signature
