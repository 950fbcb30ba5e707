"""How a claim requests that its data be kept in a Docker volume, and how its node responds."""

import json
import re
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field
from typing import Self

from windlass import ObjView
from windlass.apimachinery.meta import annotations_of

REQUEST = "windlass.dev/docker-volume-request"
"""A claim's annotation with a `DockerVolumeRequest`. Pod Security `baseline` removes it."""
CREATES_VOLUMES = "windlass.dev/creates-volumes"
"""On a holder pod, "true" if a Docker volume that was removed is created again for it, as for any other new pod."""
MOVE_IN = "windlass.dev/move-into-docker"
"""A claim's annotation. With `true`, its files replace those of the Docker volume, which are set aside."""
DOCKER_VOLUME = "compose.windlass.dev/docker-volume"
"""A PersistentVolume's annotation: the Docker volume that has its data."""
DOCKER_PATH = "windlass.dev/docker-path"
"""A provisioned PersistentVolume's annotation: the directory of that Docker volume."""
NOT_IN_DOCKER = "windlass.dev/not-in-docker"
"""A PersistentVolume's annotation: why the requested Docker volume does not have its data."""
MOVING = "its files are being moved"
"""The value of `NOT_IN_DOCKER` that ends by itself."""
REPLACED_FILES = "windlass.dev/replaced-files"
"""A PersistentVolume's annotation: the Docker volume that keeps the files which its data replaced."""
NAMESPACE_LABEL = "windlass.dev/namespace"
"""The label of a Docker volume that Windlass has created: the namespace of its claim."""
CREATED_IN = "windlass.dev/created-in"
"""The label of a Docker volume that a node has created: its folder of volumes. Several clusters can share a daemon."""
_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]{1,254}")


@dataclass(frozen=True, slots=True)
class DockerVolumeRequest:
    """A Docker volume's name, and the labels of a new one.

    With `adopts`, one that others have created may be used. One that `is_external` is not created again if it was
    removed.
    """

    name: str
    labels: Mapping[str, str] = field(default_factory=dict)
    adopts: bool = False
    is_external: bool = False

    def to_annotation(self) -> str:
        """Return the value of `REQUEST`."""
        return json.dumps(asdict(self), sort_keys=True)

    @classmethod
    def of(cls, claim: ObjView) -> Self | None:
        """Return a claim's request, or None if it has none that Docker would accept."""
        try:
            found = json.loads(annotations_of(claim)[REQUEST])
            if not _NAME.fullmatch(found["name"]):
                return None
            labels = {key: str(value) for key, value in found.get("labels", {}).items()}
        except AttributeError, KeyError, RecursionError, TypeError, ValueError:
            return None
        return cls(found["name"], labels, found.get("adopts") is True, found.get("is_external") is True)
