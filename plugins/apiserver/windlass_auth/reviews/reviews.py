"""Access reviews and SelfSubjectReview. They are evaluated by the server's authorizers and never stored."""

from windlass.aio.fairness import offload
from windlass.api.http.body import read_body
from windlass.api.http.request import ApiRequest
from windlass.api.http.response import ApiResponse, json_response
from windlass.api.resources.endpoints import RawResource
from windlass.api.resources.handler import creation_context
from windlass.apimachinery.decoding.nulls import with_nulls
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj, ObjView
from windlass.apiserver.context import Server
from windlass.auth.chain import AuthorizerChain
from windlass.clock import Clock, rfc3339
from windlass.errors import BadRequestError, FieldError
from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass.registry.errors import invalid
from windlass.registry.generic.decoding import decode_body
from windlass_kinds.authentication.v1 import SELF_SUBJECT_REVIEWS
from windlass_kinds.authorization.v1 import (
    KINDS,
    LOCAL_SUBJECT_ACCESS_REVIEWS,
    SELF_SUBJECT_ACCESS_REVIEWS,
    SELF_SUBJECT_RULES_REVIEWS,
    validate_selector_attributes,
)


def endpoints(server: Server) -> list[RawResource]:
    """Return the reviews. They store nothing, and so bypass admission."""
    authorizers = server.backend.access
    assert authorizers is not None
    return [
        RawResource(kind, {"create": ReviewHandler(kind, authorizers, server.clock).create})
        for kind in (SELF_SUBJECT_REVIEWS, *KINDS)
    ]


class ReviewHandler:
    """Serves one kind of review."""

    def __init__(self, kind: KindDefinition, authorizers: AuthorizerChain, clock: Clock) -> None:
        self._clock = clock
        self._kind = kind
        self._authorizers = authorizers

    async def create(self, request: ApiRequest) -> ApiResponse:
        """Evaluate a review. Raises 406 (it has no Table form), 422."""
        namespace = request.parsed_path.namespace
        context = creation_context(request)
        body = await read_body(request)
        if isinstance(body.value, dict) and isinstance(body.value.get("status"), dict):
            body.value.pop("status", None)  # protobuf clients send an empty status
        review, errors = await offload(decode_body, self._kind, body, context, when=body.large)
        errors = errors or _validate(self._kind, review, namespace)
        if errors:
            raise invalid(self._kind, (review.get("metadata") or {}).get("name", ""), errors)
        status = self._status(review, context.user)
        if self._kind is SELF_SUBJECT_REVIEWS:
            review["metadata"] = {"creationTimestamp": rfc3339(self._clock.now())}
        elif self._kind is SELF_SUBJECT_RULES_REVIEWS:
            review |= {"metadata": {}, "spec": {}}
        scope = {"namespace": namespace} if namespace else {}
        review |= {"metadata": {**(review.get("metadata") or {}), **scope}, "status": status}
        return json_response(with_nulls(review), 201, context.warnings)

    def _status(self, review: Obj, user: UserInfo) -> Obj:
        if self._kind is SELF_SUBJECT_REVIEWS:
            return {"userInfo": user_info(user)}
        spec = review["spec"]
        if self._kind is SELF_SUBJECT_RULES_REVIEWS:
            return self._rules(user, str(spec.get("namespace") or ""))
        if self._kind is not SELF_SUBJECT_ACCESS_REVIEWS:
            groups = tuple(spec.get("groups") or ())
            extra = spec.get("extra") or {}
            user = UserInfo(spec.get("user", ""), groups, spec.get("uid", ""), extra)
        decision = self._authorizers.decide(attributes_of(spec, user))
        status: Obj = {"allowed": decision.allowed is True}
        if decision.allowed is False:
            status["denied"] = True
        return status | ({"reason": decision.reason} if decision.reason else {})

    def _rules(self, user: UserInfo, namespace: str) -> Obj:
        if not namespace:
            raise BadRequestError("no namespace on request")
        rules = self._authorizers.rules(user, namespace)
        status = {
            "resourceRules": list(rules.resource),
            "nonResourceRules": list(rules.non_resource),
            "incomplete": bool(rules.incomplete),
        }
        return status | ({"evaluationError": rules.incomplete} if rules.incomplete else {})


def attributes_of(spec: ObjView, user: UserInfo) -> Attributes:
    """Return the attributes of the action that a review checks."""
    requested = spec.get("resourceAttributes")
    if requested is None:
        path = spec["nonResourceAttributes"]
        return Attributes(user, path.get("verb", ""), path=path.get("path", ""))
    fields = {
        key: requested.get(key, "")
        for key in ("verb", "group", "version", "resource", "subresource", "namespace", "name")
    }
    return Attributes(user, **fields, field_selector=_field_selector(requested.get("fieldSelector") or {}))


def _field_selector(selector: ObjView) -> str:
    conditions = [
        f"{requirement['key']}={requirement['values'][0]}"
        for requirement in selector.get("requirements") or ()
        if requirement["operator"] == "In" and len(requirement.get("values") or ()) == 1
    ]
    return str(selector.get("rawSelector") or ",".join(conditions))


def _validate(kind: KindDefinition, review: Obj, namespace: str) -> list[FieldError]:
    """Return the errors that the schema cannot detect."""
    if kind in (SELF_SUBJECT_REVIEWS, SELF_SUBJECT_RULES_REVIEWS):
        return []
    spec = review["spec"]
    resource = spec.get("resourceAttributes")
    path = spec.get("nonResourceAttributes")
    found = [
        error
        for name in ("fieldSelector", "labelSelector")
        if name in (resource or ())
        for error in validate_selector_attributes(name, resource[name])
    ]
    for key, value in (review.get("metadata") or {}).items():
        if value and key not in ("namespace", "managedFields", "creationTimestamp", "uid"):
            found.append(FieldError(f"metadata.{key}", "Forbidden: must be empty in a review", "FieldValueForbidden"))
    if (resource is None) == (path is None):
        detail = "exactly one of nonResourceAttributes or resourceAttributes must be specified"
        found.append(FieldError("spec.resourceAttributes", f"Invalid value: null: {detail}", "FieldValueInvalid"))
    if kind is not SELF_SUBJECT_ACCESS_REVIEWS and not spec.get("user") and not spec.get("groups"):
        detail = "at least one of user or group must be specified"
        found.append(FieldError("spec.user", f"Required value: {detail}", "FieldValueRequired"))
    if kind is LOCAL_SUBJECT_ACCESS_REVIEWS:
        requested = (resource or {}).get("namespace", "")
        if resource is None:
            found.append(
                FieldError("spec.nonResourceAttributes", "Invalid value: null: disallowed on this kind of request")
            )
        elif requested != namespace:
            field = "spec.resourceAttributes.namespace"
            detail = "must match metadata.namespace"
            found.append(FieldError(field, f'Invalid value: "{requested}": {detail}', "FieldValueInvalid"))
    return found


def user_info(user: UserInfo) -> Obj:
    """Return a user as the API's UserInfo."""
    shown: Obj = {"username": user.name, "groups": list(user.groups)}
    if user.uid:
        shown["uid"] = user.uid
    if user.extra:
        shown["extra"] = {key: list(values) for key, values in user.extra.items()}
    return shown
