"""The unpacked layers that images share. Blocking; use in a thread.

`<id>` is one layer in overlayfs' format, and `<id>.json` marks it as complete. Its id is a chain id, derived from its
content and that of all layers below, so that equal layers are stored once. Names with a leading dot are work in
progress.

A new layer is not synced to the disk. The store syncs once before it records an image, and at its start removes the
layers that no image refers to, which a power failure may have damaged.
"""

import contextlib
import os
import tempfile
import threading
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from windlass.files import descriptor_of
from windlass.logs import get_logger
from windlass_oci.formats.streams import ArchiveError, BoundedReader
from windlass_runtime.ids import digest
from windlass_runtime.linux import rootfs
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process.files import read_json, write_json
from windlass_runtime.process.images.budget import Budget
from windlass_runtime.process.images.unpack import remove_tree, unpack_layer

ID_LENGTH = 24
log = get_logger(__name__)


def chain_ids(diff_ids: Iterable[str]) -> list[str]:
    """Return the ids of an image's layers, given the digests of their tars from the lowest up. Pure."""
    ids = []
    chain = ""
    for diff_id in diff_ids:
        chain = digest(chain, diff_id) if chain else digest(diff_id)
        ids.append(chain[:ID_LENGTH])
    return ids


class Layers:
    """The layers in one directory. Imports, pulls and removals may run at the same time.

    An import or pull calls `hold`, `add` for each missing layer, `keep` once an image's record refers to them, and
    `release` in any case. So no layer is removed while it is needed, and a failure leaves none behind.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self._lock = threading.Lock()
        self._held: Counter[str] = Counter()
        self._unclaimed: set[str] = set()

    def hold(self, ids: Iterable[str]) -> None:
        """Protect layers from removal, whether they exist yet or not."""
        with self._lock:
            self._held.update(ids)

    def keep(self, ids: Iterable[str]) -> None:
        """Note that an image refers to these layers."""
        with self._lock:
            self._unclaimed.difference_update(ids)

    def release(self, ids: Iterable[str]) -> None:
        """End a `hold`, and remove the new layers that no image has claimed."""
        with self._lock:
            self._held -= Counter(ids)
            for identifier in self._unclaimed - self._held.keys():
                self._remove(identifier)
            self._unclaimed &= self._held.keys()

    def prune(self, needed: Callable[[], Collection[str]]) -> None:
        """Remove the layers that are neither held nor `needed`, which is called while no hold can end."""
        with self._lock:
            present = {entry.name.removesuffix(".json") for entry in self.directory.glob("[!.]*")}
            for identifier in present.difference(needed(), self._held):
                self._remove(identifier)

    def _remove(self, identifier: str) -> None:
        # The record comes first, because a layer that has one counts as complete.
        discard(self.directory / f"{identifier}.json")
        discard(self.directory / identifier)

    def size_of(self, identifier: str) -> int | None:
        """Return the size of a layer's files, or None if it is missing."""
        record = read_json(self.directory / f"{identifier}.json")
        return None if record is None else int(record["size"])

    def total_size(self, ids: Iterable[str]) -> int:
        """Return the size of all these layers."""
        return sum(self.size_of(identifier) or 0 for identifier in ids)

    def count(self, identifier: str, budget: Budget) -> None:
        """Include an existing layer in a budget. Raises ArchiveError."""
        record = read_json(self.directory / f"{identifier}.json") or {}
        # A stored record may have only the size.
        budget.include(record.get("used_bytes", record.get("size", 0)), record.get("entries", 0))

    def add(self, ids: Sequence[str], diff_id: str, tar: BoundedReader, budget: Budget) -> None:
        """Unpack the last of these layers over the others, so that overlayfs turns its deletions into whiteouts.

        It is renamed into place only when it is complete and its digest matches. Raises ArchiveError and OSError.
        """
        *below, identifier = ids
        work = Path(tempfile.mkdtemp(prefix=".", dir=self.directory))
        try:
            for name in ("upper", "work", "merged"):
                (work / name).mkdir(mode=0o755)
            if below:
                _mount_overlay([self.directory / layer for layer in below], work)
            target = work / ("merged" if below else "upper")
            before = replace(budget)
            size = unpack_layer(tar, target, budget)
            used = {"used_bytes": budget.used_bytes - before.used_bytes, "entries": budget.entries - before.entries}
            found = f"sha256:{tar.hash.hexdigest()}"
            if found != diff_id:
                raise ArchiveError(f"layer digest mismatch: got {found}, expected {diff_id}")
            if below:
                sys_.unmount(str(target))
            self._commit(identifier, work / "upper", {"size": size, **used})
        finally:
            discard(work)

    @contextlib.contextmanager
    def merged(self, ids: Sequence[str]) -> Iterator[Path]:
        """Mount layers for the block, and yield the root of their files. Raises OSError."""
        work = Path(tempfile.mkdtemp(prefix=".", dir=self.directory))
        self.hold(ids)
        try:
            for name in ("upper", "work", "merged"):
                (work / name).mkdir()
            _mount_overlay([self.directory / layer for layer in ids], work)
            yield work / "merged"
        finally:
            discard(work)
            self.release(ids)

    def _commit(self, identifier: str, unpacked: Path, record: Mapping[str, int]) -> None:
        with self._lock:
            if self.size_of(identifier) is None:  # otherwise an import was faster
                self._unclaimed.add(identifier)
                discard(self.directory / identifier)  # a layer that a crash left without a record may be incomplete
                unpacked.rename(self.directory / identifier)
                write_json(self.directory / f"{identifier}.json", record)


def _mount_overlay(layers: Sequence[Path], work: Path) -> None:
    """Mount layers at `work/merged`.

    They are named by descriptors, because the kernel accepts only one page of options.
    """
    with contextlib.ExitStack() as stack:
        names = []
        for layer in layers:
            descriptor = stack.enter_context(descriptor_of(layer, os.O_PATH))
            names.append(f"/proc/self/fd/{descriptor}")
        rootfs.mount_overlay(work / "merged", rootfs.overlay_options(rootfs.lower_of(names), work))


def discard(path: Path) -> None:
    """Remove a file or tree of ours, unmounting what an import had mounted in it."""
    if path.is_dir() and not path.is_symlink():
        with contextlib.suppress(OSError):
            sys_.unmount(str(path / "merged"))
        try:
            remove_tree(path)
        except (OSError, RecursionError) as error:  # a stored tree may have any depth
            log.warning("image_files_not_removed", path=str(path), error=str(error))
    else:
        path.unlink(missing_ok=True)
