"""Image manifests, indexes and configurations, in the OCI and Docker formats. Their content is not trusted. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Self

from windlass_oci import platforms
from windlass_oci.archive import IMAGE_CONFIG_TYPES, MAX_LAYERS, is_attachment
from windlass_oci.formats import documents
from windlass_oci.registries.errors import RegistryError, quoted
from windlass_oci.registries.reference import DIGEST

INDEX_TYPE = "application/vnd.oci.image.index.v1+json"
MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
MEDIA_TYPES = (
    INDEX_TYPE,
    MANIFEST_TYPE,
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.docker.distribution.manifest.v2+json",
)
_PUSHED = {
    **documents.MANIFEST,
    "mediaType": str,
    "artifactType": str,
    "subject": documents.DESCRIPTOR,
    "annotations": documents.DESCRIPTOR["annotations"],
    "layers": [{**documents.DESCRIPTOR, "urls": [str]}],
}


@dataclass(frozen=True, slots=True)
class Descriptor:
    """Identifies a blob or a manifest."""

    digest: str
    size: int

    @classmethod
    def parse(cls, entry: Mapping[str, Any]) -> Self:
        """Read a descriptor. Its digest becomes part of a URL, so nothing else is accepted in its place."""
        digest = entry["digest"]
        size = entry.get("size", 0)
        if not DIGEST.fullmatch(digest) or size < 0:
            raise ValueError(f"invalid digest {digest!r} or size {size!r}")
        return cls(digest, size)


@dataclass(frozen=True, slots=True)
class Manifest:
    """The blobs of one platform's image. Layers are from the lowest up."""

    config: Descriptor
    layers: Sequence[Descriptor]


@dataclass(frozen=True, slots=True)
class Configuration:
    """An image's `config` table, the digest of each layer's uncompressed tar, and the platform of its label."""

    defaults: Mapping[str, Any]
    diff_ids: Sequence[str]
    platform: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class Contents:
    """What a manifest or an index refers to. A registry need not have the `external` layers, or the `subject`."""

    media_type: str
    blobs: Sequence[Descriptor] = ()
    manifests: Sequence[Descriptor] = ()
    external: Sequence[Descriptor] = ()
    subject: Descriptor | None = None
    artifact_type: str = ""
    annotations: Mapping[str, str] = field(default_factory=dict)


@contextmanager
def _validating(what: str) -> Iterator[None]:
    try:
        yield
    except (ValueError, KeyError) as error:
        why = f"it has no {error}" if isinstance(error, KeyError) else error
        raise RegistryError(f"the image's {what} is invalid: {quoted(why)}") from error


def _parse(data: bytes, shape: Mapping[str, Any]) -> Any:
    found = documents.parse(data, shape)
    if found.get("schemaVersion") == 1:
        raise RegistryError("the image has the obsolete Docker format schema 1; push it again with a current tool")
    return found


def _is_manifest(entry: Mapping[str, Any]) -> bool:
    """Return whether an entry of an index is a manifest or an index. BuildKit's cache lists layers there."""
    return (entry.get("mediaType") or MANIFEST_TYPE) in MEDIA_TYPES


def parse_manifest(data: bytes, machine: str = "") -> Manifest | Descriptor:
    """Return an image's manifest, or for an index the entry that suits `machine` best, by default this one."""
    with _validating("manifest"):
        found = _parse(data, {**documents.MANIFEST, "artifactType": str})
        if "manifests" in found:
            entries = [entry for entry in found["manifests"] if _is_manifest(entry)]
            if found["manifests"] and not entries:
                raise RegistryError("this is not a container image, but an index of other content, such as a cache")
            return _best_entry([entry for entry in entries if not is_attachment(entry)], machine)
        kind = found["config"].get("mediaType")
        if kind not in IMAGE_CONFIG_TYPES:
            kind = found.get("artifactType") or kind
            raise RegistryError(f"this is not a container image, but an artifact of type {quoted(kind)}")
        layers = found.get("layers") or ()
        if len(layers) > MAX_LAYERS:
            raise RegistryError(f"the image has {len(layers)} layers, and the limit is {MAX_LAYERS}")
        if any(str(layer.get("mediaType")).endswith("+encrypted") for layer in layers):
            raise RegistryError("the image has encrypted layers, which are not supported")
        return Manifest(Descriptor.parse(found["config"]), [Descriptor.parse(layer) for layer in layers])


def parse_contents(data: bytes) -> Contents:
    """Return all that a manifest or an index refers to. Raises ValueError, whose message is safe to print."""
    try:
        contents = _contents_of(data)
    except (ValueError, KeyError, RegistryError) as error:
        why = f"it has no {error}" if isinstance(error, KeyError) else error
        raise ValueError(f"the manifest is invalid: {quoted(why)}") from error
    if contents.media_type not in MEDIA_TYPES:
        raise ValueError(f"the media type {quoted(contents.media_type)} is not supported")
    return contents


def _contents_of(data: bytes) -> Contents:
    found = _parse(data, _PUSHED)
    is_index = "manifests" in found or found.get("mediaType") == INDEX_TYPE  # Go writes an empty list as null
    blobs = [] if is_index else [Descriptor.parse(found["config"])]
    manifests = []
    external = []
    for entry in found.get("manifests" if is_index else "layers", ()):
        if is_index and _is_manifest(entry):
            manifests.append(Descriptor.parse(entry))
        elif entry.get("urls") or ".nondistributable." in entry.get("mediaType", ""):
            external.append(Descriptor.parse(entry))
        else:
            blobs.append(Descriptor.parse(entry))
    media_type = found.get("mediaType") or (INDEX_TYPE if is_index else MANIFEST_TYPE)
    subject = Descriptor.parse(found["subject"]) if "subject" in found else None
    artifact_type = found.get("artifactType") or found.get("config", {}).get("mediaType", "")
    return Contents(media_type, blobs, manifests, external, subject, artifact_type, found.get("annotations", {}))


def _best_entry(entries: Sequence[Mapping[str, Any]], machine: str) -> Descriptor:
    def preference(entry: Mapping[str, Any]) -> tuple[int, str] | None:
        return platforms.preference(entry.get("platform") or {}, machine)

    usable = [entry for entry in entries if preference(entry) is not None]
    if not usable:
        raise _wrong_platform([entry["platform"] for entry in entries], machine)
    # An entry without a platform may be for any, so it is the last resort.
    best = min(usable, key=lambda entry: (not entry.get("platform"), preference(entry)))
    return Descriptor.parse(best)


def parse_configuration(data: bytes, manifest: Manifest, *, check_platform: bool) -> Configuration:
    """Return the configuration of a manifest's image. Without `check_platform`, its label is ignored.

    Another architecture is no error, because cross-built images often have that of their builder.
    """
    with _validating("configuration"):
        found = documents.parse(data, documents.CONFIGURATION)
        diff_ids = found.pop("rootfs").get("diff_ids") or ()
        platform = found if check_platform else {}
        if platforms.preference({"os": platform.get("os")}) is None:
            raise _wrong_platform([platform])
        if len(diff_ids) != len(manifest.layers) or not all(map(DIGEST.fullmatch, diff_ids)):
            raise ValueError(f"it does not have a digest for each of the {len(manifest.layers)} layers")
        return Configuration(documents.defaults_of(data), diff_ids, platform)


def _wrong_platform(offered: Sequence[Mapping[str, Any]], machine: str = "") -> RegistryError:
    names = quoted(", ".join(sorted({platforms.describe(platform) for platform in offered}))) or "none"
    wanted = platforms.native(machine) if machine else f"this node's platform {platforms.native()}"
    return RegistryError(f"the image is not built for {wanted}; it has {names}")
