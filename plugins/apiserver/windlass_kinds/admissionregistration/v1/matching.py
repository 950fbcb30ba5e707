"""The rules by which policies and webhooks match requests."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from windlass.aio.fairness import import_off_loop
from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import duplicate, duplicates, invalid, invalid_each, not_supported, required
from windlass.apimachinery.names import validate_qualified_name
from windlass.apimachinery.schema import ListOf, Nested, ObjectSchema, Str
from windlass.apis.meta.v1 import LabelSelector
from windlass.errors import FieldError

if TYPE_CHECKING:
    from windlass_kinds.cel.admission import Environment

OPERATIONS = ("*", "CONNECT", "CREATE", "DELETE", "UPDATE")
SCOPES = ("*", "Cluster", "Namespaced")
MATCH_POLICIES = ("Equivalent", "Exact")
FAILURE_POLICIES = ("Fail", "Ignore")
MAX_CONDITIONS = 64


class RuleWithOperations(ObjectSchema):
    """Matches requests by operation and resource."""

    api_groups = ListOf("API groups to match. `*` matches all.", Str("A group."))
    api_versions = ListOf("API versions to match. `*` matches all.", Str("A version."))
    operations = ListOf("Operations to match: CREATE, UPDATE, DELETE, CONNECT or `*`.", Str("An operation."))
    resources = ListOf("Resources such as `pods`, `pods/status`, `*/scale` or `*`.", Str("A resource."))
    scope = Str("Scope of the resources to match: Namespaced, Cluster or `*`.", default="*", enum=SCOPES)


class NamedRuleWithOperations(RuleWithOperations):
    """Matches requests by operation, resource and, optionally, object name."""

    openapi_map_type = "atomic"

    resource_names = ListOf("Object names to match. If empty, all match.", Str("A name."))


class MatchCondition(ObjectSchema):
    """A CEL expression that must be true for a request to match."""

    expression = Str("CEL expression. It can use `object`, `oldObject`, `request` and `authorizer`.", required=True)
    name = Str("Name of the condition.", required=True)


class MatchResources(ObjectSchema):
    """Criteria that select requests."""

    openapi_map_type = "atomic"

    exclude_resource_rules = ListOf(
        "Requests to exclude. These rules take precedence over `resourceRules`.", NamedRuleWithOperations
    )
    match_policy = Str(
        "Exact matches only the listed API versions. Equivalent also matches other versions of the resource.",
        default="Equivalent",
        enum=MATCH_POLICIES,
    )
    namespace_selector = Nested("Selects by the labels of the object's namespace.", LabelSelector, default={})
    object_selector = Nested("Selects by the labels of the object.", LabelSelector, default={})
    resource_rules = ListOf("Requests to match.", NamedRuleWithOperations)


def validate_rules(rules: Iterable[Mapping[str, Any]], path: str) -> Iterator[FieldError]:
    """Check operations on resources."""
    for index, rule in enumerate(rules):
        yield from _validate_rule(rule, f"{path}[{index}]")


def _validate_rule(rule: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    for key in ("operations", "apiGroups", "apiVersions", "resources"):
        values = rule.get(key) or ()
        wildcard = "*/*" if key == "resources" else "*"
        if not values:
            yield required(f"{path}.{key}")
        elif wildcard in values and len(values) > 1:
            yield invalid(f"{path}.{key}", values, f"if '{wildcard}' is present, must not specify other values")
        elif "" in values and key != "apiGroups":
            yield required(f"{path}.{key}[{values.index('')}]")
    for index, operation in enumerate(rule.get("operations") or ()):
        if operation not in OPERATIONS:
            yield not_supported(f"{path}.operations[{index}]", operation, OPERATIONS)
    yield from _validate_overlaps(rule.get("resources") or (), f"{path}.resources")
    for index, name in enumerate(rule.get("resourceNames") or ()):
        yield from checks.path_segment(name, f"{path}.resourceNames[{index}]")
    yield from duplicates(f"{path}.resourceNames", rule.get("resourceNames") or ())


def _validate_overlaps(resources: Sequence[str], path: str) -> Iterator[FieldError]:
    """Find resources that a wildcard already covers. As in Kubernetes, a wildcard covers only the entries after it."""
    wildcards: set[str] = set()
    for index, text in enumerate(resources):
        resource, slash, subresource = text.partition("/")
        for wildcard in sorted(wildcards & {f"{resource}/*", f"*/{subresource}"}) if slash else ():
            yield invalid(f"{path}[{index}]", text, f"if '{wildcard}' is present, must not specify {text}")
        if "*" in (resource, subresource):
            wildcards.add(text)
    plain = [text for text in resources if "/" not in text]
    if "*" in plain and plain[-1] != "*":
        yield invalid(path, resources, "if '*' is present, must not specify other resources without subresources")


def validate_match(match: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    """Check the rules of a MatchResources."""
    for key in ("resourceRules", "excludeResourceRules"):
        yield from validate_rules(match.get(key) or (), f"{path}.{key}")


def validate_conditions(conditions: list[Mapping[str, Any]], path: str, names: Iterable[str]) -> Iterator[FieldError]:
    """Check match conditions: their names, and that their expressions compile over these variables."""
    seen: set[str] = set()
    if len(conditions) > MAX_CONDITIONS:
        yield FieldError(
            path, f"Too many: {len(conditions)}: must have at most {MAX_CONDITIONS} items", "FieldValueTooMany"
        )
        return
    for index, condition in enumerate(conditions):
        place = f"{path}[{index}]"
        yield from invalid_each(f"{place}.name", condition["name"], validate_qualified_name(condition["name"]))
        if condition["name"] in seen:
            yield duplicate(f"{place}.name", condition["name"])
        seen.add(condition["name"])
        yield from environment_of(names).validate(condition["expression"], f"{place}.expression", "bool")


def environment_of(names: Iterable[str]) -> Environment:
    """Return the CEL environment with these variables."""
    import_off_loop("windlass_kinds.cel")
    from windlass_kinds.cel.admission import Environment  # noqa: PLC0415 - CEL is slow to import

    return Environment(names)
