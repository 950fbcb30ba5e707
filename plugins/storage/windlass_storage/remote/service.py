"""The interface of the ways to reach and mount a share."""

from dataclasses import dataclass
from typing import Any, Protocol

from windlass_storage.remote.share import Share


@dataclass(frozen=True, slots=True)
class Staging:
    """A volume's mount on a node. `name` is its name on the share, and `options` are the PersistentVolume's."""

    name: str
    path: str
    is_exclusive: bool = False
    options: tuple[str, ...] = ()


class Service(Protocol):
    """A share, with its credentials. The methods may block indefinitely, and raise ShareError or OSError.

    It is a hashable value, so that `in_own_thread` recognizes a call that is still running.
    """

    @property
    def share(self) -> Share:
        """The share."""
        ...

    def call(self, method: str, *arguments: Any) -> Any:
        """Call a method of the share's `Layout`."""
        ...

    def check_node(self) -> None:
        """Check that this node has what it needs to mount the share."""
        ...

    def try_operations(self) -> None:
        """Perform each operation that a volume relies on, on names that are removed afterwards."""
        ...

    def stage(self, staging: Staging) -> bool:
        """Mount a volume, or replace its mount if that is broken.

        Return whether running containers keep a broken one.
        """
        ...

    def publish(self, staging: Staging, target: str, group: int | None, only_on_mismatch: bool) -> None:  # noqa: FBT001
        """Bind a staged volume to a pod's directory."""
        ...

    def fault(self, staging: Staging) -> str:
        """Return why a staged volume does not work, or ''."""
        ...

    def unstage(self, staging: Staging) -> None:
        """Unmount a volume, once the service has all its writes."""
        ...

    def abort(self, staging: Staging) -> None:
        """Unmount a volume at once, and fail the requests that wait for its server. A cache on disk is kept."""
        ...

    def fence(self, staging: Staging) -> None:
        """Abort a mount, and never send what it has cached."""
        ...
