"""Mounts each volume with a process of its own, so that its spool can be emptied or fenced alone."""

import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from windlass.logs import get_logger
from windlass.plugin.hostfs import mounts, trees
from windlass.plugin.interfaces.unsent_writes import UnsentWrites
from windlass.plugin.interfaces.volume import VolumeUsage
from windlass_storage.remote.filesystem.space import Space
from windlass_storage.remote.filesystem.spool import Record, Spool
from windlass_storage.remote.programs import detach, in_worker, require
from windlass_storage.remote.rclone.apparmor import apparmor_advice
from windlass_storage.remote.rclone.daemon import Daemon, wait_until
from windlass_storage.remote.rclone.files import RcloneFiles, explain, require_rclone
from windlass_storage.remote.rclone.mount_caches import describe_caches
from windlass_storage.remote.rclone.trial import try_server
from windlass_storage.remote.service import Staging
from windlass_storage.remote.share import Share
from windlass_storage.remote.worker.layout import DATA, Layout, ShareError

UNSENT = "unsent"
UPLOAD_SECONDS = 45.0
"""How long one attempt to unstage waits. The uploads continue afterwards."""
OVERDUE_SECONDS = 120.0
"""After this time, an open file's changes are reported. A small one's are written back sooner."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class RcloneService:
    """Implements `Service`."""

    share: Share
    state_dir: Path
    node_name: str
    secret: frozenset[tuple[str, str]] = field(repr=False)

    def with_saved_secret(self, staging: Staging) -> RcloneService:
        """Return the service with the credentials of a volume's mount."""
        return replace(self, secret=frozenset(self._daemon(staging).secret().items()))

    def unsent_writes(self, staging: Staging) -> UnsentWrites:
        """Return the files that only this node has. Does not contact the server."""
        is_running = self._daemon(staging).is_running()
        waiting = []
        still_open = []
        error = ""
        for record in self._records(staging):
            if record.is_waiting or not is_running:
                waiting.append(record.path)
                error = record.error or error
            elif time.monotonic() - record.changed_at >= OVERDUE_SECONDS:
                still_open.append(record.path)
        # After the records, because a file that is being set aside loses its record last.
        spool = self._spool(staging)
        set_aside = spool.paths_set_aside()
        directory = spool.aside if set_aside else ""
        return UnsentWrites(waiting, explain(error, dict(self.secret)), still_open, set_aside, directory)

    def describe_unsent(self, staging: Staging) -> str:
        """Describe the writes that wait in a volume's spool, or return ''."""
        count = len(self._records(staging))
        return f"{count} file(s) wait for upload in {self._daemon(staging).directory}" if count else ""

    def call(self, method: str, *arguments: Any) -> Any:
        """Call a method of `Layout`."""
        with self._files() as files:
            is_bucket = self.share.address.scheme == "s3"
            layout = Layout(files, self.share.id, self.share.owner, keeps_empty_directories=not is_bucket)
            return getattr(layout, method)(*arguments)

    def usage(self, staging: Staging) -> VolumeUsage:
        """Measure a volume from listings alone. Through its mount, S3 would get a request for each file."""
        with self._files() as files:
            used_bytes, count = files.measure(f"{self._path(staging)}/{DATA}")
        space = in_worker("space", path=staging.path)
        # Without a count of inodes: a nominal one would trigger alerts.
        return VolumeUsage(used_bytes, space["capacity_bytes"], count, available_bytes=space["available_bytes"])

    def check_node(self) -> None:
        """Mount an empty volume as a pod's would be mounted."""
        require("rclone", "fusermount3")
        require_rclone()
        if not Path("/dev/fuse").exists():
            raise ShareError("the node lacks /dev/fuse: run `modprobe fuse` there")
        with self._temporary_directory() as directory:
            daemon = Daemon(directory)
            target = str(directory / "mount")
            try:
                self._start(daemon, target, directory / UNSENT)
            finally:
                daemon.stop()
                detach(target)

    def try_operations(self) -> None:
        """Try the server."""
        with self._temporary_directory() as directory:
            try_server(directory, self.share.address, dict(self.secret))

    def stage(self, staging: Staging) -> bool:
        """Start the mount's process, or give a running one new credentials."""
        daemon = self._daemon(staging)
        if not staging.is_exclusive:  # a mounted volume can get another access mode
            daemon.set_exclusive(is_exclusive=False)
        if self._is_current(staging):
            return False
        self._reject_cache(staging)
        self.call("data_of", staging.name)  # first, so that wrong credentials stop no working mount
        daemon_is_new = not daemon.directory.exists()
        if self._is_mounted(staging):
            daemon.configure(self.share.address, dict(self.secret), self._path(staging))
            return False
        self.abort(staging)
        self._fence_if_superseded(staging)
        if staging.is_exclusive:
            self.call("note_writer", staging.name, self.node_name)
        daemon.configure(self.share.address, dict(self.secret), self._path(staging))
        daemon.set_exclusive(is_exclusive=staging.is_exclusive)
        self._start(daemon, staging.path, self._aside(staging))
        return not daemon_is_new and not self.reconnect(staging)

    def reconnect(self, staging: Staging) -> bool:
        """Give running containers the current mount. Return whether none keeps that of an earlier process."""
        return bool(in_worker("reconnect", source=self._daemon(staging).source, staging=staging.path))

    def publish(self, staging: Staging, target: str, group: int | None, only_on_mismatch: bool) -> None:  # noqa: ARG002, FBT001
        """Bind the mount. Every group can already write to it."""
        in_worker("publish", staging=staging.path, path="", target=target, group=None, only_on_mismatch=False)

    def fault(self, staging: Staging) -> str:
        """Report a process that must be replaced, uploads that fail or are overdue, and a spool that is full."""
        if not self._is_current(staging):
            return "the process of its mount has exited, or has outdated credentials"
        unsent = self.unsent_writes(staging)
        if unsent.error:
            return f"writes wait in the node's cache: {unsent.error}"
        if Space(self._spool(staging).directory).is_exhausted():
            return "its open files have taken the free space of the node's disk, so writes fail"
        if not unsent.still_open:
            return ""
        return (
            f"{len(unsent.still_open)} file(s), such as {Path(unsent.still_open[0]).name!r}, have been in the node's "
            "cache for minutes without an upload: they are large and keep changing, or another node has changed them"
        )

    def unstage(self, staging: Staging) -> None:
        """Wait for the uploads, and remove the process with its spool and credentials."""
        self._reject_cache(staging)
        if self._records(staging):
            self._upload(staging)
        self.abort(staging)
        if self._records(staging):
            raise ShareError("a file was written during the unmount")
        trees.remove(str(self._daemon(staging).directory))

    def abort(self, staging: Staging) -> None:
        """End the process."""
        self._daemon(staging).stop()
        detach(staging.path)

    def fence(self, staging: Staging) -> None:
        """End the process, and move its unsent files to where an administrator can recover them."""
        self.abort(staging)
        spool = self._spool(staging)
        records = spool.records()
        for content, record in records.items():
            spool.set_aside(content, record)
        if records:
            log.warning("unsent_writes_set_aside", volume=staging.name, directory=spool.aside)

    def _start(self, daemon: Daemon, target: str, aside: Path) -> None:
        try:
            daemon.start(target, self.node_name, aside)
        except ShareError as error:
            raise ShareError(f"{error}{apparmor_advice(str(error), self.state_dir)}") from None

    def _upload(self, staging: Staging) -> None:
        if not self._daemon(staging).is_running():
            self._fence_if_superseded(staging)
        if self._records(staging):
            self.stage(staging)  # after a reboot, or with a new password
        if not wait_until(lambda: not self._records(staging), UPLOAD_SECONDS):
            raise ShareError(self.unsent_writes(staging).error or "the upload continues")

    def _fence_if_superseded(self, staging: Staging) -> None:
        """Keep an old spool from adding to another node's data.

        This also works without the API server, as in `windlass down`.
        """
        if not staging.is_exclusive or not self._records(staging):
            return
        if self.call("last_writer", staging.name) not in ("", self.node_name):
            self.fence(staging)

    def _records(self, staging: Staging) -> list[Record]:
        return sorted(self._spool(staging).records().values(), key=lambda record: record.path)

    def _reject_cache(self, staging: Staging) -> None:
        problem = describe_caches(self.state_dir, self._daemon(staging).directory.name)
        if problem:
            raise ShareError(problem)

    def _is_mounted(self, staging: Staging) -> bool:
        return self._daemon(staging).is_running() and bool(mounts.mounted_kind(staging.path))

    def _is_current(self, staging: Staging) -> bool:
        return self._is_mounted(staging) and self._daemon(staging).secret() == dict(self.secret)

    @contextmanager
    def _temporary_directory(self) -> Iterator[Path]:
        self.state_dir.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=self.state_dir, prefix=".call-") as directory:
            yield Path(directory)

    @contextmanager
    def _files(self) -> Iterator[RcloneFiles]:
        with self._temporary_directory() as directory:
            yield RcloneFiles(directory, self.share.address, dict(self.secret))

    def _path(self, staging: Staging) -> str:
        return f"{self.share.owner}/{staging.name}"

    def _daemon(self, staging: Staging) -> Daemon:
        # Two PersistentVolumes may name one directory. The data directory may move, so its path is not part of this.
        return Daemon(self.state_dir / "rclone" / f"{staging.name}_{Path(staging.path).name}")

    def _aside(self, staging: Staging) -> Path:
        return self.state_dir / UNSENT / staging.name

    def _spool(self, staging: Staging) -> Spool:
        return self._daemon(staging).spool(self._aside(staging))
