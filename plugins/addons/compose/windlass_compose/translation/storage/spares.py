"""Spare copies of real paths, which the node mounts while a path is missing, as after CI has removed its checkout.

A spare's Secret is named after the path, so an edit of the files replaces no container. A path that cannot get a
spare without changing its pods gets only the Secret, so that a backup of the cluster has its files.
"""

import json
from collections.abc import Mapping
from pathlib import PurePosixPath

from windlass import Obj
from windlass_compose.markers import SAVED_PATHS, SPARE_VOLUMES
from windlass_compose.names import digest_of
from windlass_compose.translation.drafts import Draft, Project


def add_spares(draft: Draft) -> None:
    """Give a service the spare copies that the record has for its mounts. Their Secrets are filled later."""
    project = draft.project
    spared = {storage.path: storage for storage in project.storage.values() if storage.has_spare or storage.is_saved}
    pairs = []
    for volume in list(draft.pod.get("volumes", ())):
        storage = spared.get(volume.get("hostPath", {}).get("path"))
        if storage is None or not _is_replaceable(draft, volume["name"]):
            continue
        name = f"spare--{digest_of([project.labels, storage.path])}"
        project.archives[name] = project.manifest("v1", "Secret", name)
        project.spares[name] = storage
        if not storage.has_spare:
            draft.saved_paths[storage.path] = name
            continue
        archive = draft.add_volume({"secret": {"secretName": name, "optional": True}})
        pairs.append(f"{archive}={volume['name']}")
    if pairs:
        draft.annotations[SPARE_VOLUMES] = " ".join(pairs)


def record_saved_paths(project: Project, workloads: Mapping[str, Obj]) -> None:
    """Name the copies outside of the templates. `workloads` are by service."""
    for name, draft in project.drafts.items():
        saved = {path: copy for member in (draft, *draft.guests) for path, copy in member.saved_paths.items()}
        if saved and not draft.host:
            workloads[name]["metadata"]["annotations"][SAVED_PATHS] = json.dumps(saved, sort_keys=True)


def _is_replaceable(draft: Draft, volume: str) -> bool:
    """Return whether a volume's mounts are read-only, and contain no others, which would be lost with them."""
    mounts = draft.container["volumeMounts"]
    parents = {parent for mount in mounts for parent in PurePosixPath(mount["mountPath"]).parents}
    own = [mount for mount in mounts if mount["name"] == volume]
    return all(mount.get("readOnly") and PurePosixPath(mount["mountPath"]) not in parents for mount in own)
