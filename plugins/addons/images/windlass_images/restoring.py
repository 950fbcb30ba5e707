"""Keeps the records of pushed images in line with their files, which a backup of the store does not have. Pure."""

from windlass.plugin.interfaces.restore import Restore
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server.imports import imported_name
from windlass_images.server.kinds import reference_of


def keep(restore: Restore) -> None:
    """Keep newer images, whose files would be deleted without a record. A tag goes back to its earlier image."""
    if restore.present is None:
        return
    restore.keep_existing(PUSHED_IMAGES, lambda image: restore.backup.counterpart(PUSHED_IMAGES, image) is None)
    stored = {(image["metadata"]["namespace"], image["spec"]["digest"]) for image in restore.present.of(PUSHED_IMAGES)}
    for image in restore.objects.of(PUSHED_IMAGES):
        if image["spec"].get("tag") and (image["metadata"]["namespace"], image["spec"]["digest"]) not in stored:
            imported = imported_name(image)
            lost = f"{imported}; import it again" if imported else f"{reference_of(image)}; push it again"
            restore.warnings.append(f"the registry may have deleted the files of {lost}")
