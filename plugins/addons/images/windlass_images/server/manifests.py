"""Checks a pushed manifest or index. Its content is not trusted. Pure."""

import re
from contextlib import suppress

import orjson

from windlass_images.references import DIGEST
from windlass_images.server.errors import InvalidContentError
from windlass_oci import platforms
from windlass_oci.content import Contents, parse_contents

MAX_MANIFEST_BYTES = 4 << 20
ARCHITECTURE = re.compile(r"[a-z0-9_]{1,20}")
MAX_ARCHITECTURES = 32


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


def architectures_of(document: bytes) -> list[str]:
    """Return the architectures that an index or a configuration names, or none if it may be for any."""
    with suppress(ValueError, TypeError, KeyError):
        found = orjson.loads(document)
        specs = [entry["platform"] for entry in found["manifests"]] if "manifests" in found else [found]
        # Attestations have the system `unknown`.
        names = {spec["architecture"] for spec in specs if "os" not in spec or spec["os"] == "linux"}
        if len(names) <= MAX_ARCHITECTURES and all(map(ARCHITECTURE.fullmatch, names)):
            return sorted({platforms.native(platforms.machine_of(name)).removeprefix("linux/") for name in names})
    return []
