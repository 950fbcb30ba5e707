"""Evaluates a Job's podFailurePolicy for a failed pod. The first matching rule applies. Pure."""

from dataclasses import dataclass

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of, key_of
from windlass_controllers.pods import may_have_run
from windlass_kinds.objects.pods import RUNS_ONCE

COUNT = "Count"
IGNORE = "Ignore"
FAIL_INDEX = "FailIndex"
FAIL_JOB = "FailJob"


@dataclass(frozen=True, slots=True)
class FailureAction:
    """The action (Count, Ignore, FailIndex or FailJob) and a message that names the rule."""

    action: str
    message: str = ""


def _exit_codes(pod: ObjView) -> list[tuple[str, int]]:
    status = pod.get("status") or {}
    entries = [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]
    return [
        (entry["name"], int(entry["state"]["terminated"].get("exitCode") or 0))
        for entry in entries
        if (entry.get("state") or {}).get("terminated")
    ]


def match_failure_policy(job: ObjView, pod: ObjView) -> FailureAction:
    """Return the action for a failed pod."""
    if RUNS_ONCE in annotations_of(job) and may_have_run(pod):
        return FailureAction(COUNT)
    rules = (job["spec"].get("podFailurePolicy") or {}).get("rules") or ()
    where = key_of(pod)
    for index, rule in enumerate(rules):
        if rule.get("onExitCodes"):
            matched = _matches_code(rule["onExitCodes"], pod)
            if matched:
                name, code = matched
                text = (
                    f"Container {name} for pod {where} failed with exit code {code} matching {rule['action']} rule at "
                    f"index {index}"
                )
                return FailureAction(rule["action"], text)
        elif any(_has_condition(pattern, pod) for pattern in rule.get("onPodConditions") or ()):
            kind = next(p["type"] for p in rule["onPodConditions"] if _has_condition(p, pod))
            text = f"Pod {where} has condition {kind} matching {rule['action']} rule at index {index}"
            return FailureAction(rule["action"], text)
    return FailureAction(COUNT)


def _matches_code(requirement: ObjView, pod: ObjView) -> tuple[str, int] | None:
    wanted = requirement.get("containerName")
    values = requirement.get("values") or ()
    for name, code in _exit_codes(pod):
        if code == 0 or (wanted and name != wanted):
            continue
        if (code in values) == (requirement["operator"] == "In"):
            return name, code
    return None


def _has_condition(pattern: ObjView, pod: ObjView) -> bool:
    conditions = (pod.get("status") or {}).get("conditions") or ()
    return any(c["type"] == pattern["type"] and c.get("status") == pattern["status"] for c in conditions)
