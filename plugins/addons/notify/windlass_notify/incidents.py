"""Groups the problems of a diagnosis into incidents, and decides what a target is told about them. Pure.

An incident is an object and a topic. Neither the reason nor the wording identifies it, because both change while one
fault lasts: a missing image becomes a crash loop, and then a rollout past its deadline.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from windlass import Obj, ObjView
from windlass_notify.messages import enqueue, explanation, label, message

TOPICS = {
    "BackupFailed": "backup",
    "BackupOverdue": "backup",
    "BackupCheckOverdue": "backup",
    "BackupRepositoryFailed": "backup",
    "ClusterBackupFailed": "backup",
    "CertificateExpiring": "certificate",
    "DiskFilling": "disk",
    "DiskPressure": "disk",
}
WARNINGS = {*TOPICS, "RolloutStuck", "NotReady"}
"""The warnings that open an incident, as every error does."""
SYMPTOMS = {"NodeNotReady", "OutOfMemory", "ReadinessProbeFailed", "LivenessProbeFailed", "StartupProbeFailed"}
"""The warnings that only keep one open."""
MAX_PER_NAMESPACE = 100


class Key(NamedTuple):
    """Identifies an incident. `kind` is `Kind.group`, as the diagnosis takes it."""

    kind: str
    namespace: str
    name: str
    topic: str = ""

    def __str__(self) -> str:
        return "/".join(self)

    @property
    def label(self) -> str:
        """The object's name in a title."""
        return label(self.kind, self.namespace, self.name)


def key_of(entry: ObjView) -> Key:
    """Return the incident of a problem, or of an object that is pending."""
    about = entry["object"]
    reason = entry.get("reason", "")
    kind = f"{about['kind']}.{about['apiVersion'].rpartition('/')[0]}".removesuffix(".")
    # A node's conditions are independent. Its loss must not pass as a part of its memory pressure.
    return Key(kind, about["namespace"], about["name"], TOPICS.get(reason, reason if kind == "Node" else ""))


def open_keys(status: ObjView) -> set[Key]:
    """Return the incidents that a target has been notified of."""
    return {Key(*text.split("/", 3)) for text in status.get("incidents", ())}


def is_alarming(problem: ObjView) -> bool:
    """Return whether a problem opens an incident. A Job gets a message only if it asks for one."""
    is_job = problem["object"]["kind"] in ("Job", "CronJob")
    return not is_job and (problem["severity"] == "error" or problem["reason"] in WARNINGS)


def problems_by_key(diagnosis: ObjView) -> dict[Key, list[Obj]]:
    """Return the problems that open an incident or keep it open, errors first."""
    found = defaultdict(list)
    for problem in diagnosis["problems"]:
        if is_alarming(problem) or problem["reason"] in SYMPTOMS:
            found[key_of(problem)].append(problem)
    return dict(found)


def lost_nodes(diagnosis: ObjView) -> set[str]:
    """Return the names of the nodes that are not ready."""
    return {key.name for key in map(key_of, diagnosis["problems"]) if key.topic == "NodeNotReady"}


def ongoing(diagnosis: ObjView) -> set[Key]:
    """Return the incidents that are not over. A lost node's other conditions are unknown."""
    topics = {*TOPICS.values(), "MemoryPressure", "PIDPressure", "NetworkUnavailable"}
    unknown = {Key("Node", "", name, topic) for name in lost_nodes(diagnosis) for topic in topics}
    return {*problems_by_key(diagnosis), *map(key_of, diagnosis["pending"]), *unknown}


def announce(status: ObjView, confirmed: Mapping[Key, Sequence[Obj]], over: Mapping[Key, str], now: str) -> Obj:
    """Return a target's status with the incidents that are new to it, and without those that are `over`."""
    incidents = dict(status.get("incidents", {}))
    messages = []
    for key, outcome in over.items():
        reason = incidents.pop(str(key), "")
        if reason:
            messages.append(message("success", f"Resolved: {key.label}: {reason}", [outcome, f"Time: {now}"]))
    counts = Counter(key.namespace for key in open_keys({"incidents": incidents}))
    for key, problems in confirmed.items():
        # The limit keeps one tenant from filling the object.
        if str(key) not in incidents and (not key.namespace or counts[key.namespace] < MAX_PER_NAMESPACE):
            counts[key.namespace] += 1
            reason = next(filter(is_alarming, problems))["reason"] or "Problem"
            incidents[str(key)] = reason
            messages.append(message("failure", f"{key.label}: {reason}", [*explanation(problems), f"Time: {now}"]))
    return enqueue(status, messages) | {"incidents": incidents} if messages else dict(status)
