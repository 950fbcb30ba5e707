"""coordination.k8s.io/v1: Leases."""

from windlass.apimachinery.field_errors import invalid
from windlass.apimachinery.schema import Int, MicroTime, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject
from windlass.apis.resources import LEASES
from windlass.errors import FieldError

OPENAPI_PREFIX = "io.k8s.api.coordination.v1"


class LeaseSpec(ObjectSchema):
    """The holder and timing of a Lease."""

    acquire_time = MicroTime("Time when the current holder acquired the lease.")
    holder_identity = Str("Identity of the current holder.")
    lease_duration_seconds = Int(
        "Seconds after the last renewal at which the lease expires and another candidate can acquire it."
    )
    lease_transitions = Int("Number of times that the holder has changed.")
    preferred_holder = Str("Candidate that should acquire the lease next. Ignored.")
    renew_time = MicroTime("Time of the last renewal.")
    strategy = Str("Strategy for choosing the holder in coordinated leader election. Ignored.")


class Lease(ApiObject):
    """A lock that expires unless it is renewed. Used for leader election and node heartbeats."""

    spec = Nested("Holder and timing of the lease.", LeaseSpec)


class LeaseStrategy(Strategy):
    """Behaviour of leases."""

    allow_unconditional_update = False
    allow_create_on_update = True
    columns = (
        Column(
            "Holder",
            lambda obj, _now: (obj.get("spec") or {}).get("holderIdentity") or "",
            description="Identity of the holder.",
        ),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Drop the fields of coordinated leader election, as Kubernetes does while that feature is disabled."""
        for name in ("preferredHolder", "strategy"):
            (obj.get("spec") or {}).pop(name, None)

    def validate(self, obj: Obj) -> list[FieldError]:
        """Require a positive duration and a non-negative count of transitions."""
        spec = obj.get("spec") or {}
        duration = spec.get("leaseDurationSeconds")
        transitions = spec.get("leaseTransitions")
        found = []
        if duration is not None and duration <= 0:
            found.append(invalid("spec.leaseDurationSeconds", duration, "must be greater than 0"))
        if transitions is not None and transitions < 0:
            found.append(invalid("spec.leaseTransitions", transitions, "must be greater than or equal to 0"))
        return found


KINDS = (builtin_kind(LEASES, Lease, LeaseStrategy()),)
