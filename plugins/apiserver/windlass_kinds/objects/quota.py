"""Public rules of ResourceQuotas and LimitRanges."""

from windlass_kinds.rules.limit_ranges import apply_defaults, claim_problems, pod_problems
from windlass_kinds.rules.quota_charges import PREVIEW, Pending, pending_charges, recount
from windlass_kinds.rules.quota_usage import DETAILED, DEVICE_CLAIMS, Sort, concerned, counts, extended_usage, usage_of

__all__ = [
    "DETAILED",
    "DEVICE_CLAIMS",
    "PREVIEW",
    "Pending",
    "Sort",
    "apply_defaults",
    "claim_problems",
    "concerned",
    "counts",
    "extended_usage",
    "pending_charges",
    "pod_problems",
    "recount",
    "usage_of",
]
