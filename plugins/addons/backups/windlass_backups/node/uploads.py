"""Uploads a directory, or a mirror that omits the content of unchanged files."""

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from windlass import Obj, ObjView
from windlass.plugin.hostfs.files import descriptor_of
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_backups import tags
from windlass_backups.names import MAX_MESSAGE_CHARACTERS
from windlass_backups.node.disks import Disk
from windlass_backups.node.task import Task
from windlass_backups.restic.repository import Parent, Repository, Snapshot
from windlass_backups.wording import describe_unsent
from windlass_hostlib.copying import footprint
from windlass_hostlib.copying.baseline import Survey

SHIFT_NANOSECONDS = 10**9


def series_of(backup: ObjView) -> str:
    """Return what the backups of one claim have in common."""
    described = tags.tags_of(backup)
    return "/".join(described[name] for name in (tags.CLUSTER, tags.NAMESPACE, tags.CLAIM))


async def upload(
    task: Task, repository: Repository, directory: Path, taken: Obj, survey: Survey | None = None, parent_id: str = ""
) -> Obj:
    """Upload a directory, and return what is added to the status. The snapshot `parent_id` has what it omits."""
    described = tags.tags_of({**task.obj, "status": {**task.status, **taken}})
    if survey:
        described[footprint.TAG] = survey.footprint
    else:
        described[footprint.TAG] = (await in_own_thread(footprint.measure, directory)).to_tag()
    outcome: Obj = {}
    if task.unsent:
        message = f"it is stored, but incomplete: {describe_unsent(task.claim(), task.unsent)}"
        described[tags.INCOMPLETE] = message[:MAX_MESSAGE_CHARACTERS]
        outcome = tags.incomplete_status(described[tags.INCOMPLETE])
    store = partial(_store, task, repository, directory, described, survey, parent_id)
    if await in_own_thread(_is_directory, repository.url):
        disk = await Disk.of(task.node, Path(repository.url))
        snapshot = await disk.guard(store(), "Full", f"the upload to {repository.url}")
    else:
        snapshot = await store()
    task.note_progress(snapshot.size_bytes, snapshot.size_bytes)
    return {**taken, **outcome, "snapshotID": snapshot.id, "sizeBytes": snapshot.size_bytes}


async def _store(
    task: Task, repository: Repository, directory: Path, described: Obj, survey: Survey | None, parent_id: str
) -> Snapshot:
    series = series_of(task.obj)
    parent = Parent(parent_id, survey.omitted) if survey and survey.omitted else None
    if parent and survey and survey.lookalikes:
        # restic would skip these files. It reads them if their time differs, so a draft gets a wrong one.
        paths = tuple(survey.lookalikes)
        await in_own_thread(_shift_times, directory, paths, SHIFT_NANOSECONDS)
        owner = {tags.CLUSTER: described[tags.CLUSTER]}
        draft_id = await repository.draft(directory, parent, series=series, tags=owner, progress=task.note_progress)
        await in_own_thread(_shift_times, directory, paths, -SHIFT_NANOSECONDS)
        parent = Parent(draft_id, survey.files - len(paths))
    return await repository.backup(directory, series=series, tags=described, progress=task.note_progress, parent=parent)


def _shift_times(directory: Path, paths: Sequence[str], nanoseconds: int) -> None:
    """Change the mtime of some files. All are read first, because several may be hard links to one."""
    with descriptor_of(str(directory), os.O_RDONLY) as top:
        times = [os.lstat(path, dir_fd=top).st_mtime_ns + nanoseconds for path in paths]
        for path, time_ns in zip(paths, times, strict=True):
            os.utime(path, ns=(time_ns, time_ns), dir_fd=top, follow_symlinks=False)


def _is_directory(url: str) -> bool:
    """Return whether a repository is a directory of this machine, which may be on the node's own disk."""
    return url.startswith("/") and Path(url).is_dir()
