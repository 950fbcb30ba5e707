"""Chooses the storage of each path that a project mounts.

What a directory contains, and where the command runs, count only the first time. After that the record decides, and
only the setting `storage` changes it. Nested paths get the same storage, so that their services see the same files.

A real path is one that is mounted from a node (`Kind.NODE`), as opposed to a copy or a directory in a claim.
"""

import stat
from collections.abc import Sequence
from dataclasses import replace

from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.inputs import HOST_CLAIM, Contents, Kind, Storage
from windlass_compose.translation.storage.files import digest_of_file
from windlass_compose.translation.storage.releases import NO_FILES, behind_link, follow_release
from windlass_compose.translation.storage.sources import PROJECT_CLAIM, Source, sources_of
from windlass_compose.translation.storage.unrecorded import mounted_storage, possible_storage, record_unrecorded_claim
from windlass_compose.translation.storage.writable_releases import digest_of_files

IN_CLAIM = (Kind.CLAIM, Kind.WRITABLE_COPY)
MAX_REMAINS_BYTES = 1 << 20


def choose_storage(project: Project) -> None:
    """Add the project's paths to its record."""
    record_unrecorded_claim(project)
    by_key: dict[str, list[Source]] = {}
    for source in sorted(sources_of(project), key=lambda source: source.path):  # parents first
        by_key.setdefault(source.key, []).append(source)
    follow_release(project, by_key)
    written = {source.path for sources in by_key.values() for source in sources if source.is_writable}
    for key, sources in by_key.items():
        path = sources[0].path
        is_written = any(path.is_relative_to(other) or other.is_relative_to(path) for other in written)
        storage = _choose(project, sources, is_written=is_written)
        if storage:
            if storage.kind is Kind.NODE and sources[0].is_at(storage):
                storage = _with_local_facts(sources[0], storage, is_written=is_written)
            if storage.kind is Kind.NODE and any(source.is_writable for source in sources):
                storage = replace(storage, was_writable=True, has_spare=False, is_saved=False)
            project.storage[key] = storage


def _with_local_facts(source: Source, storage: Storage, *, is_written: bool) -> Storage:
    """Return a real path's entry with what only its own machine can see."""
    facts = source.draft.project.facts
    storage = replace(storage, behind_link=behind_link(source.local, storage.path) or storage.behind_link)
    earlier = facts.deployed.storage.get(source.key)
    if is_written and source.is_in_project and (earlier is None or earlier.path != storage.path):
        storage = replace(storage, deployed_files=storage.deployed_files or digest_of_files(source.local, storage.path))
    if is_written or source.is_host_path:
        return replace(storage, digest="", has_spare=False, is_saved=False)
    # A spare changes the template, so only a path that does so anyway can get one.
    is_new = earlier is None or earlier.release != storage.release
    may_copy = not source.requested and source.contents not in NO_FILES
    gets_spare = facts.wants_spares and is_new and may_copy
    keeps_spare = storage.has_spare and source.contents is not Contents.MISSING
    has_spare = gets_spare or keeps_spare
    digest = digest_of_file(source, storage.digest)
    return replace(storage, digest=digest, has_spare=has_spare, is_saved=may_copy and not has_spare)


def pin_bound_volumes(draft: Draft) -> None:
    """Keep a service on the node of its volumes whose `driver_opts` bind a directory."""
    project = draft.project
    if not project.local:
        return
    for volume in draft.pod.get("volumes", ()):
        if volume.get("hostPath", {}).get("type") == "Directory":
            path = volume["hostPath"]["path"]
            node = project.storage.setdefault(f"device:{path}", _on_node(project, path, [draft])).node
            if node and draft.can_stay_on(node):
                draft.pin(node, "volumes")


def _choose(project: Project, sources: Sequence[Source], *, is_written: bool) -> Storage | None:
    """Return the storage for all mounts of one path: the requested one, else the earlier one, else a new one."""
    source = next((source for source in sources if source.requested), sources[0])
    if _has_invalid_request(sources):
        return None
    kept = project.storage.get(source.key) or next(filter(None, map(mounted_storage, sources)), None)
    if source.requested and (kept is None or kept.kind != source.requested):
        return _switch(project, source, kept or _of_parent(project, source))
    if kept is None and source.is_host_path:
        return _on_node(project, str(source.path), [source.draft for source in sources])
    kept = kept or _of_parent(project, source) or possible_storage(source, is_written=is_written)
    if kept is None:
        return _first(project, sources, is_written=is_written)
    return _follow(project, source, kept) if kept.kind is Kind.NODE else kept


def _has_invalid_request(sources: Sequence[Source]) -> bool:
    """Reject an invalid `x-windlass.storage` on the mounts of one path, and return whether there was one."""
    source = sources[0]
    requested = {other.requested for other in sources} - {""}
    if not requested <= set(Kind):
        source.reject(f"has an unknown `x-windlass.storage`; use one of {', '.join(Kind)}")
    elif len(requested) > 1:
        source.reject("has different values of `x-windlass.storage`; use one for all of its mounts")
    elif source.is_host_path and requested & set(IN_CLAIM):
        source.reject("is outside the project, so its `x-windlass.storage` must be node or copy")
    else:
        return False
    return True


def _switch(project: Project, source: Source, kept: Storage | None) -> Storage:
    """Return the storage that the user has set. The paths below follow, unless they have another one."""
    kind = Kind(source.requested)
    if kept and kept.kind is kind:
        return kept
    if kept:
        for key, storage in _below(project, source).items():
            if storage.kind is kept.kind:
                del project.storage[key]
        if kept.kind is not Kind.COPY and not {kind, kept.kind} <= set(IN_CLAIM):
            place = f"the claim {PROJECT_CLAIM}" if kept.kind in IN_CLAIM else f"{kept.path} on its node"
            source.warn(f"changes its storage from {kept.kind} to {kind}; its data so far stays in {place}")
    return _on_node(project, str(source.path), [source.draft]) if kind is Kind.NODE else Storage(kind)


def _on_node(project: Project, path: str, drafts: Sequence[Draft]) -> Storage:
    """Return a host path: on this machine if it is a node, and otherwise on the node that has the project's others."""
    node = project.facts.node or next((storage.node for storage in project.storage.values() if storage.node), "")
    # A service that has been removed may have left data on the node of the anchor.
    is_anchored = project.facts.deployed.node_of(HOST_CLAIM) not in ("", node)
    is_usable = not is_anchored and any(draft.can_stay_on(node) for draft in drafts)
    return Storage(Kind.NODE, node if is_usable else "", path)


def _of_parent(project: Project, source: Source) -> Storage | None:
    """Return the storage that a project path has as a part of a recorded directory."""
    if not source.is_in_project or source.section != "volumes":
        return None
    key = source.key.rpartition("/")[0]
    while key:
        parent = project.storage.get(key)
        if parent:
            path = parent.path + source.key.removeprefix(key) if parent.path else ""
            return Storage(parent.kind, parent.node, path)
        key = key.rpartition("/")[0]
    return None


def _below(project: Project, source: Source) -> dict[str, Storage]:
    return {key: storage for key, storage in project.storage.items() if key.startswith(f"{source.key}/")}


def _first(project: Project, sources: Sequence[Source], *, is_written: bool) -> Storage | None:
    """Return the storage of a new path, or None if there is nothing to store."""
    source = sources[0]
    node = project.facts.node
    below = _below(project, source)
    has_data_in_claim = any(storage.kind in IN_CLAIM for storage in below.values())
    is_real = bool(node) and not has_data_in_claim and all(source.draft.can_stay_on(node) for source in sources)
    for key, storage in below.items():
        # A real path below this one must really be inside it, or their services would see different files.
        parent_path = storage.path.removesuffix(key.removeprefix(source.key))
        is_part = is_real and source.is_at(replace(storage, path=parent_path))
        if storage.kind is Kind.NODE and not is_part:
            source.reject(
                f"contains {key}, which is {storage.path} on a node; apply there, or set `x-windlass.storage`"
            )
    if is_real:
        return Storage(Kind.NODE, node, str(source.path))
    contents = source.contents
    if source.section == "volumes" and (is_written or has_data_in_claim):
        return Storage(Kind.CLAIM if contents in (Contents.MISSING, Contents.EMPTY) else Kind.WRITABLE_COPY)
    return None if contents is Contents.MISSING else Storage(Kind.COPY)


def _follow(project: Project, source: Source, kept: Storage) -> Storage:
    """Return a recorded real path, or the source's own if the user confirms that the data has moved there."""
    facts = project.facts
    if source.is_at(kept):
        return kept
    if facts.is_take_over and facts.node and (source.requested or source.section != "volumes"):
        return Storage(Kind.NODE, facts.node, str(source.path))
    if facts.is_on(kept) and _was_moved(source, kept):
        if facts.is_take_over:
            return replace(kept, path=str(source.path))
        source.reject(f"was {kept.path}, whose files are gone; if you have moved the project, add --take-over")
    if not source.is_host_path or kept.path != str(source.path) or (facts.node and kept.node):
        setting = " and `x-windlass: {storage: node}` on the mount" if source.section == "volumes" else ""
        node = f"the node {kept.node}" if kept.node else "its node"
        source.warn(
            f"remains {kept.path} on {node}, so keep it and edit it there; "
            f"to replace it, apply on a node with --take-over{setting}"
        )
    return kept


def _was_moved(source: Source, kept: Storage) -> bool:
    """Return whether the project's old directory is gone. A pod that restarts creates its empty mounts again."""
    if not source.is_in_project:
        return source.local.contents(kept.path) is Contents.MISSING
    try:
        remains = source.local.read(kept.path.removesuffix(source.relative[1:]), MAX_REMAINS_BYTES)
    except OSError:
        return False
    return remains is None or (not remains.is_too_large and all(stat.S_ISDIR(file.mode) for file in remains.files))
