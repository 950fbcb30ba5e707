"""Pods that share a device.

The scheduler gives each a number, and pods with the same number get the same unit. Pure.
"""

from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from windlass import Obj
from windlass_kinds.core.v1.nodes.devices import device_number, device_share
from windlass_kinds.rules.pod_resources import pod_requests


class Share(NamedTuple):
    """A pod's part of a device, and the scheduler's number of that device."""

    number: int
    thousandths: int


def share_of(pod: Obj, resource: str) -> Share | None:
    """Return a pod's share of a resource, or None if it gets whole units."""
    share = device_share(pod)
    number = device_number(pod)
    if share is None or number is None or share.resource != resource:
        return None
    return Share(number, share.thousandths) if pod_requests(pod["spec"]).get(resource) == 1 else None


def saved_by_sharing(pods: Iterable[Obj], resource: str) -> int:
    """Return how many fewer units of a resource the pods need than they request."""
    shares = (share_of(pod, resource) for pod in pods)
    sharers = Counter(share.number for share in shares if share)
    return sharers.total() - len(sharers)
