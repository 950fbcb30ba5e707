"""NFS exports, and directories that are already mounted. A staging path has the share's root."""

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from windlass.plugin.hostfs import mounts
from windlass_storage.remote.programs import detach, in_worker, require, run
from windlass_storage.remote.service import Staging
from windlass_storage.remote.share import DIRECTORY, Share
from windlass_storage.remote.worker.layout import DATA, ShareError

DEFAULT_OPTIONS = ("hard", "nosuid", "nodev")
"""With `hard`, a pod waits for a server that is down, instead of losing writes."""
FIXED_OPTIONS = ("fg", "retry=0", "nosharecache")
"""A background mount would report success on an empty directory, and the agent does the retries.

With a cache of its own, a new mount inherits no stale handle, and aborting it affects no other mount of the export.
"""


@dataclass(frozen=True, slots=True)
class KernelService:
    """Implements `Service`."""

    share: Share
    state_dir: Path

    def call(self, method: str, *arguments: Any) -> Any:
        """Call a method of `Layout` in the worker."""
        nfs = self._nfs_command()
        root = self._mount_point() if nfs else self.share.address.path
        identity = [self.share.id, self.share.owner]
        return in_worker("on_share", root=root, nfs=nfs, identity=identity, method=method, arguments=arguments)

    def check_node(self) -> None:
        """Check for the NFS client, or that the directory is mounted."""
        if not self._nfs_command():
            in_worker("require_mounted", directory=self.share.address.path, state_dir=self._mount_point())

    def stage(self, staging: Staging) -> bool:
        """Mount the share."""
        was_mounted = bool(mounts.mounted_kind(staging.path))
        if was_mounted:
            try:
                self._is_full(staging)
            except ShareError:
                # A handle is also stale while its export is withdrawn. Keep it until a new mount would work.
                self.call("data_of", staging.name)
                detach(staging.path)
            else:
                return False
        Path(staging.path).mkdir(mode=0o750, exist_ok=True)
        in_worker(
            "stage",
            directory=self.share.address.path,
            nfs=self._nfs_command(staging.options),
            identity=[self.share.id, self.share.owner],
            name=staging.name,
            staging=staging.path,
        )
        return was_mounted

    def publish(self, staging: Staging, target: str, group: int | None, only_on_mismatch: bool) -> None:  # noqa: FBT001
        """Bind the volume's directory."""
        path = self._data(staging)
        in_worker(
            "publish", staging=staging.path, path=path, target=target, group=group, only_on_mismatch=only_on_mismatch
        )

    def fault(self, staging: Staging) -> str:
        """Report a full share, and a directory that is missing or stale."""
        try:
            return "the share is full" if self._is_full(staging) else ""
        except ShareError as error:
            return str(error)

    def stale_targets(self, staging: Staging, targets: Sequence[str]) -> list[str]:
        """Return the pods' mounts of a directory that the server has replaced.

        A path from the root finds the new one.
        """
        data = f"{staging.path}/{self._data(staging)}"
        done = run(require("stat"), "--printf", r"%d:%i %n\0", "--", data, *targets)
        records = (record.partition(" ") for record in done.stdout.split("\0"))
        inodes = {path: inode for inode, _, path in records}
        if data not in inodes:
            return []
        # The new directory may have the number of the old one.
        done = run(require("stat"), "-f", "--printf", r"%n\0", "--", *targets)
        responding = done.stdout.split("\0")
        return [target for target in targets if inodes.get(target) != inodes[data] or target not in responding]

    def unstage(self, staging: Staging) -> None:
        """Unmount the share. The kernel has sent each file's writes when it was closed."""
        detach(staging.path)

    def abort(self, staging: Staging) -> None:
        """Unmount the share, and fail the requests to an export until this process exits."""
        points = mounts.mounts_at_or_below(staging.path)
        if not points:
            return
        if self.share.address.scheme != DIRECTORY:
            in_worker("keep_aborting", staging=points[-1].path, cleanup_pid=os.getpid())
        in_worker("detach", target=staging.path)  # the directory stays: its removal would stop `keep_aborting`

    def fence(self, staging: Staging) -> None:
        """Unmount the share. A directory's file system has other users, so its requests are left alone."""
        detach(staging.path, force=self.share.address.scheme != DIRECTORY)

    def _is_full(self, staging: Staging) -> bool:
        """Query the server: unlike a file's attributes, the free space is never cached."""
        done = run(require("stat"), "-f", "-c", "%b %a %c %d", "--", f"{staging.path}/{self._data(staging)}")
        if done.returncode:
            raise ShareError(f"cannot read {self._data(staging)}: {done.stderr.rpartition(': ')[2].strip()}")
        blocks, free_blocks, inodes, free_inodes = map(int, done.stdout.split())
        return (blocks > 0 and free_blocks == 0) or (inodes > 0 and free_inodes == 0)

    def _data(self, staging: Staging) -> str:
        return f"{self.share.owner}/{staging.name}/{DATA}"

    def _mount_point(self) -> str:
        path = self.state_dir / "empty"
        path.mkdir(parents=True, exist_ok=True)
        return str(path)

    def _nfs_command(self, more_options: Sequence[str] = ()) -> list[str]:
        address = self.share.address
        if address.scheme == DIRECTORY:
            return []
        port = f"port={address.port}" if address.port else ""
        options = (*DEFAULT_OPTIONS, port, self.share.options, *more_options, *FIXED_OPTIONS)  # the last one wins
        return [require("mount.nfs"), f"{address.host}:{address.path or '/'}", ",".join(filter(None, options))]
