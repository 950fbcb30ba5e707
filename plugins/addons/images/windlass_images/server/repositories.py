"""The images of a namespace: their PushedImages and their blobs. The caller has authorized each operation."""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from windlass import AlreadyExistsError, ConflictError, NotFoundError, Obj, TooLargeError, UnavailableError
from windlass.apis.resources import NAMESPACES
from windlass.clock import rfc3339
from windlass.objects import annotations_of
from windlass.plugin.apiserver import ServerContext
from windlass_images.image import digest_of
from windlass_images.imported.names import IMPORTED_NAME, is_imported
from windlass_images.references import ARCHITECTURES, PUSHED_IMAGES, PushedReference
from windlass_images.server.blobs import Blobs, on_disk
from windlass_images.server.catalog import Catalog
from windlass_images.server.errors import InvalidContentError, QuotaError, ShortageError, UnknownContentError
from windlass_images.server.kinds import SUBJECT, reference_of
from windlass_images.server.manifests import MAX_MANIFEST_BYTES, architectures_of, contents_of
from windlass_images.server.reclaiming import Reclaimer
from windlass_images.server.released import history_after_push
from windlass_images.server.replicas import Replicas
from windlass_images.server.uploads import as_chunks, receive
from windlass_images.server.usage import find_references
from windlass_oci.content import Contents, Descriptor

MAX_BLOBS = 1000
"""For one image with all its platforms. A PushedImage lists them."""
MAX_INDEXED_BYTES = 32 << 20
"""For all manifests below one index, because a push parses each."""
MAX_RECORDS = 2000
"""For each namespace, because the store keeps them in memory."""


@dataclass(frozen=True, slots=True)
class Repositories:
    """All repositories of one namespace, which share their blobs. Every method raises ApiError."""

    server: ServerContext
    namespace: str
    blobs: Blobs

    @classmethod
    async def of(cls, server: ServerContext, root: Path, namespace: str) -> Repositories:
        """Return those of an existing namespace."""
        found = server.reader.get("namespaces", "", namespace) or await server.client.get(NAMESPACES, namespace)
        return cls(server, namespace, Blobs(root, found["metadata"]["uid"], server.config))

    @property
    def _replicas(self) -> Replicas:
        return self.server.shared(Replicas)

    @property
    def _reclaimer(self) -> Reclaimer:
        return Reclaimer(self.server, self.blobs.root)

    async def with_space[T](self, write: Callable[..., T], *arguments: Any) -> T:
        """Make a blocking call that takes space. If there is none, remove unused images, and try again."""
        while True:
            try:
                return await on_disk(write, *arguments)
            except ShortageError as error:
                if not await self._reclaimer.free_bytes([self.namespace], error.missing_bytes, error.cause):
                    raise

    async def record(self, reference: PushedReference) -> Obj | None:
        """Return the current PushedImage of a tag or a digest."""
        try:
            return await self.server.client.get(PUSHED_IMAGES, reference.record_name, self.namespace)
        except NotFoundError:
            return None

    async def records(self, name: str) -> list[Obj]:
        """Return the PushedImages of a repository."""
        listed = await self.server.client.list(PUSHED_IMAGES, self.namespace)
        return [record for record in listed["items"] if record["spec"]["repository"] == name]

    async def referrers(self, subject: PushedReference, after: str) -> AsyncIterator[Obj]:
        """Yield the descriptors of the manifests that are about a digest, in the order of their own digests."""
        records = await self.records(subject.name)
        found = {
            record["spec"]["digest"] for record in records if annotations_of(record).get(SUBJECT) == subject.digest
        }
        for digest in sorted(digest for digest in found if digest > after):
            manifest = await self._read_document(digest)
            contents = await on_disk(contents_of, manifest)
            entry = {"mediaType": contents.media_type, "digest": digest, "size": len(manifest)}
            optional = {"artifactType": contents.artifact_type, "annotations": contents.annotations}
            yield entry | {key: value for key, value in optional.items() if value}

    async def blob_file(self, digest: str) -> Path:
        """Return a blob's file, after fetching it from another server if necessary."""
        missing = await self._replicas.fetch(self.blobs, [digest])
        if not missing:
            return self.blobs.path(digest)
        records = self.server.reader.list(PUSHED_IMAGES.qualified, self.namespace)
        if any(digest in record["spec"]["blobs"] for record in records):
            raise UnavailableError(
                f"no running control plane has blob {digest}; start the others, or push the image again"
            )
        raise UnknownContentError("BLOB_UNKNOWN", f"blob {digest} not found")

    async def read_manifest(self, reference: PushedReference) -> bytes:
        """Return a manifest or an index."""
        record = await self.record(reference)
        if record:
            return await self._read_document(record["spec"]["digest"])
        # An index keeps the manifests of its platforms after their own PushedImages have been collected.
        if self.server.shared(Catalog).count(f"{self.namespace}/{reference.name}@{reference.digest}"):
            return await self._read_document(reference.digest)
        message = f"image {reference} not found; push it with `windlass images push -n {self.namespace}`"
        raise UnknownContentError("MANIFEST_UNKNOWN", message)

    async def _read_document(self, digest: str) -> bytes:
        path = await self.blob_file(digest)
        if (await on_disk(path.stat)).st_size > MAX_MANIFEST_BYTES:
            raise InvalidContentError("MANIFEST_INVALID", f"blob {digest} is too large for a manifest")
        return await on_disk(path.read_bytes)

    async def push(self, reference: PushedReference, manifest: bytes, contents: Contents) -> str:
        """Store a manifest whose blobs are uploaded, replicate them, and publish it. Return its digest."""
        digest = digest_of(manifest)
        if reference.digest not in ("", digest):
            raise InvalidContentError("DIGEST_INVALID", f"manifest {reference.digest} has the digest {digest}")
        sizes = {digest: len(manifest)} | await self._gather(contents)
        total = sum(sizes.values())
        limit = self.server.config["max_image_bytes"]
        if total > limit:
            raise TooLargeError(f"the image has {total} bytes, and `max_image_bytes` is {limit}")
        is_full = self.server.shared(Catalog).count(self.namespace) >= MAX_RECORDS
        if is_full and not await self._reclaimer.free_records(self.namespace, QuotaError.cause):
            raise TooLargeError(
                f"the namespace has {MAX_RECORDS} tags and digests; delete some with `windlass images delete`"
            )
        stored = await on_disk(self.blobs.renew, [digest])
        if not stored:
            upload = await self.with_space(self.blobs.start_upload)
            await receive(upload, as_chunks(manifest), digest, self.with_space)
        await self._replicas.replicate(self.blobs, list(sizes))
        pushed_at = rfc3339(self.server.clock.now())
        spec = {"digest": digest, "sizeBytes": total, "blobs": list(sizes), "pushedAt": pushed_at}
        annotations = {SUBJECT: contents.subject.digest} if contents.subject else {}
        if is_imported(reference) and IMPORTED_NAME in contents.annotations:
            annotations[IMPORTED_NAME] = contents.annotations[IMPORTED_NAME]
        architectures = await self._architectures(manifest, contents)
        if architectures:
            annotations[ARCHITECTURES] = ",".join(architectures)
        for published in dict.fromkeys((reference.pinned(digest), reference)):
            await self._write_record(published, spec, annotations)
        return digest

    async def _architectures(self, manifest: bytes, contents: Contents) -> list[str]:
        if contents.manifests:
            return await on_disk(architectures_of, manifest)
        if not contents.blobs or contents.blobs[0].size > MAX_MANIFEST_BYTES:
            return []
        return await on_disk(architectures_of, await self._read_document(contents.blobs[0].digest))

    async def _gather(self, contents: Contents) -> dict[str, int]:
        """Return the size of every blob below a manifest or an index. They are all on this server afterwards."""
        sizes: dict[str, int] = {}
        manifests: dict[str, int] = {}
        followed: set[str] = set()
        while True:
            entries = [*contents.blobs, *contents.manifests]
            sizes |= {entry.digest: entry.size for entry in entries}
            if len(sizes) + len(contents.external) > MAX_BLOBS:
                raise TooLargeError(f"the image has more than {MAX_BLOBS} blobs")
            await self._check_uploaded(entries)
            external = {entry.digest for entry in contents.external}
            if external:  # they are kept if they were uploaded
                await self._replicas.fetch(self.blobs, external)
                sizes |= await on_disk(self.blobs.renew, external)
            manifests |= {entry.digest: entry.size for entry in contents.manifests}
            if sum(manifests.values()) > MAX_INDEXED_BYTES:
                raise TooLargeError(f"the index's manifests have more than {MAX_INDEXED_BYTES} bytes; split it")
            digest = min(manifests.keys() - followed, default="")
            if not digest:
                return sizes
            followed.add(digest)
            contents = await on_disk(contents_of, await self._read_document(digest))

    async def _check_uploaded(self, entries: Sequence[Descriptor]) -> None:
        digests = {entry.digest for entry in entries}
        await self._replicas.fetch(self.blobs, digests)  # a load balancer may have sent them to another server
        stored = await on_disk(self.blobs.renew, digests)
        for entry in entries:
            if entry.digest not in stored:
                raise InvalidContentError("MANIFEST_BLOB_UNKNOWN", f"blob {entry.digest} was not uploaded; push again")
            if entry.size != stored[entry.digest]:
                message = f"blob {entry.digest} has {stored[entry.digest]} bytes, but the manifest states {entry.size}"
                raise InvalidContentError("MANIFEST_INVALID", message)

    async def _write_record(self, reference: PushedReference, spec: Obj, annotations: Mapping[str, str]) -> None:
        """Replace a PushedImage. That clears `unusedSince`, so a collection that is under way cannot delete it."""
        tag = {"tag": reference.tag} if reference.tag else {}
        replaced = await self.record(reference) if reference.tag else None
        if replaced is not None:
            annotations = {**annotations, **await history_after_push(self.server.client, reference, replaced, spec)}
        metadata = {"name": reference.record_name, "namespace": self.namespace, "annotations": dict(annotations)}
        record = {"metadata": metadata, "spec": {**spec, **tag, "repository": reference.name}}
        try:
            await self.server.client.update(PUSHED_IMAGES, record)
        except AlreadyExistsError, ConflictError:  # another push has created it meanwhile
            await self.server.client.update(PUSHED_IMAGES, record)

    async def delete(self, reference: PushedReference, *, force: bool) -> None:
        """Delete a digest with all its tags, or a tag, and with the last tag its digest unless that is in use."""
        record = await self.record(reference)
        if record is None:
            raise UnknownContentError("MANIFEST_UNKNOWN", f"image {reference} not found")
        pinned = reference.pinned(record["spec"]["digest"])
        records = await self.records(reference.name)
        names = {reference_of(other) for other in records if other["spec"]["digest"] == pinned.digest}
        used = await find_references(self.server.client, self.namespace)
        keeps_digest = reference.tag and (pinned in used or names - {reference, pinned})
        deleted = {reference} if keeps_digest else names
        if deleted & used and not force:
            raise ConflictError(
                f"a workload, an old revision or a release uses {reference}; to delete it anyway, pass --force"
            )
        for name in deleted:
            with suppress(NotFoundError):
                await self.server.client.delete(PUSHED_IMAGES, name.record_name, self.namespace)
