"""Checks a pushed manifest or index. Its content is not trusted. Pure."""

from windlass_images.references import DIGEST
from windlass_images.server.errors import InvalidContentError
from windlass_oci.content import Contents, parse_contents

MAX_MANIFEST_BYTES = 4 << 20


def contents_of(data: bytes) -> Contents:
    """Read a manifest or an index. Raises InvalidContentError."""
    try:
        contents = parse_contents(data)
    except ValueError as error:
        raise InvalidContentError("MANIFEST_INVALID", str(error)) from error
    entries = (*contents.blobs, *contents.manifests, *contents.external, contents.subject)
    if not all(DIGEST.fullmatch(entry.digest) for entry in entries if entry):
        raise InvalidContentError("MANIFEST_INVALID", "the manifest has a digest that is not sha256")
    return contents
