"""The user's cache of base images and layers. Files are replaced atomically, so builds can share it. Blocks."""

import json
import os
import shutil
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from windlass.plugin.hostfs.files import write_atomically
from windlass_images.image import Blob, Layer, blob_path, canonical_json, digest_of

FORMAT = 1
"""Part of every key. Increase it when the same key would give other content."""
UNUSED_SECONDS = 30 * 24 * 3600


@dataclass(frozen=True, slots=True)
class Entry:
    """Blobs in the cache's directory, and JSON values that describe them."""

    blobs: Sequence[Blob] = ()
    facts: Mapping[str, Any] = field(default_factory=dict)

    @property
    def layers(self) -> dict[str, Layer]:
        """The layers by name, for an entry whose fact `diff_ids` names each blob."""
        named = zip(self.blobs, self.facts["diff_ids"], strict=True)
        return {name: Layer(blob, diff_id) for blob, (name, diff_id) in named}


def default_directory() -> Path:
    """Return the user's cache directory. Under sudo it is root's, since the user could not replace root's files."""
    if os.geteuid() == 0 and "SUDO_UID" in os.environ:
        return Path("~root/.cache/windlass/builds").expanduser()
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "windlass", "builds")


class Cache:
    """Entries by key, which is any JSON value."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.directory = directory.resolve()  # uv writes paths that lead out of it with `..`

    def load(self, key: object) -> Entry | None:
        """Return an entry and mark it as used, or return None if any part of it is missing or damaged."""
        try:
            record = json.loads(self._record_path(key).read_bytes())
            blobs = [Blob(digest, size, blob_path(self.directory, digest)) for digest, size in record["blobs"]]
            if any(blob.path.stat().st_size != blob.size for blob in blobs):
                return None
            for path in (self._record_path(key), *(blob.path for blob in blobs)):
                os.utime(path)
        except OSError, ValueError:
            return None
        return Entry(blobs, record["facts"])

    def save(self, key: object, entry: Entry) -> Entry:
        """Store and return an entry. The cache grows only here, so this also removes what has long been unused."""
        record = {"blobs": [(blob.digest, blob.size) for blob in entry.blobs], "facts": entry.facts}
        write_atomically(self._record_path(key), canonical_json(record))
        self._remove_unused()
        return entry

    def _record_path(self, key: object) -> Path:
        return blob_path(self.directory, digest_of(canonical_json([FORMAT, key]))).with_suffix(".json")

    def _remove_unused(self) -> None:
        oldest = time.time() - UNUSED_SECONDS
        for path in self.directory.iterdir():
            with suppress(FileNotFoundError):  # another build has removed it
                if path.lstat().st_mtime >= oldest:
                    continue
                if path.is_dir():  # the scratch directory of a killed build
                    shutil.rmtree(path)
                else:
                    path.unlink()
