"""Quota charges: usage that is recorded before the object is stored. Pure.

A charge is added to the quota's `status.used`. It is also listed in an annotation until the quota controller has seen
the object. The controller adds these pending charges to its own count, so it never undoes a recent charge.
"""

import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.quantity import add, compare, from_decimal, parse_quantity
from windlass.apimachinery.types import Obj, ObjView
from windlass_kinds.core.v1.pods.quantities import Amounts, is_zero, minus, nonzero, plus
from windlass_kinds.core.v1.quota.resource_quota import PENDING
from windlass_kinds.rules.quota_usage import Sort, concerned, counts, missing, usage_of

EXPIRES_SECONDS = 60.0
"""Longer than any request, so an object that has not appeared by then was never stored."""
MAX_PENDING = 1000
PREVIEW = "quota.windlass.dev/preview"
"""With this annotation, a dry run succeeds although a quota is used up.

It shows the object as it would be admitted later.
"""


class QuotaExceededError(Exception):
    """A write would exceed a quota. The message is Kubernetes'."""


@dataclass(frozen=True, slots=True)
class ChargeRequest:
    """A write to charge. `old` is None on create. `write` distinguishes it from other writes to the same object."""

    sort: Sort
    new: ObjView
    old: ObjView | None
    now: datetime
    write: str = ""
    is_dry_run: bool = False
    extended: Amounts = field(default_factory=dict)
    """The `extended_usage` of a new ResourceClaim."""

    @property
    def key(self) -> str:
        """The charge's key: one write of one object."""
        return f"{self.new['metadata']['uid']}/{self._revision}/{self.write}"

    @property
    def _revision(self) -> str:
        return str(self.old["metadata"].get("resourceVersion") or "0") if self.old is not None else "0"


@dataclass(frozen=True, slots=True)
class Pending:
    """A quota charge for an object that the controller has not yet observed."""

    key: str
    sort: Sort
    used: Amounts
    made: float

    @property
    def uid(self) -> str:
        """The UID of the charged object."""
        return self.key.partition("/")[0]

    @property
    def after(self) -> int:
        """The object's revision before the write; 0 for a new one."""
        _, text, *_ = f"{self.key}/".split("/")
        return int(text) if text.isdecimal() else 0

    def is_over(self, now: datetime) -> bool:
        """Return whether the write can no longer be committed."""
        return now.timestamp() - self.made > EXPIRES_SECONDS


def pending_charges(quota: ObjView) -> list[Pending]:
    """Return the charges in a quota's annotation. Malformed content is ignored."""
    text = annotations_of(quota).get(PENDING)
    try:
        listed = json.loads(text) if text else {}
        return [
            Pending(key, (entry["g"], entry["r"]), dict(entry["u"]), float(entry["t"]))
            for key, entry in sorted(listed.items())
        ]
    except ValueError, KeyError, TypeError, AttributeError:
        return []


def with_pending(quota: Obj, charges: Iterable[Pending]) -> Obj:
    """Return the quota with these charges in its annotation. Only the newest MAX_PENDING are kept."""
    kept = sorted(charges, key=lambda charge: charge.made)[-MAX_PENDING:]
    listed = {
        pending.key: {"g": pending.sort[0], "r": pending.sort[1], "u": pending.used, "t": round(pending.made, 3)}
        for pending in kept
    }
    metadata = dict(quota["metadata"])
    annotations = {key: text for key, text in (metadata.get("annotations") or {}).items() if key != PENDING}
    if listed:
        annotations[PENDING] = json.dumps(listed, separators=(",", ":"), sort_keys=True)
    metadata.pop("annotations", None)
    if annotations:
        metadata["annotations"] = annotations
    return {**quota, "metadata": metadata}


def charge(quota: Obj, request: ChargeRequest) -> Obj | None:
    """Return the quota with a write charged, or None if the write does not count. Raises QuotaExceededError."""
    status = quota.get("status") or {}
    name = quota["metadata"]["name"]
    hard = status.get("hard") or {}
    used = status.get("used") or {}
    names = concerned(hard, request.sort) | (request.extended.keys() & hard.keys())
    if not names or not counts(quota.get("spec") or {}, request.sort, request.new):
        return None
    problem = missing(names, request.sort, request.new)
    if problem:
        raise QuotaExceededError(f"failed quota: {name}: {problem}")
    unknown = sorted(name for name in names if name not in used)
    if unknown:
        raise QuotaExceededError(f"status unknown for quota: {name}, resources: {','.join(unknown)}")
    delta = _delta(quota, request, names)
    if not delta or (request.is_dry_run and PREVIEW in annotations_of(request.new)):
        return None
    after = plus(used, delta)
    exceeded = sorted(name for name in delta if compare(after[name], hard[name]) > 0)
    if exceeded:
        parts = (("requested", delta), ("used", used), ("limited", hard))
        shown = (f"{word}: {','.join(f'{name}={of[name]}' for name in exceeded)}" for word, of in parts)
        raise QuotaExceededError(f"exceeded quota: {name}, {', '.join(shown)}")
    waiting = [
        pending for pending in pending_charges(quota) if not pending.is_over(request.now) and pending.key != request.key
    ]
    waiting.append(Pending(request.key, request.sort, delta, request.now.timestamp()))
    return with_pending({**quota, "status": {**status, "used": after}}, waiting)


def _delta(quota: Obj, request: ChargeRequest, names: set[str]) -> Amounts:
    """Return how much the write increases the usage. The controller accounts for decreases."""
    usage = usage_of(request.sort, request.new, request.now) | request.extended
    if request.old is not None and counts(quota.get("spec") or {}, request.sort, request.old):
        usage = minus(usage, usage_of(request.sort, request.old, request.now))
    return {name: text for name, text in nonzero(usage).items() if name in names and compare(text, "0") > 0}


def refund(quota: Obj, key: str) -> Obj | None:
    """Return the quota without the charge of a failed write, or None if the charge is no longer pending."""
    waiting = pending_charges(quota)
    found = next((charge for charge in waiting if charge.key == key), None)
    if found is None:
        return None
    status = quota.get("status") or {}
    used = status.get("used") or {}
    less = minus(used, {name: text for name, text in found.used.items() if name in used})
    left = {name: text if compare(text, "0") > 0 else "0" for name, text in less.items()}
    return with_pending(
        {**quota, "status": {**status, "used": left}}, (pending for pending in waiting if pending is not found)
    )


class Sum:
    """Sums usages for a quota's resource names. Each sum has the format of its first non-zero amount."""

    def __init__(self, names: Iterable[str]) -> None:
        self._first: dict[str, str] = {}
        self._rest = {name: parse_quantity("0") for name in names}

    def add(self, usage: Mapping[str, str]) -> None:
        """Add one object's usage."""
        for name, text in usage.items():
            if name not in self._rest or is_zero(text):
                continue
            if name in self._first:
                self._rest[name] += parse_quantity(text)
            else:
                self._first[name] = text

    def amounts(self) -> Amounts:
        """Return the sums, with zero for an unused resource."""
        return {
            name: add(self._first[name], from_decimal(rest)) if name in self._first else "0"
            for name, rest in sorted(self._rest.items())
        }


def recount(quota: ObjView, usages: Mapping[Sort, Iterable[Amounts]], is_settled: Callable[[Pending], bool]) -> Obj:
    """Return the quota with its current limits and usage in its status, including the charges that are not settled.

    `usages` has the usage of each object, for every resource that could be counted. Other resources keep their usage.
    """
    hard = dict((quota.get("spec") or {}).get("hard") or {})
    before = (quota.get("status") or {}).get("used") or {}
    waiting = [charge for charge in pending_charges(quota) if not is_settled(charge)]
    used = {name: text for name, text in before.items() if name in hard}
    # One sum for all, because both pods and ResourceClaims use extended resources.
    counted = Sum(name for sort in usages for name in concerned(hard, sort))
    for sort, listed in usages.items():
        for usage in (*listed, *(charge.used for charge in waiting if charge.sort == sort)):
            counted.add(usage)
    used |= counted.amounts()
    status = {"hard": hard, "used": dict(sorted(used.items()))}
    return with_pending({**quota, "status": status}, waiting)
