"""Checks of a container's own restart policy and its rules."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery.field_errors import forbidden, not_supported, required, too_many
from windlass.errors import FieldError

RESTART_FIELDS = ("restartPolicy", "restartPolicyRules")
POLICIES = ("Always", "Never", "OnFailure")
ACTIONS = ("Restart", "RestartAllContainers")
OPERATORS = ("In", "NotIn")
MAX_RULES = 20
MAX_EXIT_CODES = 255


def validate_restart(container: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    """Check `restartPolicy` and `restartPolicyRules`; `path` is the container's."""
    if ".ephemeralContainers[" in path:
        for field in RESTART_FIELDS:
            if field in container:
                yield forbidden(f"{path}.{field}", "cannot be set for an Ephemeral Container")
        return
    policy = container.get("restartPolicy")
    rules = container.get("restartPolicyRules") or ()
    if policy is None and rules:
        yield required(f"{path}.restartPolicy", "must specify restartPolicy when restart rules are used")
    if policy is not None and policy not in POLICIES:
        yield not_supported(f"{path}.restartPolicy", policy, POLICIES)
    if len(rules) > MAX_RULES:
        yield too_many(f"{path}.restartPolicyRules", len(rules), MAX_RULES)
    for index, rule in enumerate(rules):
        yield from _validate_rule(rule, f"{path}.restartPolicyRules[{index}]")


def _validate_rule(rule: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    if rule.get("action") not in ACTIONS:
        yield not_supported(f"{path}.action", rule.get("action", ""), ACTIONS)
    codes = rule.get("exitCodes")
    if codes is None:
        yield required(f"{path}.exitCodes", "must be specified")
        return
    if codes.get("operator") not in OPERATORS:
        yield not_supported(f"{path}.exitCodes.operator", codes.get("operator", ""), OPERATORS)
    if len(codes.get("values") or ()) > MAX_EXIT_CODES:
        yield too_many(f"{path}.exitCodes.values", len(codes["values"]), MAX_EXIT_CODES)
