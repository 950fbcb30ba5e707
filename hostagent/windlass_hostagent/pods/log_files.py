"""Pods' logs in kubelet's layout, where log collectors look for them.

    /var/log/pods/NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log
    /var/log/containers/POD_NAMESPACE_CONTAINER-ID.log     a symlink to the former

A runtime writes the first file itself, or reports where its own file is, and then this one is a symlink too.

Other nodes and a kubelet may use the same directories. Before a node creates a pod's directory, it records that in a
symlink in its data directory. It changes only recorded directories and the links that point into them.

The calls block, but each is a few small operations on a local disk. Errors are logged and never fail a pod.
"""

import os
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from windlass import Obj
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerStatus

RECORDS = "pod-logs"
ROOT_RECORD = "log-root"
OWNED = "trusted.windlass"
"""The extended attribute that marks `pods` and `containers` as created by Windlass, for the last node to remove."""
MAX_NAME = 255
log = get_logger(__name__)


@contextmanager
def _logging_errors(uid: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        log.warning("pod_log_files_not_updated", pod_uid=uid, error=str(error))


def _file_name(start: str, end: str) -> str:
    return start[: MAX_NAME - len(end)] + end


class PodLogFiles:
    """One node's entries below `root`. With None for `root`, no new ones are created."""

    def __init__(self, root: Path | None, data_dir: Path) -> None:
        self._root = root
        self._data_dir = data_dir

    def prepare(self, pod: Obj, container: str, attempt: int) -> str:
        """Create a container's directory and return its log path; an empty string lets the runtime choose."""
        with _logging_errors(pod["metadata"]["uid"]):
            if directory := self._claim(pod):
                (directory / container).mkdir(exist_ok=True)
                if os.access(directory / container, os.W_OK):
                    return str(directory / container / f"{attempt}.log")
        return ""

    def sync(self, pod: Obj, containers: Sequence[ContainerStatus]) -> None:
        """Link the logs of a pod's containers, and remove the files of containers that no longer exist."""
        meta = pod["metadata"]
        with _logging_errors(meta["uid"]):
            directory = self._claim(pod) if containers else self._recorded(meta["uid"])
            if directory is None:
                return
            current = {(c.name, str(c.attempt)) for c in containers}
            stale = [p for p in directory.glob("*/*.log*") if (p.parent.name, p.name.partition(".")[0]) not in current]
            if stale:
                _remove_links(directory, lambda target: target in stale)
            for path in stale:
                path.unlink()
            for container in containers:
                name = _file_name(f"{meta['name']}_{meta['namespace']}_{container.name}", f"-{container.id}.log")
                _link(directory, container, name)

    def remove(self, uid: str) -> None:
        """Remove a pod's entries. Safe to repeat."""
        with _logging_errors(uid):
            if directory := self._recorded(uid):
                _remove_links(directory, lambda _target: True)
                with suppress(FileNotFoundError, NotADirectoryError):
                    shutil.rmtree(directory)
                (self._data_dir / RECORDS / uid).unlink()

    def collect(self, is_kept: Callable[[str], bool]) -> None:
        """Remove the entries of all pods, except those whose uid `is_kept`."""
        for record in (self._data_dir / RECORDS).glob("*"):
            if not is_kept(record.name):
                self.remove(record.name)

    def teardown(self) -> None:
        """Remove the entries of all pods, and then the shared directories.

        Those are only removed if Windlass created them and they are empty.
        """
        self.collect(lambda _uid: False)
        record = self._data_dir / ROOT_RECORD
        for name in ("pods", "containers"):
            with suppress(OSError):
                os.getxattr(record / name, OWNED)
                (record / name).rmdir()
        record.unlink(missing_ok=True)

    def _record_root(self, root: Path) -> None:
        record = self._data_dir / ROOT_RECORD
        if not (record.is_symlink() and record.readlink() == root):
            record.unlink(missing_ok=True)
            record.symlink_to(root)

    def _recorded(self, uid: str) -> Path | None:
        try:
            return (self._data_dir / RECORDS / uid).readlink()
        except FileNotFoundError:
            return None

    def _claim(self, pod: Obj) -> Path | None:
        """Return the pod's directory, created if needed; None if it is disabled or exists without our record."""
        if self._root is None:
            return None
        meta = pod["metadata"]
        directory = self._recorded(meta["uid"])
        if directory is None:
            directory = self._root / "pods" / _file_name(f"{meta['namespace']}_{meta['name']}", f"_{meta['uid']}")
            _make_shared(directory.parent)
            if os.path.lexists(directory):
                raise FileExistsError(f"{directory} was not created by this node")
            self._record_root(self._root)
            (self._data_dir / RECORDS).mkdir(exist_ok=True)
            (self._data_dir / RECORDS / meta["uid"]).symlink_to(directory)
        directory.mkdir(mode=0o750, parents=True, exist_ok=True)
        return directory


def _make_shared(directory: Path) -> None:
    try:
        directory.mkdir(parents=True)
    except FileExistsError:
        return
    with suppress(OSError):  # without the mark, the empty directory stays
        os.setxattr(directory, OWNED, b"1")


def _links_of(directory: Path) -> Path:
    return directory.parent.parent / "containers"


def _link(directory: Path, container: ContainerStatus, name: str) -> None:
    """Create a container's symlinks, once it has a log."""
    path = directory / container.name / f"{container.attempt}.log"
    if container.log_path and not os.path.lexists(path):
        path.parent.mkdir(exist_ok=True)
        path.symlink_to(container.log_path)
    if os.path.lexists(path):
        _make_shared(_links_of(directory))
        with suppress(FileExistsError):
            (_links_of(directory) / name).symlink_to(path)


def _remove_links(directory: Path, is_stale: Callable[[Path], bool]) -> None:
    """Remove the links in /var/log/containers to those of a pod's files that are stale."""
    pod_name = directory.name.split("_")[1]
    for link in _links_of(directory).glob(f"{pod_name[:64]}*.log"):
        with suppress(OSError):  # not a symlink, or another node has just removed it
            target = link.readlink()
            if target.parent.parent == directory and is_stale(target):
                link.unlink()
