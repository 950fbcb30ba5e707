"""A preparer provides what a custom resource needs from the user's machine, such as an image that Docker builds."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

from windlass.apimachinery.types import ObjView

if TYPE_CHECKING:
    from windlass.client.client import Client


class Preparer(Protocol):
    """Prepares the objects of one kind."""

    async def prepare(self, client: Client, obj: ObjView, report: Callable[[str], None]) -> None:
        """Provide what an object needs, unless the cluster has it. Raise a WindlassError to stop the command.

        It is called before each apply, but not for a dry run. The object's namespace exists. The object may lack its
        defaults. `client` is the user's, and `report` shows a line of progress.
        """
        ...
