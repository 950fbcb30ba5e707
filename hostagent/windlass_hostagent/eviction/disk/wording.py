"""The messages about a full disk. Pure.

`windlass why` shows the sentence that begins with "To fix it" as the fix, and what precedes it as the cause.
"""

from collections.abc import Sequence

from windlass.objects import from_bytes
from windlass_hostagent.eviction.disk.holdings import Holding, Kind, counts_inodes
from windlass_hostagent.eviction.disk.ledger import Gauge

TAINT = "node.kubernetes.io/disk-pressure"
LARGE_SHARE = 0.25
"""A holding that is not to blame is named if it has this share of all that is used."""
KEPT_FILES_DELETED = "Its files outside volumes are deleted if they leave the disk nearly full."
KEPT_FILES_WERE_DELETED = "The node has deleted all of its files outside volumes."
RECOVERED = "It has enough free space again, so the condition ends within 5 minutes."


def amount_text(amount: int, signal: str) -> str:
    """Return an amount with two significant digits, so that the Node is not written again for every change."""
    if counts_inodes(signal):
        return f"{_rounded(amount)} inodes"
    for unit, size in (("Ti", 1 << 40), ("Gi", 1 << 30), ("Mi", 1 << 20)):
        if amount >= size:
            return f"{_rounded(amount / size)}{unit}"
    return f"{_rounded(amount / 1024)}Ki"


def _rounded(number: float) -> str:
    return f"{float(f'{number:.2g}'):.10g}"


def describe(holding: Holding, signal: str) -> str:
    """Return a sentence on what a holding has."""
    amount = amount_text(holding.amount(signal), signal)
    if holding.kind is Kind.POD:
        largest = max(holding.parts, key=lambda part: holding.parts[part].get(signal, 0))
        return f"Pod {holding.name} has taken {amount}, mostly for {largest}."
    if holding.kind is Kind.SPOOL:
        return f"Claim {holding.name} has taken {amount} for files that are not uploaded yet."
    if 0 < holding.declared_bytes < holding.amount(signal) and not counts_inodes(signal):
        return f"Claim {holding.name} has taken {amount}, and requests {from_bytes(holding.declared_bytes)}."
    return f"Claim {holding.name} has taken {amount}."


def remedy(holding: Holding) -> str:
    """Return the sentence on how to get a holding's space back."""
    if holding.kept_layers and not holding.writers:
        return "To fix it, remove the service with `windlass compose rm`, or enlarge the disk."
    if holding.kept_layers:
        return "To fix it, enlarge the disk, or remove the service with `windlass compose rm` and make it write less."
    if holding.kind is Kind.POD:
        return "To fix it, make the pod write less, give it a volume on another disk, or enlarge the disk."
    if holding.kind is Kind.SPOOL:
        return "To fix it, let the uploads finish, write smaller files, or enlarge the disk."
    namespace, _, name = holding.name.rpartition("/")
    deletion = f"pvc {name} -n {namespace}" if namespace else f"pv {name}"
    return (
        f"To fix it, delete files in the claim from a pod that tolerates the taint `{TAINT}`, "
        f"enlarge the disk and the claim, or delete the claim and its data with `windlass delete {deletion}`."
    )


def explain(blamed: Holding | None, holdings: Sequence[Holding], signal: str, gauge: Gauge) -> tuple[str, str]:
    """Return who has the space of a disk, and the remedy."""
    if blamed is not None:
        return describe(blamed, signal), remedy(blamed)
    used = gauge.capacity - gauge.free
    others = max(0, used - sum(holding.amount(signal) for holding in holdings))
    cause = f"No pod is filling it. Images and files outside pods and claims have {amount_text(others, signal)}."
    largest = max(holdings, key=lambda holding: holding.amount(signal), default=None)
    if largest is not None and largest.amount(signal) >= used * LARGE_SHARE:
        cause += f" {describe(largest, signal)}"
    return cause, "To fix it, delete files on that machine, also those in hostPath volumes, or enlarge the disk."
