"""Fetches the blobs that this server lacks, deletes unused images, and removes the files that no image needs.

Every API server does all three. Its writes are conditional, and it removes only its own files.
"""

import math
from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from windlass import ApiError, ConflictError, NotFoundError, Obj
from windlass.apis.resources import NAMESPACES
from windlass.client import list_pages
from windlass.clock import Age, Ages, housekeeping, rfc3339
from windlass.logs import get_logger
from windlass.plugin.apiserver import ServerContext
from windlass_images.references import PUSHED_IMAGES
from windlass_images.remote import STALL_SECONDS
from windlass_images.server.blobs import Blobs, check_reserve, on_disk
from windlass_images.server.errors import NoSpaceError
from windlass_images.server.kinds import reference_of
from windlass_images.server.reclaiming import PUSH_SECONDS, Reclaimer
from windlass_images.server.replicas import Replicas
from windlass_images.server.tags import chosen_tags
from windlass_images.server.usage import find_references, imported_tags, used_records

CATCH_UP_SECONDS = 30.0
COLLECT_SECONDS = 300.0
log = get_logger(__name__)


class Maintenance:
    """The background work of one server."""

    def __init__(self, server: ServerContext, root: Path) -> None:
        self._server = server
        self._root = root
        self._missing_count = 0
        self._ages = Ages(server.clock)

    async def run(self) -> None:
        """Run until cancelled."""
        clock = self._server.clock
        collect_at = -math.inf
        # After a disaster, a server may run on the wrong backup until the right one is restored.
        sweep_from = clock.monotonic() + PUSH_SECONDS
        complete_at_change = -1  # the cache's change counter when this server last had all blobs
        while True:
            change, _ = self._server.reader.changed(PUSHED_IMAGES.qualified, complete_at_change)
            is_due = clock.monotonic() >= collect_at
            try:
                if is_due:
                    collect_at = clock.monotonic() + COLLECT_SECONDS
                    await self.collect()
                if is_due and clock.monotonic() >= sweep_from:
                    await self.sweep()
                    await self.restore_reserve()
                if is_due or change != complete_at_change:
                    complete_at_change = change if await self.catch_up() else -1
            except (ApiError, OSError) as error:
                log.warning("image_maintenance_failed", error=str(error))
            await housekeeping(clock).sleep(CATCH_UP_SECONDS)

    async def _records_by_namespace(self) -> dict[str, list[Obj]]:
        """Read through the client, which waits until the cache is current. A sweep must not miss a PushedImage."""
        grouped = defaultdict(list)
        async for page in list_pages(self._server.client, PUSHED_IMAGES):
            for record in page["items"]:
                grouped[record["metadata"]["namespace"]].append(record)
        return grouped

    async def _needed_blobs(self) -> dict[str, set[str]]:
        """Return the digests that the PushedImages list, by the UID of their namespace."""
        needed = {}
        for namespace, records in (await self._records_by_namespace()).items():
            with suppress(NotFoundError):
                owner = (await self._server.client.get(NAMESPACES, namespace))["metadata"]["uid"]
                needed[owner] = {digest for record in records for digest in record["spec"]["blobs"]}
        return needed

    async def catch_up(self) -> bool:
        """Fetch the missing blobs, and return whether this server has all."""
        problems = {}
        for owner, digests in (await self._needed_blobs()).items():
            blobs = Blobs(self._root, owner, self._server.config)
            for digest in await on_disk(blobs.missing, digests):
                try:
                    if await self._server.shared(Replicas).fetch(blobs, [digest]):
                        problems[digest] = "no running API server has it"
                except ApiError as error:  # a damaged or large blob must not keep the others from being copied
                    problems[digest] = str(error)
        if problems and len(problems) != self._missing_count:
            digest, problem = min(problems.items())
            log.warning("image_blobs_missing", count=len(problems), example=digest, error=problem)
        self._missing_count = len(problems)
        return not problems

    async def sweep(self) -> None:
        """Remove abandoned uploads, and the blobs of deleted images and namespaces."""
        now = self._server.clock.now().timestamp()  # first: a later push has newer files
        needed = await self._needed_blobs()
        for directory in await on_disk(lambda: list(self._root.glob("*/"))):
            blobs = Blobs(self._root, directory.name, self._server.config)
            if await on_disk(blobs.is_receiving, now - STALL_SECONDS, now + PUSH_SECONDS):
                continue  # on a slow link, the first layers of a push can be older than any limit
            freed = await on_disk(blobs.sweep, needed.get(blobs.owner, ()), now - PUSH_SECONDS)
            if freed:
                log.info("image_blobs_removed", namespace_uid=blobs.owner, bytes=freed)

    async def restore_reserve(self) -> None:
        """Remove unused images if that gives the disk its reserve back."""
        try:
            with suppress(FileNotFoundError):  # this server has no files
                await on_disk(check_reserve, self._root, self._server.config["reserve_bytes"])
        except NoSpaceError as error:
            namespaces = await self._records_by_namespace()
            await Reclaimer(self._server, self._root).free_bytes(namespaces, error.missing_bytes, error.cause)

    async def collect(self) -> None:
        """Mark the images that nothing refers to. After long enough, delete those without a tag that a user chose."""
        age = self._ages.of("unusedSince")
        for namespace, records in (await self._records_by_namespace()).items():
            try:
                await self._collect_in(namespace, records, age)
            except ApiError as error:
                log.warning("images_not_collected", namespace=namespace, error=str(error))

    async def _collect_in(self, namespace: str, records: Sequence[Obj], age: Age) -> None:
        references = await find_references(self._server.client, namespace)
        references |= imported_tags(records)
        used = {record["metadata"]["name"] for record in used_records(records, references)}
        kept = {record["metadata"]["name"] for record in used_records(records, chosen_tags(records))}
        for record in records:
            name = record["metadata"]["name"]
            with suppress(ConflictError, NotFoundError):  # it was pushed again, or another server was faster
                await self._update(record, age, is_used=name in used, is_kept=name in kept)

    async def _update(self, record: Obj, age: Age, *, is_used: bool, is_kept: bool) -> None:
        client = self._server.client
        name = record["metadata"]["name"]
        namespace = record["metadata"]["namespace"]
        version = record["metadata"]["resourceVersion"]
        unused_since = record["spec"].get("unusedSince")
        is_mark_wrong = is_used == bool(unused_since)
        if is_mark_wrong:
            unused_since = None if is_used else rfc3339(self._server.clock.now())
            patch = {"metadata": {"resourceVersion": version}, "spec": {"unusedSince": unused_since}}
            await client.patch(PUSHED_IMAGES, name, patch, namespace)
        # A new mark is measured too, because the clock may jump before the next round.
        if unused_since and not is_kept and age(unused_since) >= self._server.config["keep_unused_seconds"]:
            await client.delete(PUSHED_IMAGES, name, namespace, resource_version=version)
            log.info("image_collected", image=str(reference_of(record)))
