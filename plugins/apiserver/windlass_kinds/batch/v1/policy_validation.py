"""Checks of a Job's pod failure policy and success policy."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import invalid, invalid_each, not_supported, required, too_long, too_many
from windlass.errors import FieldError
from windlass_kinds.batch.v1.indexes import parse_intervals

MAX_RULES = 20
MAX_EXIT_CODES = 255
MAX_INDEXES_BYTES = 64 * 1024
CONDITION_STATUSES = ("True", "False", "Unknown")

Spec = Mapping[str, Any]
Errors = Iterator[FieldError]


def validate_failure_policy(spec: Spec, path: str) -> Errors:
    """Check the `podFailurePolicy` of a JobSpec; `path` is the spec's."""
    pod_spec = (spec.get("template") or {}).get("spec") or {}
    if pod_spec.get("restartPolicy") != "Never":
        detail = 'only "Never" is supported when podFailurePolicy is specified'
        yield invalid(f"{path}.template.spec.restartPolicy", pod_spec.get("restartPolicy"), detail)
    if spec.get("podReplacementPolicy") == "TerminatingOrFailed":
        yield not_supported(f"{path}.podReplacementPolicy", spec["podReplacementPolicy"], ("Failed",))
    rules = spec["podFailurePolicy"].get("rules") or []
    if len(rules) > MAX_RULES:
        yield too_many(f"{path}.podFailurePolicy.rules", len(rules), MAX_RULES)
    for index, rule in enumerate(rules[:MAX_RULES]):
        where = f"{path}.podFailurePolicy.rules[{index}]"
        codes = rule.get("onExitCodes")
        conditions = rule.get("onPodConditions") or []
        if (codes is None) == (not conditions):
            yield invalid(where, "", "specifying one of OnExitCodes and OnPodConditions is required")
        if codes is not None:
            yield from _validate_exit_codes(codes, pod_spec, f"{where}.onExitCodes")
        yield from _validate_conditions(conditions, f"{where}.onPodConditions")
        if rule.get("action") == "FailIndex" and spec.get("backoffLimitPerIndex") is None:
            yield invalid(f"{where}.action", "FailIndex", "requires the use of backoffLimitPerIndex")


def _validate_exit_codes(codes: Spec, pod_spec: Spec, path: str) -> Errors:
    values = codes.get("values") or []
    name = codes.get("containerName")
    known = {
        container.get("name") for field in ("containers", "initContainers") for container in pod_spec.get(field) or ()
    }
    if name is not None and name not in known:
        yield invalid(f"{path}.containerName", name, "must be the name of a container or an init container")
    if not values:
        yield invalid(f"{path}.values", [], "at least one value is required")
    if len(values) > MAX_EXIT_CODES:
        yield too_many(f"{path}.values", len(values), MAX_EXIT_CODES)
    if codes.get("operator") == "In" and 0 in values:
        yield invalid(f"{path}.values", 0, "must not be 0 for the In operator")
    if values != sorted(set(values)):
        yield invalid(f"{path}.values", values, "must be unique and in increasing order")


def _validate_conditions(patterns: list[Spec], path: str) -> Errors:
    if len(patterns) > MAX_RULES:
        yield too_many(path, len(patterns), MAX_RULES)
    for index, pattern in enumerate(patterns[:MAX_RULES]):
        name = pattern.get("type") or ""
        yield from invalid_each(f"{path}[{index}].type", name, names.validate_qualified_name(name))
        if pattern.get("status") not in CONDITION_STATUSES:
            yield not_supported(f"{path}[{index}].status", pattern.get("status"), CONDITION_STATUSES)


def validate_success_policy(spec: Spec, path: str) -> Errors:
    """Check the `successPolicy` of an Indexed JobSpec; `path` is the spec's."""
    rules = spec["successPolicy"].get("rules") or []
    where = f"{path}.successPolicy.rules"
    if not rules:
        yield required(where, "at least one rule must be specified")
    if len(rules) > MAX_RULES:
        yield too_many(where, len(rules), MAX_RULES)
    for index, rule in enumerate(rules[:MAX_RULES]):
        yield from _validate_success_rule(rule, spec.get("completions") or 0, f"{where}[{index}]")


def _validate_success_rule(rule: Spec, completions: int, path: str) -> Errors:
    count = rule.get("succeededCount")
    indexes = rule.get("succeededIndexes")
    if count is None and indexes is None:
        yield required(path, "at least one of succeededCount or succeededIndexes must be specified")
    candidates = completions
    if indexes is not None:
        if len(indexes) > MAX_INDEXES_BYTES:
            yield too_long(f"{path}.succeededIndexes", MAX_INDEXES_BYTES)
        try:
            candidates = sum(map(len, parse_intervals(indexes, completions)))
        except ValueError as error:
            yield invalid(f"{path}.succeededIndexes", indexes, str(error))
    if count is not None:
        yield from checks.in_range(0, candidates)(count, f"{path}.succeededCount")
