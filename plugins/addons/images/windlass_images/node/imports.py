"""Chooses a node's version of an imported image. Pure."""

from windlass.plugin.interfaces.pulls import ImportedImage
from windlass_images.imported.listing import StoredImport
from windlass_images.imported.names import ANY_PLATFORM, parse_platform
from windlass_oci import platforms


def for_this_node(stored: StoredImport) -> ImportedImage:
    """Return the best image that runs here. The tombstone applies only if there is none."""
    usable = []
    for platform, digest in stored.digests.items():
        preference = platforms.preference(parse_platform(platform))
        if preference is not None:
            usable.append((platform == ANY_PLATFORM, preference, digest))
    offered = sorted(stored.digests)
    if usable:
        return ImportedImage(stored.name, min(usable)[-1], offered)
    return ImportedImage(stored.name, stored.tombstone, offered, is_deleted=bool(stored.tombstone))
