"""The resource names that quotas and limit ranges accept. Pure."""

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import invalid, invalid_each
from windlass.apimachinery.names import is_extended
from windlass.apimachinery.quantity import parse_quantity
from windlass.apimachinery.types import ObjView
from windlass.errors import FieldError

COMPUTE = frozenset({"cpu", "memory", "limits.cpu", "limits.memory", "requests.cpu", "requests.memory"})
LEGACY_COUNTS = frozenset({"configmaps", "secrets", "replicationcontrollers", "resourcequotas"})
"""Core resources whose objects are also counted under their bare name; pods, services and claims count their own."""
COUNTED = LEGACY_COUNTS | {"pods", "services", "persistentvolumeclaims", "services.nodeports", "services.loadbalancers"}
STORAGE = frozenset({"ephemeral-storage", "requests.ephemeral-storage", "limits.ephemeral-storage", "requests.storage"})
STANDARD = COMPUTE | STORAGE | COUNTED
HUGE_PAGES = ("hugepages-", "requests.hugepages-")

TERMINATING = "Terminating"
NOT_TERMINATING = "NotTerminating"
BEST_EFFORT = "BestEffort"
NOT_BEST_EFFORT = "NotBestEffort"
PRIORITY_CLASS = "PriorityClass"
CROSS_NAMESPACE = "CrossNamespacePodAffinity"
ATTRIBUTES_CLASS = "VolumeAttributesClass"
VALUELESS_SCOPES = frozenset({TERMINATING, NOT_TERMINATING, BEST_EFFORT, NOT_BEST_EFFORT, CROSS_NAMESPACE})
SCOPES = VALUELESS_SCOPES | {PRIORITY_CLASS, ATTRIBUTES_CLASS}


def is_standard(name: str) -> bool:
    """Return whether a quota may name a resource without a domain."""
    return name in STANDARD or name.startswith(HUGE_PAGES)


def scope_allows(scope: str, name: str) -> bool:
    """Return whether a standard resource is valid for a scope."""
    if scope == ATTRIBUTES_CLASS:
        return name in ("persistentvolumeclaims", "requests.storage")
    return name == "pods" or (name in COMPUTE and scope != BEST_EFFORT)


def count_name(group: str, plural: str) -> str:
    """Return the name under which objects of a resource are counted: `count/deployments.apps`."""
    return f"count/{plural}.{group}" if group else f"count/{plural}"


def validate_quota_name(name: str, path: str) -> list[FieldError]:
    """Check the name of a resource that a quota limits."""
    problems = list(names.validate_qualified_name(name))
    if not problems and "/" not in name and not is_standard(name):
        problems = ["must be a standard resource type or fully qualified", "must be a standard resource for quota"]
    return invalid_each(path, name, problems)


def validate_amounts(amounts: ObjView | None, path: str) -> list[FieldError]:
    """Check the names and amounts of a map of limits."""
    found = []
    for name, value in (amounts or {}).items():
        item = f"{path}[{name}]"
        found += validate_quota_name(name, item)
        amount = parse_quantity(value)
        if amount < 0:
            found.append(invalid(item, value, "must be greater than or equal to 0"))
        elif (name in COUNTED or is_extended(name)) and amount != amount.to_integral_value():
            found.append(invalid(item, value, "must be an integer"))
    return found
