"""Delays the replacement of pods that keep ending by themselves soon after their creation.

A container's own `restartPolicy` can end a workload's pod, which bypasses the node's restart back-off. Pods that are
deleted or evicted are never delayed. The state is in memory, so a new leader begins without a delay.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from windlass import Obj
from windlass.clock import wall_age
from windlass.objects import is_being_deleted, is_condition_true
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_controllers.pods import is_active
from windlass_kinds.objects.pods import has_own_policies

DELAYS_SECONDS = (0, 0, 10, 20, 40, 60)
"""By round. `windlass why` reports the loop only while three pods end within five minutes."""
SHORT_LIFE_SECONDS = 60.0
RESET_SECONDS = 300.0


@dataclass(slots=True)
class _History:
    """Pods that existed together are one round, so an outage that ends all replicas counts once."""

    version: tuple[str, int] = ("", 0)
    rounds: int = 0
    round_began: float = 0.0
    round_pods: set[str] = field(default_factory=set)
    due: dict[str, float] = field(default_factory=dict)
    """When each ended pod may be replaced, by UID."""


class ReplacementBackoff:
    """The delays of one controller, by key."""

    def __init__(self, context: ControllerContext) -> None:
        self._clock = context.clock
        self._recorder = context.recorder
        self._histories: dict[str, _History] = {}

    def delays(self, key: str, workload: Obj, pods: Sequence[Obj]) -> dict[str, float]:
        """Return the remaining seconds of each pod that must not be replaced yet, by UID."""
        if not has_own_policies((workload["spec"].get("template") or {}).get("spec") or {}):
            return {}
        now = self._clock.monotonic()
        history = self._histories.get(key) or _History()
        version = (workload["metadata"]["uid"], workload["metadata"].get("generation", 0))
        if history.version != version:  # the change may be the fix
            history = _History(version, due=dict.fromkeys(history.due, now))
            self._histories[key] = history
        due = {}
        for pod in filter(_has_ended_by_itself, pods):
            uid = pod["metadata"]["uid"]
            due[uid] = history.due[uid] if uid in history.due else now + self._count(history, workload, pod, pods)
        history.due = due
        return {uid: time - now for uid, time in due.items() if time > now}

    def forget(self, key: str) -> None:
        """Drop the history of a deleted workload."""
        self._histories.pop(key, None)

    def _count(self, history: _History, workload: Obj, pod: Obj, pods: Sequence[Obj]) -> int:
        """Record that a pod has ended, and return its delay in seconds."""
        metadata = pod["metadata"]
        if wall_age(self._clock.now())(metadata["creationTimestamp"]) > SHORT_LIFE_SECONDS:
            return 0
        if metadata["uid"] not in history.round_pods:
            now = self._clock.monotonic()
            history.rounds = 1 if now - history.round_began > RESET_SECONDS else history.rounds + 1
            history.round_began = now
            history.round_pods = {other["metadata"]["uid"] for other in pods}
        delay = DELAYS_SECONDS[min(history.rounds, len(DELAYS_SECONDS)) - 1]
        if delay:
            message = f"Back-off {delay}s replacing pod {metadata['name']}: pods keep ending soon after their creation"
            self._recorder.event(workload, "Warning", "BackOff", message)
        return delay


def _has_ended_by_itself(pod: Obj) -> bool:
    """Return whether its containers have ended a pod, and not an eviction or a rejection."""
    if is_active(pod) or is_being_deleted(pod) or pod["status"].get("reason"):
        return False
    return not is_condition_true(pod["status"].get("conditions"), "DisruptionTarget")
