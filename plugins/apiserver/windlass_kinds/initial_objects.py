"""Creates a group's initial objects before the API server takes requests."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.types import Obj
from windlass.plugin.apiserver import ServerRegistration
from windlass_kinds.registration import hook

if TYPE_CHECKING:
    from windlass.apiserver.context import Server


@dataclass(frozen=True, slots=True)
class InitialObjects:
    """A server controller for objects by store key. Unless they are `restored`, one that is deleted stays deleted."""

    server: Server
    objects: Mapping[str, Obj]
    restored: bool = False

    async def prepare(self) -> None:
        """Create the missing objects. Raises StoreUnavailableError."""
        from windlass.apiserver.controllers.bootstrap import ensure_if_readable, is_new  # noqa: PLC0415 - heavy

        store = self.server.backend.store
        if self.restored or await is_new(store):
            for key, obj in self.objects.items():
                await ensure_if_readable(store, self.server.clock, key, deep_copy_json(obj))

    async def run(self) -> None:
        """Return at once: the objects are checked only when a server starts."""


def initial_objects_hook(
    name: str, kind: str, objects: Mapping[str, Obj], *, restored: bool = False
) -> Callable[[], Sequence[ServerRegistration[InitialObjects]]]:
    """Return a `register_server_controllers` for the objects of one kind."""
    build = partial(InitialObjects, objects=objects, restored=restored)
    return hook(ServerRegistration(name, build, requires=(f"kinds/{kind}",)))
