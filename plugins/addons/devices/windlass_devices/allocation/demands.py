"""What a pod's unallocated claims request, in the form that the search needs. Pure."""

from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from windlass import ObjView
from windlass_devices.claims.references import alternatives_of
from windlass_devices.claims.taints import Toleration, tolerations_of

MAX_REQUESTS = 128
"""The most requests of one pod. The search recurses once for each."""


class UnusableClaimError(Exception):
    """The state of one of its claims makes a pod unschedulable on every node."""


class Constraint(NamedTuple):
    """A `matchAttribute` or a `distinctAttribute`, according to `field`. `position` is its index in its claim."""

    claim: int
    position: int
    field: str
    attribute: str


class Demand(NamedTuple):
    """A request with `exactly`, or one alternative of `firstAvailable`.

    `claim` is the index of its claim, and `label` names both for users. `count_wanted` is None for the mode All.
    """

    claim: int
    name: str
    label: str
    class_name: str
    class_selectors: tuple[str, ...]
    selectors: tuple[str, ...]
    count_wanted: int | None
    is_admin: bool
    constraints: tuple[Constraint, ...]
    tolerations: tuple[Toleration, ...]
    capacity: tuple[tuple[str, str], ...]
    """The names and the quantities of `capacity.requests`."""

    @property
    def matched(self) -> list[Constraint]:
        """The constraints in which its devices must agree."""
        return [constraint for constraint in self.constraints if constraint.field == "matchAttribute"]

    @property
    def distinct(self) -> list[Constraint]:
        """The constraints in which its devices must differ."""
        return [constraint for constraint in self.constraints if constraint.field == "distinctAttribute"]


Request = tuple[Demand, ...]
"""The alternatives of a request, in order of preference."""
Requests = tuple[Request, ...]
FindClass = Callable[[str], ObjView | None]


def read_requests(claims: Sequence[tuple[str, ObjView]], find_class: FindClass) -> Requests:
    """Return the requests of claims, which are given with their names in the pod. Raises UnusableClaimError."""
    requests: list[Request] = []
    for index, (entry_name, claim) in enumerate(claims):
        devices = claim["spec"].get("devices") or {}
        found = [
            tuple(_demands(index, entry_name, request, devices, find_class))
            for request in devices.get("requests") or ()
        ]
        # The search fixes a claim's devices with admin access first, and matches the others around them.
        requests += sorted(found, key=lambda request: not request[0].is_admin)
    if len(requests) > MAX_REQUESTS:
        raise UnusableClaimError(f"the pod's resourceclaims have {len(requests)} requests; the limit is {MAX_REQUESTS}")
    return tuple(requests)


def _demands(
    claim: int, entry_name: str, request: ObjView, devices: ObjView, find_class: FindClass
) -> Iterator[Demand]:
    for name, fields in alternatives_of(request).items():
        label = f'resourceclaim "{entry_name}", request "{name}"'
        device_class = find_class(fields["deviceClassName"])
        if device_class is None:
            raise UnusableClaimError(f'{label}: DeviceClass "{fields["deviceClassName"]}" does not exist')
        constraints = tuple(
            _constraint(claim, position, constraint)
            for position, constraint in enumerate(devices.get("constraints") or ())
            if applies_to(constraint, name)
        )
        yield Demand(
            claim=claim,
            name=name,
            label=label,
            class_name=fields["deviceClassName"],
            class_selectors=_expressions(device_class.get("spec") or {}),
            selectors=_expressions(fields),
            count_wanted=None if fields.get("allocationMode") == "All" else fields.get("count") or 1,
            is_admin=bool(fields.get("adminAccess")),
            constraints=constraints,
            tolerations=tolerations_of(fields),
            capacity=tuple(fields.get("capacity", {}).get("requests", {}).items()),
        )


def _constraint(claim: int, position: int, fields: ObjView) -> Constraint:
    field = "matchAttribute" if "matchAttribute" in fields else "distinctAttribute"
    return Constraint(claim, position, field, fields[field])


def applies_to(holder: ObjView, name: str) -> bool:
    """Return whether a constraint or a configuration applies to `request` or `request/subrequest`."""
    names = holder.get("requests")
    return not names or name in names or name.partition("/")[0] in names


def _expressions(holder: ObjView) -> tuple[str, ...]:
    return tuple(selector["cel"]["expression"] for selector in holder.get("selectors") or ())
