"""Identifies a Deployment's new and old ReplicaSets, and builds a new one. Pure."""

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import orjson

from windlass import Obj
from windlass.objects import SUFFIX_ALPHABET, labels_of, new_controller_ref
from windlass_controllers.deployment.annotations import REVISION, number
from windlass_controllers.pods import wanted_replicas
from windlass_kinds.objects.workloads import comparable_template

HASH_LABEL = "pod-template-hash"
_SIGNIFICANT_IF_EMPTY = frozenset({"emptyDir", "labelSelector", "namespaceSelector", "storageClassName"})


def available_of(replica_set: Mapping[str, Any]) -> int:
    """Return status.availableReplicas."""
    return int((replica_set.get("status") or {}).get("availableReplicas") or 0)


def total(replica_sets: Iterable[Mapping[str, Any]], field: str) -> int:
    """Return the sum of one status field."""
    return sum(int((rs.get("status") or {}).get(field) or 0) for rs in replica_sets)


def by_age(replica_sets: Iterable[Obj]) -> list[Obj]:
    """Sort by creation time, oldest first."""
    return sorted(replica_sets, key=lambda rs: (rs["metadata"].get("creationTimestamp") or "", rs["metadata"]["name"]))


def find_new(deployment: Mapping[str, Any], replica_sets: Iterable[Obj]) -> Obj | None:
    """Return the ReplicaSet with the Deployment's template, or None.

    Several stored ones can have equivalent templates. The most recently rolled out one wins.
    """
    wanted = deployment["spec"]["template"]
    templates = [(rs, rs["spec"].get("template") or {}) for rs in by_age(replica_sets)]
    # Most revisions differ in an image, which is much cheaper to compare than the normal form.
    templates = [(rs, template) for rs, template in templates if _images(template) == _images(wanted)]
    if len(templates) == 1 and _without_hash(templates[0][1]) == _without_hash(wanted):
        return templates[0][0]
    normal = _comparable(wanted) if templates else b""
    matching = [rs for rs, template in templates if _comparable(template) == normal]
    return max(matching, key=lambda rs: number(rs, REVISION), default=None)


def old_sets(replica_sets: Iterable[Obj], new: Mapping[str, Any] | None) -> list[Obj]:
    """Return all ReplicaSets but the new one, oldest first."""
    uid = new["metadata"]["uid"] if new is not None else None
    return [rs for rs in by_age(replica_sets) if rs["metadata"]["uid"] != uid]


def _images(template: Mapping[str, Any]) -> list[str]:
    return [container.get("image") or "" for container in (template.get("spec") or {}).get("containers") or ()]


def _comparable(template: Mapping[str, Any]) -> bytes:
    """Return a template without the hash label, and without empty values that do not affect its pods."""
    return orjson.dumps(_pruned(_without_hash(comparable_template(dict(template)))), option=orjson.OPT_SORT_KEYS)


def _without_hash(template: Mapping[str, Any]) -> Obj:
    metadata = dict(template.get("metadata") or {})
    metadata["labels"] = {k: v for k, v in (metadata.get("labels") or {}).items() if k != HASH_LABEL}
    metadata.pop("creationTimestamp", None)
    return {**template, "metadata": metadata}


def _pruned(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _pruned(item) for key, item in value.items() if not _is_empty_field(key, item)}
    if isinstance(value, list):
        return [_pruned(item) for item in value]
    return value


def _is_empty_field(key: str, value: Any) -> bool:
    """Return whether a field has the same effect as its absence."""
    if key == "readOnly":
        return not value
    if value in ("", [], {}):
        return key not in _SIGNIFICANT_IF_EMPTY
    return value is None


def template_hash(template: Mapping[str, Any], collision_count: int) -> str:
    """Return a ten-character hash of a template. `collision_count` changes it after a name collision."""
    digest = hashlib.sha256(_comparable(template) + str(collision_count or "").encode()).digest()
    return "".join(SUFFIX_ALPHABET[byte % len(SUFFIX_ALPHABET)] for byte in digest[:10])


def new_replica_set(deployment: Mapping[str, Any], replicas: int, annotations: Mapping[str, str]) -> Obj:
    """Return the ReplicaSet for the Deployment's template."""
    spec = deployment["spec"]
    metadata = deployment["metadata"]
    template = spec["template"]
    label = {HASH_LABEL: template_hash(template, int((deployment.get("status") or {}).get("collisionCount") or 0))}
    labels = {**labels_of(template), **label}
    selector = spec["selector"]
    set_spec: Obj = {
        "replicas": replicas,
        "selector": {**selector, "matchLabels": {**(selector.get("matchLabels") or {}), **label}},
        "template": {**template, "metadata": {**(template.get("metadata") or {}), "labels": labels}},
    }
    if spec.get("minReadySeconds"):
        set_spec["minReadySeconds"] = spec["minReadySeconds"]
    return {
        "apiVersion": "apps/v1",
        "kind": "ReplicaSet",
        "metadata": {
            "name": f"{metadata['name']}-{label[HASH_LABEL]}",
            "namespace": metadata["namespace"],
            "labels": labels,
            "annotations": dict(annotations),
            "ownerReferences": [new_controller_ref(deployment)],
        },
        "spec": set_spec,
    }


def plan_cleanup(deployment: Mapping[str, Any], old: Sequence[Obj], revision_of: Any) -> list[Obj]:
    """Return the old ReplicaSets beyond revisionHistoryLimit that have no pods and an up-to-date status."""
    limit = deployment["spec"].get("revisionHistoryLimit")
    if limit is None or limit >= 2**31 - 1:  # in Kubernetes, the largest int32 means no limit
        return []
    alive = sorted(
        (rs for rs in old if not rs["metadata"].get("deletionTimestamp")),
        key=lambda rs: (revision_of(rs), rs["metadata"].get("creationTimestamp") or ""),
    )
    return [rs for rs in alive[: max(0, len(alive) - limit)] if _is_empty(rs)]


def _is_empty(replica_set: Mapping[str, Any]) -> bool:
    status = replica_set.get("status") or {}
    metadata = replica_set["metadata"]
    settled = int(metadata.get("generation") or 0) <= int(status.get("observedGeneration") or 0)
    return not wanted_replicas(replica_set) and not status.get("replicas") and settled
