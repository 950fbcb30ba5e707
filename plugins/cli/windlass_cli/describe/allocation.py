"""What pods have reserved of a node, as `kubectl describe node` shows it. Pure."""

from collections import Counter
from collections.abc import Sequence
from decimal import Decimal

from windlass import Obj
from windlass.objects import from_bytes, from_decimal
from windlass_cli.describe.outline import Table
from windlass_kinds.objects.pods import CPU, pod_requests, reserved_spec, resource_amount
from windlass_kinds.rules.pod_resources import pod_limits

POD_SHARES = ("CPU Requests", "CPU Limits", "Memory Requests", "Memory Limits")
ALWAYS_SHOWN = (CPU, "memory", "ephemeral-storage")


def pod_shares(node: Obj, pod: Obj) -> dict[str, str]:
    """Return a pod's cells for the columns `POD_SHARES`."""
    totals = _totals([pod])
    cells = [_share(node, name, amounts[name]) for name in (CPU, "memory") for amounts in totals]
    return dict(zip(POD_SHARES, cells, strict=True))


def allocated_resources(node: Obj, pods: Sequence[Obj]) -> Table:
    """Return the sums of the pods' requests and limits."""
    totals = _totals(pods)
    others = _allocatable(node).keys() - {*ALWAYS_SHOWN, "pods"}
    names = [*ALWAYS_SHOWN, *sorted(others, key=lambda name: (not _is_bytes(name), name))]
    rows = [[name, *(_share(node, name, amounts[name]) for amounts in totals)] for name in names]
    return Table(("Resource", "Requests", "Limits"), rows)


def _totals(pods: Sequence[Obj]) -> tuple[Counter[str], Counter[str]]:
    requests: Counter[str] = Counter()
    limits: Counter[str] = Counter()
    for spec in map(reserved_spec, pods):
        requests.update(pod_requests(spec))
        limits.update(pod_limits(spec))
    return requests, limits


def _share(node: Obj, name: str, amount: int) -> str:
    if name == CPU:
        text = from_decimal(Decimal(amount) / 1000)
    elif _is_bytes(name):
        text = min(from_bytes(amount), from_decimal(Decimal(amount)), key=len)
    else:
        return str(amount)
    total = resource_amount(name, _allocatable(node).get(name, "0"))
    return f"{text} ({100 * amount // total if total else 0}%)"


def _is_bytes(name: str) -> bool:
    return name in ("memory", "ephemeral-storage") or name.startswith("hugepages-")


def _allocatable(node: Obj) -> Obj:
    return dict(node.get("status", {}).get("allocatable") or {})
