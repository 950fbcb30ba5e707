"""Adds files to a finished image."""

from collections.abc import Mapping
from pathlib import Path

import orjson

from windlass_images.building.layers import CREATED, write_layer
from windlass_images.image import Blob, Image, canonical_json


def with_files(image: Image, files: Mapping[str, Path], scratch: Path) -> Image:
    """Return an image with one more layer, whose blobs go to `scratch`. The keys are absolute paths. Blocks."""
    layer = write_layer(files, scratch)
    config = orjson.loads(image.blobs[0].path.read_bytes())
    config["rootfs"]["diff_ids"].append(layer.diff_id)
    if config.get("history"):  # it needs an entry for every layer, or none at all
        config["history"].append({"created": CREATED, "created_by": "windlass: added files"})
    return Image.of(Blob.stored(canonical_json(config), scratch), [*image.blobs[1:], layer.blob])
