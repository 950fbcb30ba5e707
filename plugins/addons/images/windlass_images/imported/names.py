"""Where the registry keeps an imported image. Pure."""

import hashlib
import re
from collections.abc import Mapping
from typing import Any

from windlass_images.references import PushedReference

NAMESPACE = "kube-system"
PREFIX = "windlass-imported/"
LIST_PATH = "/v2/_imported"
IMPORTED_NAME = "images.windlass.dev/imported-name"
"""The image's own name, as an annotation of its manifest and of its PushedImages."""
ANY_PLATFORM = "any"
TOMBSTONE = "deleted"
READABLE_LENGTH = 80


def repository_of(name: str) -> str:
    """Return the repository for a normalized name."""
    readable = re.sub(r"[^a-z0-9]+", "-", name.lower())[-READABLE_LENGTH:].strip("-")
    unique = hashlib.sha256(name.encode()).hexdigest()[:20]
    return f"{PREFIX}{readable}-{unique}"


def is_imported(reference: PushedReference) -> bool:
    """Return whether a reference is in the repository of an imported image."""
    return reference.namespace == NAMESPACE and reference.name.startswith(PREFIX)


def tag_of(platform: str) -> str:
    """Return the tag for a platform such as `linux/arm/v7`."""
    return platform.replace("/", "-")


def platform_of(tag: str) -> str:
    """Return the platform for a tag."""
    return tag.replace("-", "/")


def parse_platform(platform: str) -> Mapping[str, Any]:
    """Return a platform as an index has it."""
    if platform == ANY_PLATFORM:
        return {}
    return dict(zip(("os", "architecture", "variant"), platform.split("/"), strict=False))
