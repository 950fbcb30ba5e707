"""Checks a pushed manifest or index. Its content is not trusted. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass

from windlass import RuntimeDriverError
from windlass_images.image import MANIFEST_TYPE
from windlass_images.references import DIGEST
from windlass_images.server.errors import InvalidContentError
from windlass_oci.formats import documents
from windlass_oci.registries.errors import quoted
from windlass_oci.registries.manifests import MEDIA_TYPES, Descriptor, Manifest, parse_manifest

MAX_MANIFEST_BYTES = 256 << 10
INDEX_TYPE = "application/vnd.oci.image.index.v1+json"


@dataclass(frozen=True, slots=True)
class Contents:
    """What a manifest or an index refers to."""

    media_type: str
    blobs: Sequence[Descriptor] = ()
    manifests: Sequence[Descriptor] = ()


def contents_of(data: bytes) -> Contents:
    """Read a manifest or an index. Raises InvalidContentError."""
    try:
        contents = _parse(data)
    except (ValueError, KeyError, RuntimeDriverError) as error:
        why = f"it has no {error}" if isinstance(error, KeyError) else error
        raise InvalidContentError("MANIFEST_INVALID", f"the manifest is invalid: {quoted(why)}") from error
    if contents.media_type not in MEDIA_TYPES:
        raise InvalidContentError("MANIFEST_INVALID", f"the media type {quoted(contents.media_type)} is not supported")
    if not all(DIGEST.fullmatch(entry.digest) for entry in (*contents.blobs, *contents.manifests)):
        raise InvalidContentError("MANIFEST_INVALID", "the manifest has a digest that is not sha256")
    return contents


def _parse(data: bytes) -> Contents:
    found = documents.parse(data, {**documents.MANIFEST, "mediaType": str})
    if "manifests" in found:
        entries = [Descriptor.parse(entry) for entry in found["manifests"]]
        return Contents(found.get("mediaType") or INDEX_TYPE, manifests=entries)
    manifest = parse_manifest(data)
    assert isinstance(manifest, Manifest)
    return Contents(found.get("mediaType") or MANIFEST_TYPE, blobs=[manifest.config, *manifest.layers])
