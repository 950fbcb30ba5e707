"""Ingress classes: which controller serves which Ingresses."""

import re
from datetime import datetime

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import forbidden, immutable, invalid, invalid_each, required
from windlass.apimachinery.schema import Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import INGRESSCLASSES
from windlass.errors import FieldError
from windlass_kinds.networking.v1.ingress import validate_typed_reference

MAX_CONTROLLER_LENGTH = 250
URL_PATH = re.compile(r"[A-Za-z0-9/._~%!$&'()*+,;=:-]+")


class IngressClassParametersReference(ObjectSchema):
    """A reference to an object that configures the ingress controller."""

    api_group = Str("API group of the object. Empty for the core group.")
    kind = Str("Kind of the object.", required=True)
    name = Str("Name of the object.", required=True)
    namespace = Str("Namespace of the object. Only for scope Namespace.")
    scope = Str("Scope of the object: Cluster or Namespace.", default="Cluster", enum=("Cluster", "Namespace"))


class IngressClassSpec(ObjectSchema):
    """The controller of an IngressClass and its parameters."""

    controller = Str("Name of the controller as a domain and path, such as `example.com/ingress`.")
    parameters = Nested("Object with additional configuration for the controller.", IngressClassParametersReference)


class IngressClass(ApiObject):
    """Identifies an ingress controller. An Ingress selects one with `ingressClassName`."""

    spec = Nested("Controller and parameters of the class.", IngressClassSpec)


def _parameters(obj: Obj, _now: datetime) -> str:
    found = (obj.get("spec") or {}).get("parameters")
    if not found:
        return "<none>"
    return f"{found['kind']}{'.' + found['apiGroup'] if found.get('apiGroup') else ''}/{found['name']}"


class IngressClassStrategy(Strategy):
    """Behaviour of Ingress classes."""

    has_generation = True
    columns = (
        Column(
            "Controller",
            lambda obj, _now: (obj.get("spec") or {}).get("controller") or "",
            description="Name of the controller.",
        ),
        Column("Parameters", _parameters, description="Object that configures it."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the controller's name and the parameters' scope."""
        spec = obj.get("spec") or {}
        controller = spec.get("controller") or ""
        parameters = spec.get("parameters")
        found = []
        if len(controller) > MAX_CONTROLLER_LENGTH:
            found.append(invalid("spec.controller", controller, names.max_length_message(MAX_CONTROLLER_LENGTH)))
        domain, slash, rest = controller.partition("/")
        if not slash or not URL_PATH.fullmatch(rest):
            message = 'must be a domain-prefixed path (such as "acme.io/foo")'
            found.append(invalid("spec.controller", controller, message))
        else:
            found += invalid_each("spec.controller", controller, names.validate_dns1123_subdomain(domain))
        if parameters is not None:
            found += validate_typed_reference(parameters, "spec.parameters") + _validate_parameters(parameters)
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:
        """Reject a change of the controller."""
        return immutable(
            "spec.controller", (new.get("spec") or {}).get("controller"), (old.get("spec") or {}).get("controller")
        )


def _validate_parameters(parameters: Obj) -> list[FieldError]:
    path = "spec.parameters"
    if parameters.get("scope") == "Namespace":
        namespace = parameters.get("namespace") or ""
        if not namespace:
            return [required(f"{path}.namespace", "`parameters.scope` is set to 'Namespace'")]
        return invalid_each(f"{path}.namespace", namespace, names.validate_dns1123_label(namespace))
    if parameters.get("namespace") is not None:
        return [forbidden(f"{path}.namespace", "`parameters.scope` is set to 'Cluster'")]
    return []


KINDS = (builtin_kind(INGRESSCLASSES, IngressClass, IngressClassStrategy()),)
