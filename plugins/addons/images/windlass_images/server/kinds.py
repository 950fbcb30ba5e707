"""The kind PushedImage."""

from windlass import Obj
from windlass.kinds import (
    AGE,
    ApiObject,
    Column,
    FieldError,
    Int,
    KindDefinition,
    ListOf,
    Nested,
    ObjectSchema,
    Str,
    Strategy,
    Time,
    invalid,
)
from windlass_images.references import DIGEST, PUSHED_IMAGES, PushedReference

OPENAPI_PREFIX = "dev.windlass.images.v1"
SUBJECT = "images.windlass.dev/subject"
"""The digest that a signature or attestation is about. It is an annotation, since older servers drop new fields."""


class PushedImageSpec(ObjectSchema):
    """A tag or a digest, and its content."""

    openapi_prefix = OPENAPI_PREFIX

    repository = Str("Name of the image within its namespace.", required=True)
    tag = Str("The tag. If empty, the object stands for the digest.")
    digest = Str("Digest of the manifest or index.", required=True)
    size_bytes = Int("Total size of the blobs.", bits=64)
    blobs = ListOf("Digests of all manifests, configurations and layers.", Str(""), required=True)
    pushed_at = Time("When it was last pushed.")
    unused_since = Time("Since when no workload of the namespace has referred to it.")


class PushedImage(ApiObject):
    """A tag or a digest in the cluster's registry. A push writes it."""

    openapi_prefix = OPENAPI_PREFIX

    spec = Nested("The image.", PushedImageSpec, required=True)


def reference_of(record: Obj) -> PushedReference:
    """Return the tag or the digest that a PushedImage stands for."""
    spec = record["spec"]
    tag = spec.get("tag", "")
    return PushedReference(
        record["metadata"].get("namespace", ""), spec["repository"], tag, "" if tag else spec["digest"]
    )


class PushedImageStrategy(Strategy):
    """Behaviour of pushed images."""

    allow_create_on_update = True
    columns = (
        Column("Image", lambda obj, _now: str(reference_of(obj)), description="The reference for pods."),
        Column("Size", lambda obj, _now: f"{obj['spec'].get('sizeBytes', 0) / 1e6:.1f}MB", description="Stored size."),
        Column("Unused since", lambda obj, _now: obj["spec"].get("unusedSince"), description="See spec.unusedSince."),
        AGE,
    )

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check the digests, which become file names, and the name, by which the registry finds the object."""
        spec = obj["spec"]
        reference = reference_of(obj)
        wrong = [digest for digest in (spec["digest"], *spec["blobs"]) if not DIGEST.fullmatch(digest)]
        errors = [invalid("spec", digest, "must be a sha256 digest") for digest in wrong]
        if PushedReference.parse(str(reference), is_literal=True) != reference:
            errors.append(invalid("spec", str(reference), "must be a valid image name"))
        if obj["metadata"]["name"] != reference.record_name:
            errors.append(invalid("metadata.name", obj["metadata"]["name"], f"must be {reference.record_name}"))
        return errors


PUSHED_IMAGE = KindDefinition.of(PUSHED_IMAGES, PushedImage, strategy=PushedImageStrategy())
