"""Check that the nodes' clocks agree with this machine's."""

from collections.abc import Collection, Iterable
from datetime import datetime

from windlass.apimachinery.types import Obj
from windlass.clock import parse_rfc3339
from windlass.plugin.interfaces.prerequisites import Finding, Level

LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
TOLERANCE_SECONDS = 60
"""The clock skew that tokens allow."""


def check_clocks(leases: Iterable[Obj], ready: Collection[str], now: datetime) -> Finding:
    """Compare the Leases of the Ready nodes with `now`. A node dates its Lease with its own clock."""
    found = []
    for lease in leases:
        name = lease["metadata"]["name"]
        spec = lease["spec"]
        if name in ready and spec.get("renewTime"):
            ahead = (parse_rfc3339(spec["renewTime"]) - now).total_seconds()
            # Even with a correct clock, a Ready node's Lease can be as old as its duration.
            max_behind = TOLERANCE_SECONDS + spec.get("leaseDurationSeconds", 0)
            if not -max_behind < ahead < TOLERANCE_SECONDS:
                direction = "ahead of" if ahead > 0 else "behind"
                found.append(f"{name} is {abs(ahead) / 60:.0f} min {direction} this machine")
    if found:
        return Finding(Level.WARNING, "clocks", "; ".join(found), "run `timedatectl set-ntp true` on every machine")
    return Finding(Level.OK, "clocks", "the Ready nodes agree with this machine")
