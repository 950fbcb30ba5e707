"""Amounts of resources in thousandths, so that a share of a GPU is an integer like millicores. Pure."""

from collections import Counter
from collections.abc import Mapping
from decimal import Decimal

from windlass.objects import cpu_millis, from_bytes, from_decimal
from windlass.plugin.interfaces.cluster_view import PodInfo
from windlass_kinds.objects.pods import CPU

Amounts = Counter[str]
_BYTES = ("memory", "ephemeral-storage", "requests.memory", "limits.memory")


def thousandths(resource: str, amount: int) -> int:
    """Convert an amount from the scheduler's units."""
    return amount if resource == CPU else amount * 1000


def demand_of(pod: PodInfo) -> dict[str, int]:
    """Return a pod's requests."""
    demand = {name: thousandths(name, amount) for name, amount in pod.requirements.requests.items() if amount}
    share = pod.requirements.device_share
    if share is not None:
        demand[share.resource] = share.thousandths
    return demand


def needs_of(pod: PodInfo) -> dict[str, int]:
    """Return the most that a pod takes from its node, in the scheduler's units. A share may take an idle device."""
    needs = {name: amount for name, amount in pod.requirements.requests.items() if amount} | {"pods": 1}
    share = pod.requirements.device_share
    if share is not None:
        needs[share.resource] = 1
    return needs


def parse_amounts(quantities: Mapping[str, str] | None) -> dict[str, int]:
    """Return the amounts of the API's quantities."""
    return {resource: cpu_millis(str(text)) for resource, text in (quantities or {}).items()}


def format_amounts(amounts: Mapping[str, int]) -> dict[str, str]:
    """Return amounts as the API's quantities."""
    return {
        resource: from_bytes(amount // 1000) if resource in _BYTES else from_decimal(Decimal(amount) / 1000)
        for resource, amount in sorted(amounts.items())
    }


def describe(amounts: Mapping[str, int]) -> str:
    """Return amounts for a message, such as `4 cpu, 1Gi memory`."""
    return ", ".join(f"{quantity} {resource}" for resource, quantity in format_amounts(amounts).items())
