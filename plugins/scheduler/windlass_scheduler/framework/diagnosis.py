"""The reasons why a pod is unschedulable, worded as in kube-scheduler."""

from collections import Counter
from dataclasses import dataclass, field

NO_NODES = "no nodes available to schedule pods"


@dataclass(slots=True)
class Diagnosis:
    """The filters' results. A node counts for the first filter that rejects it, once for each of its reasons.

    `candidates` are the nodes whose rejection could be resolved by removing pods. `rejecters` are the plugins that
    rejected a node. `no_victims_priority` is the highest priority for which `post_filter` is known not to help.
    """

    total: int
    reasons: Counter[str] = field(default_factory=Counter)
    pre_filter_message: str = ""
    post_filter_message: str = ""
    rejecters: list[str] = field(default_factory=list)
    candidates: list[str] = field(default_factory=list)
    no_victims_priority: int | None = None

    @property
    def message(self) -> str:
        """The message for the pod's condition and event."""
        if not self.total:
            return NO_NODES
        text = f"0/{self.total} nodes are available"
        if self.pre_filter_message:
            text += f": {self.pre_filter_message}."
        elif self.reasons:
            text += ": " + ", ".join(sorted(f"{count} {reason}" for reason, count in self.reasons.items())) + "."
        return f"{text} {self.post_filter_message}" if self.post_filter_message else text
