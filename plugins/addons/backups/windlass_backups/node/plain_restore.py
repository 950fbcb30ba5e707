"""Fills a volume on S3, SFTP or WebDAV, by way of a copy on the node's disk."""

import asyncio
import errno
from pathlib import Path
from threading import Event

from windlass.apis.resources import PERSISTENTVOLUMES
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_backups.names import UNSENT_WRITES
from windlass_backups.node.disks import Disk
from windlass_backups.node.plain_files import copy_files, find_losses
from windlass_backups.node.task import Task, TaskError
from windlass_backups.restic.repository import Repository, Snapshot
from windlass_backups.wording import describe_unsent
from windlass_hostlib.copying.mirror import remove_mirrors
from windlass_kinds.objects.volumes import storage_class_of

MAX_EXAMPLES = 3


async def check_file_types(task: Task, repository: Repository, snapshot: Snapshot) -> None:
    """Raise TaskError if the backup has files that the volume cannot have."""
    names = await repository.special_files(snapshot)
    if not names:
        return
    class_name = storage_class_of(await task.read_claim())
    examples = ", ".join(map(repr, names[:MAX_EXAMPLES]))
    raise TaskError(
        "UnsupportedFiles",
        f"StorageClass {class_name} has no symbolic links or special files, and the backup has {len(names)}, "
        f"such as {examples}. Choose a local or NFS class with --storage-class, or remove them and back up again",
    )


async def fill(task: Task, repository: Repository, snapshot: Snapshot, scratch: Disk) -> str:
    """Restore the files, and return what the volume could not keep of them. Raises WindlassError and OSError."""
    volume = await task.node.client.get(PERSISTENTVOLUMES, task.status["volumeName"])
    tree = scratch.path / task.uid
    tree.mkdir(mode=0o700)
    try:
        await scratch.guard(repository.restore(snapshot, tree), "NodeFull", "the restore")
        losses = await in_own_thread(find_losses, tree)
        await scratch.guard(_upload(task, tree, snapshot.size_bytes), "NodeFull", "the restore")
    finally:
        await remove_mirrors(tree)
    await task.note_unsent_writes()
    if task.unsent:
        raise TaskError(UNSENT_WRITES, describe_unsent(task.claim(), task.unsent))
    return f"StorageClass {storage_class_of(volume)} does not keep these, which the backup has: {'; '.join(losses)}"


async def _upload(task: Task, tree: Path, total_bytes: int) -> None:
    stop = Event()
    loop = asyncio.get_running_loop()

    def note_progress(done_bytes: int) -> None:
        loop.call_soon_threadsafe(task.note_progress, min(done_bytes, total_bytes), total_bytes)

    try:
        await in_own_thread(copy_files, tree, task.directory(), stop, note_progress)
    except OSError as error:
        problem = f"the volume's server did not take {error.filename!r}: {error.strerror}"
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            raise TaskError("VolumeFull", f"{problem}. Free some space there, or use another StorageClass") from error
        raise TaskError("UploadFailed", f"{problem}. Check the server, or use another StorageClass") from error
    finally:
        stop.set()  # a cancellation does not end the thread
