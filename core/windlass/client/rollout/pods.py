"""Finds the pods of a workload, and separates those of its current template from those being replaced."""

from typing import NamedTuple

from windlass.apimachinery.decoding.normal import normalized
from windlass.apimachinery.meta import is_controlled_by
from windlass.apimachinery.scheme import Resource
from windlass.apimachinery.selectors import from_label_selector, from_labels
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CONTROLLERREVISIONS, EVENTS, PODS, REPLICASETS
from windlass.client.client import Client
from windlass.client.rollout.progress import is_observed
from windlass.errors import ApiError, ForbiddenError

TEMPLATE_HASH = "pod-template-hash"
REVISION_HASH = "controller-revision-hash"


class Pods(NamedTuple):
    """The pods of a workload. Only `current` ones can fail a rollout: the others may be what it is fixing."""

    current: list[Obj]
    owned: list[Obj]


async def pods_of(client: Client, obj: Obj) -> Pods:
    """Return a workload's pods, or none if the user may not list them. Raises other ApiErrors."""
    if obj["kind"] == "Pod":
        return Pods([obj], [obj])
    if "selector" not in obj["spec"] or not is_observed(obj):
        return Pods([], [])
    try:
        return await _find(client, obj)
    except ForbiddenError:
        return Pods([], [])


async def latest_warning(client: Client, obj: Obj) -> str:
    """Return the newest Warning event of an object, or '' if there is none or events cannot be read."""
    metadata = obj["metadata"]
    selector = f"involvedObject.uid={metadata['uid']},type=Warning"
    try:
        events = (await client.list(EVENTS, metadata.get("namespace", ""), field_selector=selector))["items"]
    except ApiError:
        return ""
    if not events:
        return ""
    event = max(events, key=lambda event: event.get("lastTimestamp") or event["metadata"]["creationTimestamp"])
    return f"{event.get('reason', '')}: {event.get('message', '')}"


async def _find(client: Client, obj: Obj) -> Pods:
    selected = await _selected(client, PODS, obj)
    if obj["kind"] == "Deployment":
        replica_sets = _controlled(await _selected(client, REPLICASETS, obj), [obj])
        template = _without_hash(obj["spec"]["template"])
        newest = [one for one in replica_sets if _without_hash(one["spec"]["template"]) == template]
        return Pods(_controlled(selected, newest), _controlled(selected, replica_sets))
    owned = _controlled(selected, [obj])
    if obj["kind"] not in ("StatefulSet", "DaemonSet"):
        return Pods(owned, owned)
    history = _controlled(await _selected(client, CONTROLLERREVISIONS, obj), [obj])
    revision = max(history, key=lambda one: one["revision"])["metadata"] if history else {}
    # A StatefulSet's pods are labelled with the revision's name, and a DaemonSet's with its hash.
    labels = (
        revision.get("name"),
        revision.get("labels", {}).get(REVISION_HASH),
    )
    return Pods([pod for pod in owned if pod["metadata"]["labels"].get(REVISION_HASH) in labels], owned)


async def _selected(client: Client, resource: Resource, owner: Obj) -> list[Obj]:
    parse = from_labels if owner["kind"] == "ReplicationController" else from_label_selector
    selector = str(parse(owner["spec"]["selector"]))
    return list((await client.list(resource, owner["metadata"]["namespace"], label_selector=selector))["items"])


def _controlled(objects: list[Obj], owners: list[Obj]) -> list[Obj]:
    return [obj for obj in objects if any(is_controlled_by(obj, owner["metadata"]["uid"]) for owner in owners)]


def _without_hash(template: Obj) -> Obj:
    labels = {key: value for key, value in template["metadata"]["labels"].items() if key != TEMPLATE_HASH}
    return dict(
        normalized("core.v1.PodTemplateSpec", {**template, "metadata": {**template["metadata"], "labels": labels}})
    )
