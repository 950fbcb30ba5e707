"""Matches the taints of devices with the tolerations of requests. Pure."""

import math
from collections.abc import Iterable
from typing import NamedTuple

from windlass import ObjView

NO_EXECUTE = "NoExecute"


class Toleration(NamedTuple):
    """A request's toleration. An empty key or effect matches any, and so does the value None."""

    key: str
    value: str | None
    effect: str
    seconds: float

    def matches(self, taint: ObjView) -> bool:
        """Return whether a taint is tolerated, at least for some time."""
        return (
            self.key in ("", taint["key"])
            and self.value in (None, taint.get("value", ""))
            and self.effect in ("", taint["effect"])
        )


def tolerations_of(request: ObjView) -> tuple[Toleration, ...]:
    """Read the tolerations of a request or of an allocated device."""
    return tuple(
        Toleration(
            key=item.get("key", ""),
            value=None if item.get("operator") == "Exists" else item.get("value", ""),
            effect=item.get("effect", ""),
            seconds=item.get("tolerationSeconds", math.inf),
        )
        for item in request.get("tolerations") or ()
    )


def blocking_taint(device: ObjView, tolerations: tuple[Toleration, ...]) -> str:
    """Return the key of a taint that prevents a device's allocation, or ''."""
    for taint in device.get("taints") or ():
        is_tolerated = any(toleration.matches(taint) for toleration in tolerations)
        if taint["effect"] in ("NoSchedule", NO_EXECUTE) and not is_tolerated:
            return str(taint["key"])
    return ""


def tolerated_seconds(taint: ObjView, tolerations: Iterable[Toleration]) -> float:
    """Return how long a pod may keep a tainted device: forever if a toleration allows it, else the shortest time."""
    durations = [toleration.seconds for toleration in tolerations if toleration.matches(taint)]
    return math.inf if math.inf in durations else min(durations, default=0)
