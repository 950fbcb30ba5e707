"""Revert the change that a release has made to an object.

The patch is the reverse of the dry run's result. So it needs no earlier release, and it leaves alone what others have
changed meanwhile, such as an autoscaler's replicas. A second patch gives the fields back to their earlier owners.
"""

from collections.abc import Sequence
from contextlib import suppress

import orjson

from windlass.apimachinery.selectors import format_label_selector
from windlass.apimachinery.types import Obj
from windlass.apis.resources import PODS
from windlass.apis.rollout_gates import GATE, OPENED
from windlass.client.client import MERGE_PATCH
from windlass.client.messages import HttpRequest, path_of
from windlass.client.rollout.progress import is_observed
from windlass.clock import Clock
from windlass.errors import ApiError
from windlass.objects import annotations_of, has_condition, is_condition_true, labels_of
from windlass_api.manifests.applyset import RECORD_MANAGER
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests

OBSERVE_SECONDS = 10.0
POLL_SECONDS = 0.2
_GENERATED = ("generation", "managedFields", "resourceVersion")


def is_finished_task(stored: Obj | None) -> bool:
    """Return whether an object is a Deployment whose pods have run to completion. Restoring it would run them again."""
    return stored is not None and stored.get("kind") == "Deployment" and has_condition(stored, "Completed")


async def revert(subrequests: Subrequests, path: str, before: Obj, after: Obj | None) -> None:
    """Turn `after` back into `before`. If it is None, the stored object takes its place. Raises ApiError."""
    patch = merge_patch(_declared(after or await subrequests.get(path)), _declared(before))
    identity = {"uid": before["metadata"]["uid"]}
    patch["metadata"] = patch.get("metadata", {}) | identity
    annotations = patch["metadata"].get("annotations") or {}
    if GATE in annotations:
        # Its controller may have opened the new gate since. The old one would wait for a Job that was replaced.
        annotations[OPENED] = annotations_of(before).get(OPENED)
    owners = before["metadata"].get("managedFields") or [{}]  # an empty list would be ignored
    for body in (patch, {"metadata": identity | {"managedFields": owners}}):
        headers = {"Content-Type": MERGE_PATCH}
        await subrequests.send(
            HttpRequest("PATCH", path, [("fieldManager", RECORD_MANAGER)], headers, orjson.dumps(body))
        )


def merge_patch(old: Obj, new: Obj) -> Obj:
    """Return the JSON merge patch that turns one object into another."""
    patch: Obj = dict.fromkeys(old.keys() - new.keys())
    for key, value in new.items():
        if value == old.get(key):
            continue
        is_nested = isinstance(value, dict) and isinstance(old.get(key), dict)
        patch[key] = merge_patch(old[key], value) if is_nested else value
    return patch


def _declared(obj: Obj) -> Obj:
    """Return an object without what the server sets. Its empty maps keep a patch from deleting others' entries."""
    metadata = {key: value for key, value in obj["metadata"].items() if key not in _GENERATED}
    return obj | {"status": None, "metadata": {"labels": {}, "annotations": {}} | metadata}


async def replace_stuck_pods(subrequests: Subrequests, results: Sequence[Result], clock: Clock) -> None:
    """Delete the pods of a failed revision of restored StatefulSets, whose controller waits for them to be ready."""
    for result in results:
        if result.identity.group_kind == "StatefulSet.apps" and result.resource is not None:
            with suppress(ApiError):  # the objects are restored, and `why` names a pod that stays
                path = path_of(result.resource, result.namespace, result.manifest.name)
                await _replace_stuck_pods_of(subrequests, path, clock)


async def _replace_stuck_pods_of(subrequests: Subrequests, path: str, clock: Clock) -> None:
    deadline = clock.monotonic() + OBSERVE_SECONDS
    while not is_observed(owner := await subrequests.get(path)):
        if clock.monotonic() >= deadline:
            return
        await clock.sleep(POLL_SECONDS)
    if owner["spec"]["updateStrategy"]["type"] == "OnDelete":
        return
    namespace = owner["metadata"]["namespace"]
    selector = format_label_selector(owner["spec"]["selector"])
    for pod in (await subrequests.get(path_of(PODS, namespace), [("labelSelector", selector)]))["items"]:
        metadata = pod["metadata"]
        is_owned = any(
            reference["uid"] == owner["metadata"]["uid"] for reference in metadata.get("ownerReferences", ())
        )
        revision = labels_of(pod).get("controller-revision-hash")
        is_of_failed_revision = revision not in (owner["status"].get(f"{age}Revision") for age in ("current", "update"))
        if is_owned and is_of_failed_revision and not is_condition_true(pod["status"].get("conditions"), "Ready"):
            await subrequests.delete(path_of(PODS, namespace, metadata["name"]), metadata["uid"])
