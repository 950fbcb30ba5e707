"""Keeps the replacement of an evicted pod from filling the disk again.

The node's taint is not enough: it comes seconds after the eviction, DaemonSets tolerate it, and it ends when the
eviction has freed the space. A replacement is not rejected, because its controller would create one after another.
"""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from windlass import Clock, Obj
from windlass.apimachinery.meta import key_of, labels_of
from windlass.backoff import doubled
from windlass.objects import get_controller_of
from windlass_hostagent.eviction.disk.holdings import Holding, Kind

FIRST_SECONDS = 300.0
MAX_SECONDS = 3600.0
FORGET_SECONDS = 24 * 3600.0


@dataclass(slots=True)
class _Hold:
    """`siblings` are the uids of the pods that were on the node already."""

    holding: Holding
    message: str
    siblings: Collection[str]
    since: float
    seconds: float
    is_lifted: bool = False
    has_had_space: bool = False


def _template_of(pod: Obj) -> tuple[str, str] | None:
    """Return what a pod has in common with its replacement, until its workload is changed."""
    controller = get_controller_of(pod)
    return (controller["uid"], labels_of(pod).get("controller-revision-hash", "")) if controller else None


class Holds:
    """A pod that filled a volume is followed when the shortage ends, and any other after a time that doubles."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._holds: dict[tuple[str, str], _Hold] = {}

    def add(self, pod: Obj, holding: Holding, explanation: str, siblings: Collection[str]) -> None:
        """Hold the replacements of a pod that is being evicted."""
        now = self._clock.monotonic()
        self._holds = {key: hold for key, hold in self._holds.items() if now - hold.since < FORGET_SECONDS}
        template = _template_of(pod)
        if template is None:
            return
        earlier = self._holds.get(template)
        seconds = doubled(earlier.seconds, max_seconds=MAX_SECONDS) if earlier else FIRST_SECONDS
        wait = "the shortage has ended" if holding.kind is not Kind.POD else f"{seconds / 60:g} minutes have passed"
        if holding.kept_layers:
            wait += " and the shortage has ended"
        message = f"pod {key_of(pod)} has filled the node's disk, and is not replaced until {wait}. {explanation}"
        self._holds[template] = _Hold(holding, message.removesuffix("."), siblings, now, seconds)

    def note_enough_space(self) -> None:
        """Lift the holds that wait for the end of a shortage."""
        for hold in self._holds.values():
            hold.has_had_space = True
            hold.is_lifted = hold.holding.kind is not Kind.POD

    def note_sizes(self, holdings: Sequence[Holding]) -> None:
        """Lift the holds whose claims were enlarged to what they have."""
        current = {holding.key: holding for holding in holdings}
        for hold in self._holds.values():
            now = current.get(hold.holding.key, hold.holding)
            if now.declared_bytes > hold.holding.declared_bytes and now.declared_bytes >= max(
                now.amounts.values(), default=0
            ):
                hold.is_lifted = True

    async def check_start(self, pod: Obj, _container: Obj) -> str:
        """Return why a pod must not start yet, or ''."""
        template = _template_of(pod) if self._holds else None
        hold = self._holds.get(template) if template else None
        if hold is None or hold.is_lifted or pod["metadata"]["uid"] in hold.siblings:
            return ""
        if hold.holding.kept_layers and not hold.has_had_space:  # the replacement would get them, and go on
            return hold.message
        is_over = hold.holding.kind is Kind.POD and self._clock.monotonic() - hold.since >= hold.seconds
        return "" if is_over else hold.message
