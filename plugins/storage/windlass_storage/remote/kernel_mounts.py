"""NFS exports, and directories that are already mounted. A staging path has the share's root."""

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass_storage.remote.programs import detach, in_worker, require, run
from windlass_storage.remote.service import Staging
from windlass_storage.remote.share import DIRECTORY, LOCATION, Share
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

    def with_saved_address(self, staging: Staging) -> KernelService:
        """Return the service at the address from which a volume is mounted."""
        saved = read_or_empty(self._address_file(staging))
        return replace(self, share=self.share.according_to({LOCATION: saved})) if saved else self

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

    def try_operations(self) -> None:
        """Try what the provisioner does. A pod's operations are the kernel's."""
        self.call("try_directories")

    def stage(self, staging: Staging) -> bool:
        """Mount the share. A mount that is stale, or is of an earlier address, is replaced."""
        was_mounted = bool(mounts.mounted_kind(staging.path))
        if was_mounted:
            if self._is_usable(staging):
                self._save_address(staging)  # an existing mount may have none
                return False
            # A handle is also stale while its export is withdrawn. Keep it until a new mount would work.
            self.call("data_of", staging.name)
            detach(staging.path)
        self._save_address(staging)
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
        """Report a full share, a directory that is missing or stale, and a mount of an earlier address."""
        mounted = self.with_saved_address(staging)
        if mounted != self:
            return f"the volume is still mounted with the earlier address or options of {mounted.share.url}"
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
        self._address_file(staging).unlink(missing_ok=True)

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

    def _is_usable(self, staging: Staging) -> bool:
        if self.with_saved_address(staging) != self:  # first, because the earlier server may hang
            return False
        try:
            self._is_full(staging)
        except ShareError:
            return False
        return True

    def _address_file(self, staging: Staging) -> Path:
        return self.state_dir / "addresses" / f"{staging.name}_{Path(staging.path).name}"

    def _save_address(self, staging: Staging) -> None:
        path = self._address_file(staging)
        location = self.share.location()[LOCATION]
        if read_or_empty(path) != location:
            path.parent.mkdir(parents=True, exist_ok=True)
            write_atomically(path, location)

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
