"""flowcontrol.apiserver.k8s.io/v1: API Priority and Fairness. `windlass_api.flowcontrol` enforces both kinds."""

import math
import re
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any

from windlass.apimachinery.checks import dns_label, dns_subdomain, in_range, non_negative, positive
from windlass.apimachinery.field_errors import duplicates, forbidden, invalid, invalid_each, not_supported, required
from windlass.apimachinery.meta import annotations_of, spec_of
from windlass.apimachinery.names import validate_dns1123_label
from windlass.apimachinery.schema import Bool, Int, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass.apis.resources import FLOWSCHEMAS, PRIORITYLEVELCONFIGURATIONS
from windlass.errors import FieldError
from windlass_api.flowcontrol.defaults import AUTO_UPDATE, EXEMPT, LEVELS, MANDATORY, SCHEMAS

OPENAPI_PREFIX = "io.k8s.api.flowcontrol.v1"
DANGLING = "Dangling"
SUBJECTS = {"User": "user", "Group": "group", "ServiceAccount": "serviceAccount"}
SHARES = "Share of the server's concurrency, relative to other levels."
LENDABLE = "Percentage of its share that other levels can borrow. Windlass lends no seats."
VERBS = ("*", "create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch")
MAX_QUEUES = 10_000_000
# Kubernetes' shuffle sharding deals a hand of queues from at most this many bits of a hash.
MAX_ENTROPY_BITS = 60
URL_PATH = re.compile(r"\*|/|(/[^/* ]+)*(/[^/* ]+/?|/\*)")
percentage = in_range(0, 100)


class UserSubject(ObjectSchema):
    """A user."""

    name = Str("Name of the user. `*` matches all.", required=True, min_length=1)


class GroupSubject(ObjectSchema):
    """A group of users."""

    name = Str("Name of the group. `*` matches all.", required=True, min_length=1)


class ServiceAccountSubject(ObjectSchema):
    """A service account."""

    name = Str("Name of the service account. `*` matches all in the namespace.", required=True, min_length=1)
    namespace = Str("Namespace of the account.", required=True, min_length=1, checks=(dns_label,))


class Subject(ObjectSchema):
    """The user, group or service account that sends a request."""

    group = Nested("The group, for kind Group.", GroupSubject)
    kind = Str("Kind of the subject: User, Group or ServiceAccount.", required=True, enum=tuple(SUBJECTS))
    service_account = Nested("The account, for kind ServiceAccount.", ServiceAccountSubject)
    user = Nested("The user, for kind User.", UserSubject)


def _any_of(description: str, **options: Any) -> ListOf:
    return ListOf(description, Str("A value to match, or `*` as the only entry."), list_type="set", **options)


class ResourcePolicyRule(ObjectSchema):
    """Matches resource requests."""

    api_groups = _any_of("API groups to match.", required=True, min_items=1)
    cluster_scope = Bool("Whether requests without a namespace match.")
    namespaces = _any_of("Namespaces to match.")
    resources = _any_of("Resources such as `pods` or `nodes/status`.", required=True, min_items=1)
    verbs = _any_of("Verbs to match.", required=True, min_items=1)


class NonResourcePolicyRule(ObjectSchema):
    """Matches requests for non-resource URLs."""

    non_resource_urls = _any_of(
        "Paths such as `/healthz` or `/logs/*`.", data_key="nonResourceURLs", required=True, min_items=1
    )
    verbs = _any_of("Verbs to match.", required=True, min_items=1)


class PolicyRulesWithSubjects(ObjectSchema):
    """Matches requests by their subject and target."""

    non_resource_rules = ListOf("Rules for non-resource URLs.", NonResourcePolicyRule)
    resource_rules = ListOf("Rules for resource requests.", ResourcePolicyRule)
    subjects = ListOf("Users, groups and service accounts to match.", Subject, required=True, min_items=1)


class FlowDistinguisherMethod(ObjectSchema):
    """How matching requests are divided into flows."""

    type = Str("ByUser or ByNamespace.", required=True, enum=("ByNamespace", "ByUser"))


class PriorityLevelConfigurationReference(ObjectSchema):
    """A reference to a priority level."""

    name = Str("Name of the level.", required=True, min_length=1, checks=(dns_subdomain,))


class FlowSchemaSpec(ObjectSchema):
    """The requests that a FlowSchema matches, and their priority level."""

    distinguisher_method = Nested(
        "How requests are divided into flows. If unset, they form one flow.", FlowDistinguisherMethod
    )
    matching_precedence = Int(
        "If several FlowSchemas match, the one with the lowest value applies.",
        default=1000,
        checks=(in_range(1, 10_000),),
    )
    priority_level_configuration = Nested(
        "The priority level of these requests.", PriorityLevelConfigurationReference, required=True
    )
    rules = ListOf("Rules that select the requests.", PolicyRulesWithSubjects)


class FlowSchemaCondition(StatusCondition):
    """A status condition of a FlowSchema."""

    status = Str("State of the condition: True, False or Unknown.")
    type = Str("Condition type.")


class PriorityLevelConfigurationCondition(FlowSchemaCondition):
    """A status condition of a priority level."""


def _conditions(schema: type[ObjectSchema]) -> ListOf:
    return ListOf(
        "Status conditions.",
        schema,
        list_type="map",
        list_map_keys=("type",),
        patch_strategy="merge",
        patch_merge_key="type",
    )


class FlowSchemaStatus(ObjectSchema):
    """Observed state of a FlowSchema."""

    conditions = _conditions(FlowSchemaCondition)


class FlowSchema(ApiObject):
    """Assigns API requests to a priority level."""

    openapi_name = f"{OPENAPI_PREFIX}.FlowSchema"

    spec = Nested("Matching rules and priority level.", FlowSchemaSpec)
    status = Nested("Observed state of the FlowSchema.", FlowSchemaStatus)


class QueuingConfiguration(ObjectSchema):
    """The queuing parameters of a priority level."""

    hand_size = Int("Number of queues that one flow can use.", default=8, checks=(positive,))
    queue_length_limit = Int("Maximum number of waiting requests in each queue.", default=50, checks=(positive,))
    queues = Int("Number of queues.", default=64, checks=(in_range(1, MAX_QUEUES),))


class LimitResponse(ObjectSchema):
    """How requests above the concurrency limit are handled."""

    queuing = Nested("Queuing parameters, for type Queue.", QueuingConfiguration)
    type = Str("Whether to Queue or Reject the requests.", required=True, enum=("Queue", "Reject"))


class LimitedPriorityLevelConfiguration(ObjectSchema):
    """The concurrency limits of a priority level."""

    borrowing_limit_percent = Int(
        "Concurrency that the level can borrow from others, as a percentage of its own.", checks=(non_negative,)
    )
    lendable_percent = Int(LENDABLE, default=0, checks=(percentage,))
    limit_response = Nested("How requests above the concurrency limit are handled.", LimitResponse)
    nominal_concurrency_shares = Int(SHARES, default=30, checks=(non_negative,))


class ExemptPriorityLevelConfiguration(ObjectSchema):
    """The concurrency shares of a priority level that has no limit."""

    lendable_percent = Int(LENDABLE, default=0, checks=(percentage,))
    nominal_concurrency_shares = Int(SHARES, default=0, checks=(non_negative,))


class PriorityLevelConfigurationSpec(ObjectSchema):
    """The concurrency settings of a priority level."""

    exempt = Nested("Settings for type Exempt.", ExemptPriorityLevelConfiguration)
    limited = Nested("Settings for type Limited.", LimitedPriorityLevelConfiguration)
    type = Str("Whether the level is Limited or Exempt from limits.", required=True, enum=("Exempt", "Limited"))


class PriorityLevelConfigurationStatus(ObjectSchema):
    """Observed state of a priority level."""

    conditions = _conditions(PriorityLevelConfigurationCondition)


class PriorityLevelConfiguration(ApiObject):
    """Defines a priority level's share of API server concurrency."""

    spec = Nested("Concurrency settings of the level.", PriorityLevelConfigurationSpec)
    status = Nested("Observed state of the priority level.", PriorityLevelConfigurationStatus)


class FlowControlStrategy(Strategy, ABC):
    """Behaviour of both kinds."""

    metadata_written_by_status = ()
    has_generation = True
    defaults: Sequence[Obj]

    def validate(self, obj: Obj) -> list[FieldError]:
        """Require a spec: the schema as Kubernetes publishes it does not."""
        return (
            list(self.validate_spec(obj["metadata"].get("name"), obj["spec"]))
            if obj.get("spec")
            else [required("spec")]
        )

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check that the condition types are unique."""
        types = [condition.get("type") for condition in (obj.get("status") or {}).get("conditions") or ()]
        missing = [required(f"status.conditions[{index}].type") for index, name in enumerate(types) if not name]
        return missing + duplicates("status.conditions", types, "type")

    @abstractmethod
    def validate_spec(self, name: str | None, spec: ObjView) -> Iterator[FieldError]:
        """Check across the fields of the spec."""

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about a change that is going to be reverted."""
        metadata = obj["metadata"]
        name = metadata.get("name")
        is_managed = annotations_of(obj).get(AUTO_UPDATE) == "true"
        if not any(
            default["metadata"]["name"] == name and default["spec"] != spec_of(obj) for default in self.defaults
        ):
            return []
        if name in MANDATORY:
            return [f"spec: the change will be reverted: the spec of {name!r} is fixed"]
        return [f"spec: the change will be reverted: set the annotation {AUTO_UPDATE} to false"] if is_managed else []


def _is_dangling(obj: Obj, _now: datetime) -> str:
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return next((condition.get("status", "?") for condition in conditions if condition.get("type") == DANGLING), "?")


class FlowSchemaStrategy(FlowControlStrategy):
    """Behaviour of flow schemas."""

    defaults = SCHEMAS
    columns = (
        Column(
            "PriorityLevel",
            lambda obj, _now: (spec_of(obj).get("priorityLevelConfiguration") or {}).get("name", ""),
            description="Priority level of the requests.",
        ),
        Column(
            "MatchingPrecedence",
            lambda obj, _now: spec_of(obj).get("matchingPrecedence", 0),
            description="Matching precedence; the lowest wins.",
        ),
        Column(
            "DistinguisherMethod",
            lambda obj, _now: (spec_of(obj).get("distinguisherMethod") or {}).get("type", "<none>"),
            description="How requests are divided into flows.",
        ),
        AGE,
        Column("MissingPL", _is_dangling, description="Whether its priority level does not exist."),
    )

    def validate_spec(self, name: str | None, spec: ObjView) -> Iterator[FieldError]:
        """Check each rule's subjects and resources."""
        if spec.get("matchingPrecedence") == 1 and name != EXEMPT:
            yield invalid("spec.matchingPrecedence", 1, "only the schema named 'exempt' may have matchingPrecedence 1")
        for index, rule in enumerate(spec.get("rules") or ()):
            yield from _validate_rule(rule, f"spec.rules[{index}]")


def _validate_rule(rule: ObjView, path: str) -> Iterator[FieldError]:
    if not rule.get("resourceRules") and not rule.get("nonResourceRules"):
        yield required(path, "at least one of resourceRules and nonResourceRules has to be non-empty")
    for index, subject in enumerate(rule.get("subjects") or ()):
        yield from _only(subject, subject.get("kind"), SUBJECTS, f"{path}.subjects[{index}]", "subject kind")
        account = (subject.get("serviceAccount") or {}).get("name")
        yield from dns_subdomain(account, f"{path}.subjects[{index}].serviceAccount.name") if account != "*" else ()
    for index, entry in enumerate(rule.get("resourceRules") or ()):
        if not entry.get("namespaces") and not entry.get("clusterScope"):
            detail = "resource rules that are not cluster scoped must supply at least one namespace"
            yield required(f"{path}.resourceRules[{index}].namespaces", detail)
    for key in ("resourceRules", "nonResourceRules"):
        for index, entry in enumerate(rule.get(key) or ()):
            for name, values in entry.items():
                if isinstance(values, list):
                    yield from _validate_values(name, values, f"{path}.{key}[{index}].{name}")


def _validate_values(name: str, values: list[str], path: str) -> Iterator[FieldError]:
    if "*" in values and len(values) > 1:
        yield invalid(path, values, "if '*' is present, must not specify other values")
    for index, value in enumerate(values):
        if name == "verbs" and value not in VERBS:
            yield not_supported(f"{path}[{index}]", value, VERBS)
        elif name == "namespaces" and value != "*":
            yield from invalid_each(f"{path}[{index}]", value, validate_dns1123_label(value))
        elif name == "nonResourceURLs" and not URL_PATH.fullmatch(value):
            detail = "must be an absolute path without spaces or empty segments, with '*' only as the last segment"
            yield invalid(f"{path}[{index}]", value, detail)


def _only(obj: ObjView, chosen: str | None, fields: Mapping[str, str], path: str, what: str) -> Iterator[FieldError]:
    """Require the field for the type, and forbid the others. The schema reports a missing type."""
    for name, field in fields.items() if chosen else ():
        if name == chosen and obj.get(field) is None:
            yield required(f"{path}.{field}", f"{field} is required when {what} is '{name}'")
        elif name != chosen and obj.get(field) is not None:
            yield forbidden(f"{path}.{field}", f"{field} is forbidden when {what} is not '{name}'")


def _limited(obj: Obj) -> ObjView:
    return spec_of(obj).get("limited") or {}


def _queuing(name: str, field: str, description: str) -> Column:
    def value(obj: Obj, _now: datetime) -> Any:
        return ((_limited(obj).get("limitResponse") or {}).get("queuing") or {}).get(field, "<none>")

    return Column(name, value, description=description)


class PriorityLevelStrategy(FlowControlStrategy):
    """Behaviour of priority levels."""

    defaults = LEVELS
    columns = (
        Column("Type", lambda obj, _now: spec_of(obj).get("type", ""), description="Limited or Exempt."),
        Column(
            "NominalConcurrencyShares",
            lambda obj, _now: _limited(obj).get("nominalConcurrencyShares", "<none>"),
            description="Share of the server's concurrency.",
        ),
        _queuing("Queues", "queues", "Number of queues."),
        _queuing("HandSize", "handSize", "Queues that a flow may use."),
        _queuing("QueueLengthLimit", "queueLengthLimit", "Requests that may wait in a queue."),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Give an exempt level no shares."""
        spec = obj.get("spec") or {}
        if spec.get("type") == "Exempt" and spec.get("exempt") is None:
            spec["exempt"] = {"lendablePercent": 0, "nominalConcurrencyShares": 0}

    def warnings(self, obj: Obj) -> list[str]:
        """Also warn that borrowing has no effect."""
        borrows = _limited(obj).get("borrowingLimitPercent")
        ignored = ["spec.limited.borrowingLimitPercent: has no effect: a level never exceeds its nominal seats"]
        return super().warnings(obj) + (ignored if borrows else [])

    def validate_spec(self, name: str | None, spec: ObjView) -> Iterator[FieldError]:
        """Check that the fields match the type, and that only `exempt` is unlimited."""
        kind = spec.get("type")
        yield from _only(spec, kind, {"Exempt": "exempt", "Limited": "limited"}, "spec", "type")
        if kind and (name == EXEMPT) != (kind == "Exempt"):
            yield invalid("spec.type", kind, "must be 'Exempt' if and only if the name is 'exempt'")
        response = (spec.get("limited") or {}).get("limitResponse")
        if response:
            yield from _only(response, response.get("type"), {"Queue": "queuing"}, "spec.limited.limitResponse", "type")
            if response.get("queuing"):
                yield from _validate_hand(response["queuing"], "spec.limited.limitResponse.queuing.handSize")


def _validate_hand(queuing: Mapping[str, int], path: str) -> Iterator[FieldError]:
    size = queuing["handSize"]
    queues = queuing["queues"]
    if size > queues:
        yield invalid(path, size, f"should not be greater than queues ({queues})")
    elif queues > 0 and math.log2(queues) * size > MAX_ENTROPY_BITS:
        yield invalid(path, size, f"choosing that many of {queues} queues needs more than {MAX_ENTROPY_BITS} hash bits")


SCHEMA_KIND = builtin_kind(FLOWSCHEMAS, FlowSchema, FlowSchemaStrategy(), subresources=("status",))
LEVEL_KIND = builtin_kind(
    PRIORITYLEVELCONFIGURATIONS, PriorityLevelConfiguration, PriorityLevelStrategy(), subresources=("status",)
)
KINDS = (SCHEMA_KIND, LEVEL_KIND)
