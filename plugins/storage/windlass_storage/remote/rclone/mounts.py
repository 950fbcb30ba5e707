"""Mounts each volume with an rclone process of its own, so that its cache can be emptied or fenced alone."""

import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from windlass.logs import get_logger
from windlass.plugin.hostfs import mounts, trees
from windlass_storage.remote.programs import detach, in_worker, require
from windlass_storage.remote.rclone.daemon import Daemon, wait_until
from windlass_storage.remote.rclone.files import RcloneFiles
from windlass_storage.remote.service import Staging
from windlass_storage.remote.share import Share
from windlass_storage.remote.worker.layout import Layout, ShareError

UNSENT = "unsent"
UPLOAD_SECONDS = 45.0
"""How long one attempt to unstage waits. The uploads continue afterwards."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class RcloneService:
    """Implements `Service`."""

    share: Share
    state_dir: Path
    node_name: str
    secret: frozenset[tuple[str, str]] = field(repr=False)

    def with_saved_secret(self, staging: Staging) -> "RcloneService":
        """Return the service with the credentials of a volume's mount."""
        return replace(self, secret=frozenset(self._daemon(staging).secret().items()))

    def describe_unsent(self, staging: Staging) -> str:
        """Describe the writes that wait in a volume's cache, or return ''."""
        daemon = self._daemon(staging)
        count = daemon.unsent()
        return f"{count} file(s) wait for upload in {daemon.cache}" if count else ""

    def call(self, method: str, *arguments: Any) -> Any:
        """Call a method of `Layout`."""
        self.state_dir.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=self.state_dir, prefix=".call-") as directory:
            files = RcloneFiles(Path(directory), self.share.address, dict(self.secret))
            return getattr(Layout(files, self.share.id, self.share.owner), method)(*arguments)

    def check_node(self) -> None:
        """Check for rclone and FUSE."""
        require("rclone", "fusermount3")
        if not Path("/dev/fuse").exists():
            raise ShareError("the node lacks /dev/fuse: run `modprobe fuse` there")

    def stage(self, staging: Staging) -> bool:
        """Start rclone. It reads its credentials only once, so new ones need a new process."""
        daemon = self._daemon(staging)
        if self._is_current(staging):
            return False
        path = self.call("data_of", staging.name)  # first, so that wrong credentials stop no working mount
        was_started = daemon.directory.exists()
        self.abort(staging)
        self._fence_if_superseded(staging)
        if staging.is_exclusive:
            self.call("note_writer", staging.name, self.node_name)
        daemon.start(self.share.address, dict(self.secret), path, staging.path)
        return was_started and not in_worker("reconnect", source=daemon.source, staging=staging.path)

    def publish(self, staging: Staging, target: str, group: int | None, only_on_mismatch: bool) -> None:  # noqa: ARG002, FBT001
        """Bind the mount. Every group can already write to it."""
        in_worker("publish", staging=staging.path, path="", target=target, group=None, only_on_mismatch=False)

    def fault(self, staging: Staging) -> str:
        """Report a process that must be replaced, and uploads that fail or are overdue."""
        if not self._is_current(staging):
            return "rclone has exited, or has outdated credentials"
        daemon = self._daemon(staging)
        error = daemon.upload_error()
        if error:
            return f"writes wait in the node's cache: {error}"
        overdue = daemon.overdue()
        if not overdue:
            return ""
        return (
            f"{len(overdue)} file(s), such as {Path(overdue[0]).name!r}, have been in the node's cache for minutes "
            "without an upload: they are open, keep changing, or are large"
        )

    def unstage(self, staging: Staging) -> None:
        """Wait for the uploads, and remove the process with its cache and credentials."""
        daemon = self._daemon(staging)
        if daemon.unsent():
            self._upload(staging)
        self.abort(staging)
        if daemon.unsent():
            raise ShareError("a file was written during the unmount")
        trees.remove(str(daemon.directory))

    def abort(self, staging: Staging) -> None:
        """End rclone."""
        self._daemon(staging).stop()
        detach(staging.path)

    def fence(self, staging: Staging) -> None:
        """End rclone, and move its unsent files to where an administrator can recover them."""
        self.abort(staging)
        daemon = self._daemon(staging)
        if daemon.unsent():
            (self.state_dir / UNSENT).mkdir(mode=0o700, exist_ok=True)
            kept = tempfile.mkdtemp(dir=self.state_dir / UNSENT, prefix=f"{staging.name}-")
            daemon.cache.rename(kept)
            log.warning("unsent_writes_set_aside", volume=staging.name, directory=kept)

    def _upload(self, staging: Staging) -> None:
        daemon = self._daemon(staging)
        if not daemon.is_running():
            self._fence_if_superseded(staging)
        if daemon.unsent():
            self.stage(staging)  # after a reboot, or with a new password
        if not wait_until(lambda: not daemon.unsent(), UPLOAD_SECONDS):
            raise ShareError(daemon.upload_error() or "the upload continues")

    def _fence_if_superseded(self, staging: Staging) -> None:
        """Keep an old cache from overwriting another node's data.

        This also works without the API server, as in `windlass down`.
        """
        if not staging.is_exclusive or not self._daemon(staging).unsent():
            return
        if self.call("last_writer", staging.name) not in ("", self.node_name):
            self.fence(staging)

    def _is_current(self, staging: Staging) -> bool:
        daemon = self._daemon(staging)
        return daemon.is_running() and daemon.secret() == dict(self.secret) and bool(mounts.mounted_kind(staging.path))

    def _daemon(self, staging: Staging) -> Daemon:
        # Two PersistentVolumes may name one directory. The data directory may move, so its path is not part of this.
        return Daemon(self.state_dir / "rclone" / f"{staging.name}_{Path(staging.path).name}")
