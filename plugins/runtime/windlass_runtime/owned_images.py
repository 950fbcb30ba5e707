"""The record of the images that Windlass added to a daemon, which it may share with the machine's users.

Only recorded images may be garbage collected. In case of doubt an image is kept: an interrupted import, a lost record
or a failed write costs disk space, but never a user's image.
"""

import json
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass.plugin.interfaces.runtime import Image

Tags = Mapping[str, Sequence[str]]
"""The tags of images, by image id."""
log = get_logger(__name__)


def is_new(before: Tags, image: Image) -> bool:
    """Return whether a pull has added an image or a tag. With `imagePullPolicy: Always`, most pulls add nothing."""
    return image.id not in before or not set(image.repo_tags).issubset(before[image.id])


class OwnedImages:
    """The ids of the images that Windlass added, with the tags that it gave them. Without a path nothing is stored."""

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._tags = self._read()

    def ids(self) -> set[str]:
        """Return the ids of all recorded images."""
        return set(self._tags)

    def is_collectable(self, image_id: str, tags: Sequence[str]) -> bool:
        """Return whether Windlass added an image and every tag that it now has."""
        return image_id in self._tags and self._tags[image_id].issuperset(tags)

    def add(self, before: Tags, loaded: Tags) -> None:
        """Record a pull or an import.

        `before` is every image that the daemon had, `loaded` what the operation named.
        """
        users_tags = {tag for i, tags in before.items() for tag in tags if tag not in self._tags.get(i, ())}
        added = {
            image_id: self._tags.get(image_id, set()) | (set(tags) - users_tags)
            for image_id, tags in loaded.items()
            if image_id not in before or image_id in self._tags
        }
        self._store(self._tags | added)

    def forget(self, image_ids: Iterable[str]) -> None:
        """Forget removed images. If a user adds one again, it belongs to the user."""
        gone = set(image_ids)
        self._store({image_id: tags for image_id, tags in self._tags.items() if image_id not in gone})

    def _read(self) -> dict[str, set[str]]:
        try:
            stored = json.loads(self._path.read_bytes()) if self._path else {}
            return {image_id: set(tags) for image_id, tags in stored.items()}
        except FileNotFoundError:
            return {}
        except (OSError, ValueError, TypeError, AttributeError) as error:
            log.warning("image_record_unreadable", path=str(self._path), error=str(error))
            return {}

    def _store(self, tags: dict[str, set[str]]) -> None:
        changed = tags != self._tags
        self._tags = tags
        if not changed or self._path is None:
            return
        try:
            write_atomically(self._path, json.dumps({image_id: sorted(names) for image_id, names in tags.items()}))
        except OSError as error:
            log.warning("image_record_not_written", path=str(self._path), error=str(error))
