"""Spare copies of real paths, which the node mounts while a path is missing, as after CI has removed its checkout.

A spare's Secret is named after the path, so an edit of the files replaces no container.
"""

from pathlib import PurePosixPath

from windlass_compose.markers import SPARE_VOLUMES
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.names import digest_of


def add_spares(draft: Draft) -> None:
    """Give a service the spare copies that the record has for its mounts. Their Secrets are filled later."""
    project = draft.project
    spared = {storage.path: storage for storage in project.storage.values() if storage.has_spare}
    pairs = []
    for volume in list(draft.pod.get("volumes", ())):
        storage = spared.get(volume.get("hostPath", {}).get("path"))
        if storage is None or not _is_replaceable(draft, volume["name"]):
            continue
        name = f"spare--{digest_of([project.labels, storage.path])}"
        project.archives[name] = project.manifest("v1", "Secret", name)
        project.spares[name] = storage
        archive = draft.add_volume({"secret": {"secretName": name, "optional": True}})
        pairs.append(f"{archive}={volume['name']}")
    if pairs:
        draft.annotations[SPARE_VOLUMES] = " ".join(pairs)


def _is_replaceable(draft: Draft, volume: str) -> bool:
    """Return whether a volume's mounts are read-only, and contain no others, which would be lost with them."""
    mounts = draft.container["volumeMounts"]
    parents = {parent for mount in mounts for parent in PurePosixPath(mount["mountPath"]).parents}
    own = [mount for mount in mounts if mount["name"] == volume]
    return all(mount.get("readOnly") and PurePosixPath(mount["mountPath"]) not in parents for mount in own)
