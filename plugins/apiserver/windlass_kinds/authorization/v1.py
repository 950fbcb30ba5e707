"""authorization.k8s.io/v1: access reviews and rules reviews. They are never stored."""

from collections.abc import Iterator

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import forbidden, required
from windlass.apimachinery.schema import Bool, ListOf, MapOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.apis.meta.v1 import ApiObject
from windlass.errors import FieldError

OPENAPI_PREFIX = "io.k8s.api.authorization.v1"
GROUP = "authorization.k8s.io"


class SelectorRequirement(ObjectSchema):
    """A requirement of the request's selector."""

    key = Str("Label key or field to test.", required=True)
    operator = Str("Comparison to apply: In, NotIn, Exists or DoesNotExist.", required=True, allow_empty=True)
    values = ListOf("Values for In and NotIn.", Str("A value."))


class FieldSelectorRequirement(SelectorRequirement):
    """A requirement on a field."""

    openapi_prefix = "io.k8s.apimachinery.pkg.apis.meta.v1"


class LabelSelectorCondition(SelectorRequirement):
    """A requirement on a label."""

    openapi_name = "io.k8s.apimachinery.pkg.apis.meta.v1.LabelSelectorRequirement"


class FieldSelectorAttributes(ObjectSchema):
    """The field selector of the request."""

    raw_selector = Str("The selector as a query string value.")
    requirements = ListOf("The selector as a list of requirements.", FieldSelectorRequirement)


class LabelSelectorAttributes(ObjectSchema):
    """The label selector of the request."""

    raw_selector = Str("The selector as a query string value.")
    requirements = ListOf("The selector as a list of requirements.", LabelSelectorCondition)


class ResourceAttributes(ObjectSchema):
    """The attributes of a resource request."""

    field_selector = Nested("Field selector of the request.", FieldSelectorAttributes)
    group = Str("Group of the resource; `*` means all.")
    label_selector = Nested("Label selector of the request.", LabelSelectorAttributes)
    name = Str("Name of the object; empty means all.")
    namespace = Str("Namespace of the request. Empty for all namespaces, or for a cluster-scoped resource.")
    resource = Str("Plural name of the resource; `*` means all.")
    subresource = Str("Subresource, such as `log`.")
    verb = Str("API verb, such as get, list, watch, create, update, patch or delete. `*` means all.")
    version = Str("Version of the resource; `*` means all.")


class NonResourceAttributes(ObjectSchema):
    """The attributes of a request for a non-resource URL."""

    path = Str("URL path, such as `/healthz`.")
    verb = Str("HTTP method in lowercase.")


class SelfSubjectAccessReviewSpec(ObjectSchema):
    """The request to authorize. Set exactly one field."""

    non_resource_attributes = Nested("Attributes of a request for a non-resource URL.", NonResourceAttributes)
    resource_attributes = Nested("Attributes of a resource request.", ResourceAttributes)


class SubjectAccessReviewSpec(SelfSubjectAccessReviewSpec):
    """The request to authorize, and the user who would make it."""

    extra = MapOf("Additional attributes of the user from the authenticator.", ListOf("Values.", Str("A value.")))
    groups = ListOf("Groups that the user belongs to.", Str("A group."))
    uid = Str("UID of the user.")
    user = Str("The user's name.")


class SubjectAccessReviewStatus(ObjectSchema):
    """Result of the review, set by the server."""

    allowed = Bool("Whether the request would be allowed.", required=True)
    denied = Bool(
        "Whether an authorizer explicitly denied the request. If `allowed` is also false, none had an opinion."
    )
    evaluation_error = Str("Error that prevented an authorizer from deciding.")
    reason = Str("Explanation of the decision.")


class SelfSubjectAccessReview(ApiObject):
    """Checks whether the caller can perform an action, as in `kubectl auth can-i`."""

    spec = Nested("Request to authorize.", SelfSubjectAccessReviewSpec, required=True)
    status = Nested("Result of the review, set by the server.", SubjectAccessReviewStatus)


class SubjectAccessReview(ApiObject):
    """Checks whether a given user or group can perform an action."""

    spec = Nested("Request to authorize.", SubjectAccessReviewSpec, required=True)
    status = Nested("Result of the review, set by the server.", SubjectAccessReviewStatus)


class LocalSubjectAccessReview(SubjectAccessReview):
    """Checks whether a given user or group can perform an action in one namespace."""


class ResourceRule(ObjectSchema):
    """Verbs that are allowed on resources."""

    api_groups = ListOf("Groups of the resources; `*` means all.", Str("A group."))
    resource_names = ListOf("Object names that the rule is restricted to. If empty, it applies to all.", Str("A name."))
    resources = ListOf("Resources, such as `pods` or `pods/log`. `*` means all.", Str("A resource."))
    verbs = ListOf("Allowed verbs. `*` means all.", Str("A verb."), required=True)


class NonResourceRule(ObjectSchema):
    """Verbs that are allowed on non-resource URLs."""

    non_resource_urls = ListOf(
        "URL paths. A trailing `*` matches any suffix.", Str("A path."), data_key="nonResourceURLs"
    )
    verbs = ListOf("HTTP methods in lowercase. `*` means all.", Str("A verb."), required=True)


class SelfSubjectRulesReviewSpec(ObjectSchema):
    """The namespace for which to list permissions."""

    namespace = Str("Namespace for which to list permissions. Required.")


class SubjectRulesReviewStatus(ObjectSchema):
    """The caller's permissions."""

    evaluation_error = Str("Error that made the list of rules incomplete.")
    incomplete = Bool("Whether the caller may have permissions that are not listed.", required=True)
    non_resource_rules = ListOf("Permissions on non-resource URLs.", NonResourceRule, required=True, allow_empty=True)
    resource_rules = ListOf("Permissions on resources.", ResourceRule, required=True, allow_empty=True)


class SelfSubjectRulesReview(ApiObject):
    """Lists the caller's permissions in one namespace, as in `kubectl auth can-i --list`."""

    spec = Nested("Namespace for which to list permissions.", SelfSubjectRulesReviewSpec, required=True)
    status = Nested("Result of the review, set by the server.", SubjectRulesReviewStatus)


def validate_selector_attributes(name: str, selector: Obj) -> Iterator[FieldError]:
    """Check the `fieldSelector` or `labelSelector` of a review.

    Unknown operators are allowed: a newer client may send them.
    """
    path = f"spec.resourceAttributes.{name}"
    if bool(selector.get("rawSelector")) == bool(selector.get("requirements")):
        yield required(f"{path}.requirements", "exactly one of rawSelector and requirements must be specified")
    for index, requirement in enumerate(selector.get("requirements") or ()):
        place = f"{path}.requirements[{index}]"
        values = requirement.get("values") or ()
        if requirement["operator"] in ("In", "NotIn") and not values:
            yield required(f"{place}.values", "must be specified when `operator` is 'In' or 'NotIn'")
        if requirement["operator"] in ("Exists", "DoesNotExist") and values:
            yield forbidden(f"{place}.values", "may not be specified when `operator` is 'Exists' or 'DoesNotExist'")
        if name == "labelSelector":
            yield from checks.label_key(requirement["key"], f"{place}.key")
            yield from (error for value in values for error in checks.label_value(value, f"{place}.values"))


def _review(schema: type[ApiObject], *, namespaced: bool = False) -> KindDefinition:
    kind = schema.__name__
    return KindDefinition(
        GROUP, "v1", kind, f"{kind.lower()}s", kind.lower(), namespaced=namespaced, schema=schema, verbs=("create",)
    )


SELF_SUBJECT_ACCESS_REVIEWS = _review(SelfSubjectAccessReview)
SUBJECT_ACCESS_REVIEWS = _review(SubjectAccessReview)
LOCAL_SUBJECT_ACCESS_REVIEWS = _review(LocalSubjectAccessReview, namespaced=True)
SELF_SUBJECT_RULES_REVIEWS = _review(SelfSubjectRulesReview)
KINDS = (
    SELF_SUBJECT_ACCESS_REVIEWS,
    SUBJECT_ACCESS_REVIEWS,
    LOCAL_SUBJECT_ACCESS_REVIEWS,
    SELF_SUBJECT_RULES_REVIEWS,
)
