"""Checks for pods with a value that is now rejected, and whose successor does not inherit the right to keep it.

A built-in workload's pods may have the errors of its stored template. An operator's pods and static pods may not.
"""

from collections.abc import Iterator

from windlass.apimachinery.meta import get_controller_of
from windlass.apimachinery.types import Obj, ObjView
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, name_objects
from windlass_kinds.core.v1.pods.feature_gates import is_from_template
from windlass_kinds.core.v1.pods.newer_rules import validate_newer_rules

STATEFULSETS = "/apis/apps/v1/statefulsets"


def find(survey: Survey) -> Iterator[str]:
    """Yield one message for each controller, static pod or StatefulSet whose next pod would be rejected."""
    if survey.cluster.joined:
        return
    reported = set()
    for kind, obj, spec in _active(survey):
        errors = list(validate_newer_rules(spec, "spec"))
        owner = get_controller_of(obj)
        if not errors or not owner or (is_from_template(obj) and not _has_other_template(survey, obj, owner)):
            continue
        source = obj["metadata"]["uid"] if owner["kind"] == "Node" else owner["uid"]
        if source not in reported:
            reported.add(source)
            yield (
                f"{name_objects(kind, [obj])} could not be created again: {errors[0].field}: {errors[0].message}. "
                f"{_remedy(owner)}, or accept this with {how_to_accept(kind, obj)}"
            )


def _active(survey: Survey) -> Iterator[tuple[str, Obj, Obj]]:
    """Yield the kind, the object and the pod spec of each pod and Job that has not finished."""
    for pod in survey.objects("/api/v1/pods"):
        if (pod.get("status") or {}).get("phase") not in ("Succeeded", "Failed"):
            yield "pod", pod, pod["spec"]
    for job in survey.objects("/apis/batch/v1/jobs"):
        if (job.get("status") or {}).get("active"):
            yield "job", job, job["spec"]["template"]["spec"]


def _has_other_template(survey: Survey, pod: Obj, owner: ObjView) -> bool:
    """Return whether a StatefulSet's partition keeps a pod on a revision whose error the template no longer has."""
    if owner["kind"] != "StatefulSet":
        return False
    for stateful_set in survey.everything(STATEFULSETS):
        if stateful_set["metadata"]["uid"] == owner["uid"]:
            spec = stateful_set["spec"]
            partition = ((spec.get("updateStrategy") or {}).get("rollingUpdate") or {}).get("partition", 0)
            ordinal = pod["metadata"]["name"].rpartition("-")[2]
            is_kept = ordinal.isdecimal() and int(ordinal) < partition
            return is_kept and not any(validate_newer_rules(spec["template"]["spec"], "spec"))
    return False


def _remedy(owner: ObjView) -> str:
    if owner["kind"] == "Node":
        return f"Correct its file on node {owner['name']}"
    if owner["kind"] == "StatefulSet":
        return f"Finish the rollout of the StatefulSet {owner['name']}"
    return f"Correct the {owner['kind']} {owner['name']}"
