"""Mutating and validating webhook configurations."""

from collections.abc import Iterator
from functools import partial

from windlass.apimachinery.field_errors import duplicate, invalid, invalid_each, not_supported
from windlass.apimachinery.names import validate_dns1123_subdomain
from windlass.apimachinery.schema import Bytes, Int, ListOf, MergedList, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector
from windlass.apis.resources import MUTATINGWEBHOOKCONFIGURATIONS, VALIDATINGWEBHOOKCONFIGURATIONS
from windlass.errors import FieldError
from windlass_kinds.admissionregistration.v1.client_config import (
    validate_client_config,
    validate_review_versions,
)
from windlass_kinds.admissionregistration.v1.matching import (
    FAILURE_POLICIES,
    MATCH_POLICIES,
    MatchCondition,
    RuleWithOperations,
    validate_conditions,
    validate_rules,
)
from windlass_kinds.admissionregistration.v1.policy import CONDITION_VARIABLES

SIDE_EFFECTS = ("None", "NoneOnDryRun")
MAX_SECONDS = 30
HTTPS = 443
VARIABLES = CONDITION_VARIABLES


class ServiceReference(ObjectSchema):
    """A reference to the Service of a webhook."""

    name = Str("Name of the Service.", required=True)
    namespace = Str("Namespace of the Service.", required=True)
    path = Str("Path of the request's URL.")
    port = Int("Port of the Service.", default=HTTPS)


class WebhookClientConfig(ObjectSchema):
    """How the API server connects to a webhook."""

    ca_bundle = Bytes("PEM-encoded CA certificates for verifying the webhook's server certificate.")
    service = Nested("Service that serves the webhook. Set either this or `url`.", ServiceReference)
    url = Str("HTTPS URL of the webhook. Set either this or `service`.")


class ValidatingWebhook(ObjectSchema):
    """A webhook that can deny requests, and the requests that are sent to it."""

    admission_review_versions = ListOf(
        "AdmissionReview versions that the webhook accepts.", Str("A version."), required=True
    )
    client_config = Nested("How to connect to the webhook.", WebhookClientConfig, required=True)
    failure_policy = Str(
        "What to do if the call fails or times out: Fail the request, or Ignore the error.",
        default="Fail",
        enum=FAILURE_POLICIES,
    )
    match_conditions = MergedList(
        "CEL expressions that must all be true for the webhook to be called.", MatchCondition, "name"
    )
    match_policy = Str(
        "Exact matches only the listed API versions. Equivalent also matches other versions of the resource.",
        default="Equivalent",
        enum=MATCH_POLICIES,
    )
    name = Str("Fully qualified name of the webhook, such as `policy.example.com`.", required=True)
    namespace_selector = Nested("Selects by the labels of the object's namespace.", LabelSelector, default={})
    object_selector = Nested("Selects by the labels of the object.", LabelSelector, default={})
    rules = ListOf("Operations and resources for which the webhook is called.", RuleWithOperations)
    side_effects = Str("Whether the webhook has side effects: None or NoneOnDryRun.", required=True)
    timeout_seconds = Int("Timeout of a call, in seconds.", default=10)


class MutatingWebhook(ValidatingWebhook):
    """A webhook that can modify objects before they are stored, and the requests that are sent to it."""

    reinvocation_policy = Str(
        "IfNeeded calls the webhook again if later admission steps changed the object. Never calls it once.",
        default="Never",
        enum=("IfNeeded", "Never"),
    )


class ValidatingWebhookConfiguration(ApiObject):
    """Registers admission webhooks that can deny requests."""

    webhooks = MergedList("Webhooks to call.", ValidatingWebhook, "name")


class MutatingWebhookConfiguration(ApiObject):
    """Registers admission webhooks that can modify objects before they are stored."""

    webhooks = MergedList("Webhooks to call, in order.", MutatingWebhook, "name")


class WebhookStrategy(Strategy):
    """Behaviour of both kinds of configuration."""

    admission_lists_often = True
    allow_unconditional_update = False
    has_generation = True
    columns = (
        Column(
            "Webhooks",
            lambda obj, _now: len(obj.get("webhooks") or ()),
            type="integer",
            description="Number of webhooks.",
        ),
        AGE,
    )

    def is_new_generation(self, new: Obj, old: Obj) -> bool:
        """Count changes of the webhooks."""
        return bool(new.get("webhooks") != old.get("webhooks"))

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check every webhook."""
        found: list[FieldError] = []
        seen: set[str] = set()
        for index, webhook in enumerate(obj.get("webhooks") or ()):
            path = f"webhooks[{index}]"
            if webhook["name"] in seen:
                found.append(duplicate(f"{path}.name", webhook["name"]))
            seen.add(webhook["name"])
            found += _validate_webhook(webhook, path)
        return found


def _validate_webhook(webhook: ObjView, path: str) -> Iterator[FieldError]:
    name = webhook["name"]
    seconds = webhook["timeoutSeconds"]
    yield from invalid_each(f"{path}.name", name, validate_dns1123_subdomain(name))
    if len(name.split(".")) < 3:
        yield invalid(f"{path}.name", name, "should be a domain with at least three segments separated by dots")
    if webhook["sideEffects"] not in SIDE_EFFECTS:
        yield not_supported(f"{path}.sideEffects", webhook["sideEffects"], SIDE_EFFECTS)
    if not 1 <= seconds <= MAX_SECONDS:
        yield invalid(
            f"{path}.timeoutSeconds", seconds, f"the timeout value must be between 1 and {MAX_SECONDS} seconds"
        )
    yield from validate_review_versions(webhook.get("admissionReviewVersions") or (), f"{path}.admissionReviewVersions")
    yield from validate_rules(webhook.get("rules") or (), f"{path}.rules")
    yield from validate_conditions(webhook.get("matchConditions") or [], f"{path}.matchConditions", VARIABLES)
    yield from validate_client_config(webhook["clientConfig"], f"{path}.clientConfig")


_kind = partial(builtin_kind, strategy=WebhookStrategy(), categories=("api-extensions",))
KINDS = (
    _kind(VALIDATINGWEBHOOKCONFIGURATIONS, ValidatingWebhookConfiguration),
    _kind(MUTATINGWEBHOOKCONFIGURATIONS, MutatingWebhookConfiguration),
)
