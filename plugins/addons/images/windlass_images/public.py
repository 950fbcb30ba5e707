"""What other add-ons may import: build an image, and push it to the cluster."""

from windlass_images.building.bases import archive_path
from windlass_images.building.builder import PythonBuild
from windlass_images.building.session import Builder, image_name
from windlass_images.building.sources import NEVER as NEVER_SENT
from windlass_images.dockerfiles import push_dockerfile
from windlass_images.image import Image
from windlass_images.programs.additions import with_files
from windlass_images.programs.program import Program, is_shared
from windlass_images.pushing import push_image
from windlass_images.references import PushedReference
from windlass_images.saving import save_image

__all__ = [
    "NEVER_SENT",
    "Builder",
    "Image",
    "Program",
    "PushedReference",
    "PythonBuild",
    "archive_path",
    "image_name",
    "is_shared",
    "push_dockerfile",
    "push_image",
    "save_image",
    "with_files",
]
