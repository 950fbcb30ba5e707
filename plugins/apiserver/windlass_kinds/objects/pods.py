"""Public rules of pods: resource requests, users, restart limits, node selection and the downward API."""

from windlass.apimachinery.meta import is_sidecar
from windlass_kinds.core.v1.containers.restart_rules import action_for, can_restart_all, has_own_policies, policy_after
from windlass_kinds.core.v1.containers.security_validation import validate_user
from windlass_kinds.rules.declared_features import (
    ignores_extended_claims,
    missing_on,
    required_for_scheduling,
    required_for_update,
)
from windlass_kinds.rules.downward_values import field_value, resource_value
from windlass_kinds.rules.extended_resources import classes_by_resource, extended_claim_mappings, extended_claim_name
from windlass_kinds.rules.node_selection import matches_node
from windlass_kinds.rules.pod_references import TOKEN_MOUNT_PATH
from windlass_kinds.rules.pod_resources import CPU, pod_requests, reserved_spec, resource_amount
from windlass_kinds.rules.restart_limits import (
    COMPLETED,
    PODS_LOST,
    RUNS_ONCE,
    has_completed,
    has_failed_for_good,
    restart_limits,
    runs_once,
)

__all__ = [
    "COMPLETED",
    "CPU",
    "PODS_LOST",
    "RUNS_ONCE",
    "TOKEN_MOUNT_PATH",
    "action_for",
    "can_restart_all",
    "classes_by_resource",
    "extended_claim_mappings",
    "extended_claim_name",
    "field_value",
    "has_completed",
    "has_failed_for_good",
    "has_own_policies",
    "ignores_extended_claims",
    "is_sidecar",
    "matches_node",
    "missing_on",
    "pod_requests",
    "policy_after",
    "required_for_scheduling",
    "required_for_update",
    "reserved_spec",
    "resource_amount",
    "resource_value",
    "restart_limits",
    "runs_once",
    "validate_user",
]
