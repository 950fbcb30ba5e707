"""Builds a pod from a Job's template. Pure."""

from windlass import Obj, ObjView
from windlass.objects import annotations_of
from windlass_controllers.job.indexes import ANNOTATION, FAILURES, IGNORED
from windlass_controllers.job.plan import PodWanted
from windlass_controllers.job.tally import FINALIZER
from windlass_controllers.pods import pod_from_template

INDEX_ENV = "JOB_COMPLETION_INDEX"
MAX_BASE = 57  # with a dash and the five-character suffix, a name fits in a 63-character DNS label


def new_pod(job: ObjView, wanted: PodWanted, suffix: str) -> Obj:
    """Build a pod. One with an index has it in its name, host name, label, annotation and environment."""
    name = job["metadata"]["name"]
    tail = "" if wanted.index is None else f"-{wanted.index}"
    prefix = f"{name[: MAX_BASE - len(tail)]}{tail}-"
    pod = pod_from_template(job, job["spec"]["template"], prefix + suffix, prefix, {})
    metadata = pod["metadata"]
    spec = pod["spec"]
    metadata["finalizers"] = [*metadata.get("finalizers", ()), FINALIZER]
    if wanted.index is not None:
        metadata["labels"][ANNOTATION] = str(wanted.index)
        metadata["annotations"] = {**annotations_of(pod), ANNOTATION: str(wanted.index)}
        if job["spec"].get("backoffLimitPerIndex") is not None:
            metadata["annotations"][FAILURES] = str(wanted.failures)
        if wanted.ignored_failures:
            metadata["annotations"][IGNORED] = str(wanted.ignored_failures)
        spec.setdefault("hostname", f"{name[: 63 - len(tail)]}{tail}")
        for group in ("initContainers", "containers"):
            if spec.get(group):
                spec[group] = [_with_index(container) for container in spec[group]]
    return pod


def _with_index(container: Obj) -> Obj:
    """Add JOB_COMPLETION_INDEX, unless the container already defines it."""
    env = container.get("env") or []
    if any(entry["name"] == INDEX_ENV for entry in env):
        return container
    path = f"metadata.labels['{ANNOTATION}']"
    return {**container, "env": [*env, {"name": INDEX_ENV, "valueFrom": {"fieldRef": {"fieldPath": path}}}]}
