"""Recognize the pods that the test kit's option `complete_jobs` applies to. Pure."""

from collections.abc import Mapping
from typing import Any

from windlass.apimachinery.meta import annotations_of, get_controller_of

HELM_HOOK = "helm.sh/hook"


def is_job_pod(pod: Mapping[str, Any]) -> bool:
    """Return whether a pod belongs to a Job, or is a Helm hook or test that is meant to exit."""
    owner = get_controller_of(pod)
    if owner is not None:
        return (owner["apiVersion"], owner["kind"]) == ("batch/v1", "Job")
    return HELM_HOOK in annotations_of(pod) and pod["spec"].get("restartPolicy") in ("Never", "OnFailure")
