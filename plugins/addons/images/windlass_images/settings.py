"""The configuration section `windlass-images`."""

from marshmallow import Schema, fields, validate

GIB = 1 << 30
MIN_KEEP_SECONDS = 600


def _number(description: str, default: int, minimum: int = 0) -> fields.Integer:
    return fields.Integer(
        strict=True, load_default=default, validate=validate.Range(min=minimum), metadata={"description": description}
    )


class ImagesSchema(Schema):
    """The cluster's registry, on each control plane."""

    max_image_bytes = _number("Largest pushed image, as it is stored.", 10 * GIB)
    max_namespace_bytes = _number("Disk space for the images of one namespace.", 20 * GIB)
    reserve_bytes = _number("Disk space that images must leave free.", 2 * GIB)
    keep_unused_seconds = _number(
        "How long an unused image stays. One with a tag then stays until space is short.", 86400, MIN_KEEP_SECONDS
    )
    copies = _number("Control planes that must store a push. 0 means enough to lose a minority.", 0)
