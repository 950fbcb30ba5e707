"""Bind mounts, secrets and configs, each with the storage that the project's record has for it."""

import posixpath

from windlass import Obj
from windlass_compose.host_paths import is_system_path
from windlass_compose.markers import FILES
from windlass_compose.translation.drafts import Draft
from windlass_compose.translation.inputs import Contents, Kind, Storage
from windlass_compose.translation.selinux import request_label
from windlass_compose.translation.storage.copies import fill_claim, mount_copy
from windlass_compose.translation.storage.files import NEEDS_CLI, mode_of, mount_value
from windlass_compose.translation.storage.sources import (
    DEFAULT_DIRECTORIES,
    PROJECT_CLAIM,
    Source,
    source_of,
)
from windlass_compose.translation.storage.volumes import claim, reject_windows_path

PROPAGATIONS = {
    "slave": "HostToContainer",
    "rslave": "HostToContainer",
    "shared": "Bidirectional",
    "rshared": "Bidirectional",
}
WRITABLE_COPY = "set `x-windlass: {storage: writable-copy}` on the mount"


def _reject_unresolved(draft: Draft, path: str) -> None:
    if not reject_windows_path(draft, path, has_options=True):  # `d:/data:ro` is read as a source and a target
        draft.reject("volumes", f"{path}: {NEEDS_CLI}")


def mount_bind(draft: Draft, use: Obj) -> None:
    """Mount a path of the project or of the node."""
    source = source_of(draft, "volumes", use)
    if not use["source"].startswith("/"):
        _reject_unresolved(draft, use["source"])
        return
    storage = draft.project.storage.get(source.key) if source else None
    if (use.get("bind") or {}).get("create_host_path") is False:
        if source is None or (storage and storage.kind is Kind.NODE and not source.is_at(storage)):
            draft.warn("volumes", f"if {use['source']} is missing on the node, it is created")
        elif source.contents is Contents.MISSING:
            source.reject("does not exist; create it")
    if source is None:
        _mount_host_path(draft, use, posixpath.normpath(use["source"]))
    elif storage is None:
        draft.mount({"emptyDir": {}}, source.target, read_only=True)
        source.warn("does not exist, so it is an empty directory")
    elif storage.kind is Kind.NODE:
        _stay_with(source, storage)
        _mount_host_path(draft, use, storage.path)
    elif storage.kind is Kind.COPY:
        if source.is_writable:
            report = source.warn if storage.is_legacy else source.reject
            report(f"is a read-only copy; add `:ro`, or {WRITABLE_COPY}")
        mount_copy(source, storage)
    else:
        _mount_claim(source, storage)


def add_secrets_and_configs(draft: Draft) -> None:
    """Mount the service's secrets and configs. One with a `file` is a read-only bind mount, as in Compose."""
    for section in DEFAULT_DIRECTORIES:
        for use in draft.source.get(section) or ():
            source = source_of(draft, section, use)
            if source is None:
                mount_value(draft, section, use)
                continue
            storage = draft.project.storage.get(source.key, Storage(Kind.COPY))
            if storage.kind is not Kind.NODE:
                mount_copy(source, storage, mode_of(use))
                continue
            if source.is_at(storage) and source.contents is Contents.MISSING:
                source.reject("does not exist; create it")
            if use.keys() & {"mode", "uid", "gid"}:
                source.warn("keeps its own mode and owner, as in Compose; change them on the file")
            _stay_with(source, storage)
            draft.mount({"hostPath": {"path": storage.path}}, source.target, read_only=True)


def _stay_with(source: Source, storage: Storage) -> None:
    """Tie a service to a real path. One whose `deploy` selects other nodes means their own host paths."""
    draft = source.draft
    if storage.node and (draft.can_stay_on(storage.node) or not source.is_host_path):
        draft.pin(storage.node, source.section)
    for digest in filter(None, (storage.digest, storage.release)):
        draft.annotations[FILES] = " ".join(sorted({*draft.annotations.get(FILES, "").split(), digest}))


def _mount_claim(source: Source, storage: Storage) -> None:
    draft = source.draft
    volume = claim(source.draft.project, PROJECT_CLAIM)
    mount = draft.mount(volume, source.target, read_only=not source.is_writable, sub_path=source.key[2:])
    if source.is_writable:
        draft.writes = True
    if storage.kind is Kind.WRITABLE_COPY:
        fill_claim(source, mount["name"])
        source.warn(
            f"is a writable copy in the claim {PROJECT_CLAIM}: your later edits arrive unless the service has changed "
            "the same files, and nothing is deleted or copied back"
        )
    elif source.contents in (Contents.MISSING, Contents.EMPTY):
        source.warn(f"is a directory in the claim {PROJECT_CLAIM}")
    else:
        source.warn(
            f"is a directory in the claim {PROJECT_CLAIM}, without the files here; to add them, {WRITABLE_COPY}"
        )


def _mount_host_path(draft: Draft, use: Obj, path: str) -> None:
    read_only = bool(use.get("read_only"))
    mount = draft.mount({"hostPath": {"path": path}}, use["target"], read_only=read_only)
    request_label(draft, use, mount)
    if not read_only and not is_system_path(path):
        draft.writes = True
    if path.endswith(("docker.sock", "podman.sock")):
        draft.warn("volumes", f"{path} is that of the node, and does not show this project's containers as Compose's")
    propagation = PROPAGATIONS.get((use.get("bind") or {}).get("propagation", ""))
    if propagation:
        mount["mountPropagation"] = propagation
        if propagation == "Bidirectional" and not draft.source.get("privileged"):
            draft.reject("volumes", f"{path}: shared propagation needs `privileged: true`")
