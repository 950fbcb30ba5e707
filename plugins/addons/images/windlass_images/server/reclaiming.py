"""Removes tagged images when space is short. They must have been unused for `keep_unused_seconds`.

Nothing is removed unless that ends the shortage. A push removes only images of its own namespace.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from windlass import ApiError, ConflictError, NotFoundError, Obj
from windlass.apis.resources import EVENTS, NAMESPACES
from windlass.clock import expiry_time, rfc3339
from windlass.logs import get_logger
from windlass.plugin.apiserver import ServerContext
from windlass_images.references import PUSHED_IMAGES, PushedReference
from windlass_images.remote import REPLICATION_SECONDS
from windlass_images.server.blobs import Blobs, on_disk
from windlass_images.server.kinds import reference_of
from windlass_images.server.usage import find_references, imported_tags, pinned_of, used_records

PUSH_SECONDS = 2 * REPLICATION_SECONDS
"""How long an untouched file may still belong to a push."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class _Candidate:
    """An unused digest and its tags. `freed_bytes` are those that only it and earlier candidates need."""

    blobs: Blobs
    records: Sequence[Obj]
    freed_bytes: int

    @property
    def namespace(self) -> str:
        return str(self.records[0]["metadata"]["namespace"])


def _unused_first(records: Sequence[Obj]) -> tuple[str, str]:
    """Return the sort key of an image: the longest unused first, and of those the oldest."""
    unused_since = max(record["spec"]["unusedSince"] for record in records)
    return unused_since, max(record["spec"].get("pushedAt", "") for record in records)


def _listed_blobs(records: Iterable[Obj]) -> Counter[str]:
    return Counter(digest for record in records for digest in record["spec"]["blobs"])


def _choose(candidates: Sequence[_Candidate], missing_bytes: int) -> list[_Candidate]:
    """Return the candidates that free enough, or none. Each is spared if the longer unused ones suffice without it."""
    surplus = sum(candidate.freed_bytes for candidate in candidates) - missing_bytes
    if surplus < 0:
        return []
    chosen = []
    for candidate in sorted(candidates, key=lambda one: _unused_first(one.records))[::-1]:
        if candidate.freed_bytes <= surplus:
            surplus -= candidate.freed_bytes
        else:
            chosen.append(candidate)
    return chosen[::-1]


class Reclaimer:
    """Frees space on one server. The others follow with their next sweep. Every method raises ApiError and OSError."""

    def __init__(self, server: ServerContext, root: Path) -> None:
        self._server = server
        self._root = root

    async def free_bytes(self, namespaces: Iterable[str], missing_bytes: int, cause: str) -> bool:
        """Remove the images that have been unused for longest, to free that many bytes. Return whether any was."""
        candidates = []
        for namespace in namespaces:
            with suppress(NotFoundError):
                found, unlisted_bytes = await self._survey(namespace)
                candidates += found
                missing_bytes -= unlisted_bytes  # the next sweep frees them
        removed = [await self._remove(candidate, cause) for candidate in _choose(candidates, missing_bytes)]
        return any(removed)

    async def free_records(self, namespace: str, cause: str) -> bool:
        """Remove the image that has been unused for longest. Return whether there was one."""
        candidates, _ = await self._survey(namespace)
        return bool(candidates) and await self._remove(candidates[0], cause)

    async def _records(self, namespace: str) -> list[Obj]:
        return list((await self._server.client.list(PUSHED_IMAGES, namespace))["items"])

    def _cutoff(self) -> float:
        return self._server.clock.now().timestamp() - PUSH_SECONDS

    async def _survey(self, namespace: str) -> tuple[list[_Candidate], int]:
        """Return a namespace's candidates in their order, and the size of the files that no image needs."""
        owner = (await self._server.client.get(NAMESPACES, namespace))["metadata"]["uid"]
        blobs = Blobs(self._root, owner, self._server.config)
        sizes: Mapping[str, int] = await on_disk(blobs.sizes_before, self._cutoff())
        records = await self._records(namespace)
        listed = _listed_blobs(records)
        unlisted_bytes = sum(size for digest, size in sizes.items() if digest not in listed)
        candidates = []
        for image in sorted(await self._removable(namespace, records), key=_unused_first):
            own = _listed_blobs(image)
            freed_bytes = sum(sizes.get(digest, 0) for digest in own if own[digest] == listed[digest])
            listed -= own
            candidates.append(_Candidate(blobs, image, freed_bytes))
        return candidates, unlisted_bytes

    async def _removable(self, namespace: str, records: Sequence[Obj]) -> list[list[Obj]]:
        """Return the PushedImages of each digest that has been unused for long enough, and still is."""
        limit = rfc3339(expiry_time(self._server.clock, self._server.config["keep_unused_seconds"]))
        recent = {
            reference_of(record)
            for record in records
            if not record["spec"].get("unusedSince") or record["spec"]["unusedSince"] > limit
        }
        if len(recent) == len(records):
            return []
        references = recent | imported_tags(records) | await find_references(self._server.client, namespace)
        kept = set(map(pinned_of, used_records(records, references)))
        images: dict[PushedReference, list[Obj]] = defaultdict(list)
        for record in records:
            if pinned_of(record) not in kept:
                images[pinned_of(record)].append(record)
        return list(images.values())

    async def _remove(self, candidate: _Candidate, cause: str) -> bool:
        """Delete an image and its files, unless it has been pushed or used meanwhile."""
        namespace = candidate.namespace
        if used_records(candidate.records, await find_references(self._server.client, namespace)):
            return False
        for record in sorted(candidate.records, key=lambda record: not record["spec"].get("tag")):  # the digest last
            metadata = record["metadata"]
            try:
                await self._server.client.delete(
                    PUSHED_IMAGES, metadata["name"], namespace, resource_version=metadata["resourceVersion"]
                )
            except ConflictError, NotFoundError:
                return False
            if record["spec"].get("tag"):
                await self._report(record, cause)
        cutoff = self._cutoff()  # first: a later push has newer files
        unneeded = _listed_blobs(candidate.records).keys() - _listed_blobs(await self._records(namespace))
        await on_disk(candidate.blobs.remove, unneeded, cutoff)
        return True

    async def _report(self, record: Obj, cause: str) -> None:
        image = str(reference_of(record))
        unused_since = record["spec"]["unusedSince"]
        log.warning("image_removed_for_space", image=image, unused_since=unused_since, cause=cause)
        metadata = record["metadata"]
        now = rfc3339(self._server.clock.now())
        involved = {key: metadata[key] for key in ("name", "namespace", "uid")}
        event = {
            "metadata": {"generateName": f"{metadata['name']}."},
            "involvedObject": {"apiVersion": PUSHED_IMAGES.api_version, "kind": "PushedImage", **involved},
            "type": "Warning",
            "reason": "ImageRemoved",
            "message": f"Removed {image}, which was unused since {unused_since}, because {cause}",
            "source": {"component": "registry"},
            "firstTimestamp": now,
            "lastTimestamp": now,
            "count": 1,
        }
        with suppress(ApiError):  # the log has it
            await self._server.client.create(EVENTS, event, metadata["namespace"])
