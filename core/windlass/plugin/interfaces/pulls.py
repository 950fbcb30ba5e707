"""The progress of image pulls, the inspection of images, and providers that replace the runtime's own pull."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Protocol, runtime_checkable

from windlass.apimachinery.types import Obj
from windlass.plugin.interfaces.runtime import RuntimeDriver

if TYPE_CHECKING:
    from windlass.client.client import Client

INSPECT_COMMAND = "inspect-image.windlass.dev"
"""A pod with this command runs nothing. Its node pulls the images, and describes them in the pod's status."""


@dataclass(frozen=True, slots=True)
class PullProgress:
    """How far a pull is. Bytes are those of the compressed layers. A layer that the node already had counts as done."""

    downloaded_bytes: int
    total_bytes: int
    unpacked_layers: int
    total_layers: int


@runtime_checkable
class PullReporting(Protocol):
    """Optional for a runtime: the progress of a long pull.

    The agent reports it in the Events of the waiting pods.
    """

    async def pull_progress(self, image: str) -> PullProgress | None:
        """Return the progress of a running `pull_image`, or None if it is not known."""
        ...


@runtime_checkable
class ImageInspecting(Protocol):
    """Optional for a runtime: what an image declares, such as its volumes and its health check."""

    async def inspect_image(self, image: str) -> Obj | None:
        """Return `Config` and `RepoDigests` of a local image as `docker inspect` does.

        Return None if they are not known.
        """
        ...


@dataclass(frozen=True, slots=True)
class ImageRequest:
    """A container's `image` and its pod's namespace. `client` has the node's permissions."""

    image: str
    namespace: str
    client: Client
    runtime: RuntimeDriver


class ImageProvider(Protocol):
    """Gets the images whose names start with `REGISTRY/` into a node's runtime.

    The agent calls it for each pod, whatever the pull policy, so it decides which namespace may use an image. A restart
    reuses the result, unless the policy is `Always`. No pod can run its images by their ID or by another spelling.
    """

    registry: str

    async def provide(self, request: ImageRequest) -> str:
        """Ensure that the runtime has an image, and return its name there, which also starts with `REGISTRY/`.

        Calls run concurrently, without a timeout, and are cancelled with their pod. Raises RuntimeDriverError with a
        reason such as ErrImagePull.
        """
        ...


@dataclass(frozen=True, slots=True)
class ImportedImage:
    """An image that the cluster keeps for all namespaces. `name` is as Docker shows it, such as `nginx:1.27`.

    `version` changes with the image for this node's platform, and with each deletion. It is '' if the image was
    imported only for other `platforms`.
    """

    name: str
    version: str
    platforms: Sequence[str] = ()
    is_deleted: bool = False


@runtime_checkable
class ImportServing(Protocol):
    """Optional for an image provider: the cluster's copies of imported images, which keep their own names.

    The agent uses the first such provider. Both methods raise RuntimeDriverError.
    """

    async def imported_images(self, client: Client, name: str) -> Sequence[ImportedImage]:
        """Return the image of a name, or all if it is ''. Called every five minutes, and before a pull."""
        ...

    async def load_imported(self, image: ImportedImage, client: Client, runtime: RuntimeDriver) -> None:
        """Import that version into the runtime, under the image's name."""
        ...


def is_rate_limit(message: str) -> bool:
    """Return whether a pull's error is a registry's status 429. Docker and CRI runtimes pass it on only as text."""
    return any(phrase in message.lower() for phrase in ("toomanyrequests: ", "too many requests", "pull rate limit"))
