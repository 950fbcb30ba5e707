"""Copies a stored image for image volumes. Blocking; use in a thread."""

from pathlib import Path

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import is_host_image
from windlass_runtime.process.images.copies import copy_tree
from windlass_runtime.process.images.store import ImageStore


def copy_image(store: ImageStore, image_id: str, directory: Path) -> None:
    """Copy an image's files into a directory. Raises RuntimeDriverError and OSError."""
    image = store.find(image_id)
    if image is None or is_host_image(image.name):
        raise RuntimeDriverError(f"{image_id} is not among this node's stored images")
    if image.layers:
        with store.layers.merged(image.layers) as root:
            copy_tree(root, directory)
    elif image.lower:  # unpacked by an administrator
        copy_tree(Path(image.lower), directory)
