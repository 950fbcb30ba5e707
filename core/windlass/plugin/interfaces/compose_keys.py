"""Keys of `x-windlass` in Compose files, which a plugin adds with the Compose add-on's hook `register_compose_keys`."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from windlass.apimachinery.types import Obj, ObjView


@dataclass(frozen=True, slots=True)
class KeyUse:
    """A key in a file. Do not change its values."""

    value: Any
    """As the user wrote it, so it may have any type. An interpolated number is a string."""
    namespace: str
    settings: ObjView
    """The project's top-level `x-windlass`."""


@dataclass(frozen=True, slots=True)
class Additions:
    """What a key adds to a project. Only a service's key can add more than `objects`."""

    objects: Sequence[Obj] = ()
    """Manifests, which get the project's namespace and labels."""
    env_from: Sequence[Obj] = ()
    """Entries of the container's `envFrom`. The service's own `environment` takes precedence."""
    init_containers: Sequence[Obj] = ()
    """Their names get the service's name as a prefix."""
    peers: Sequence[Obj] = ()
    """Peers of a NetworkPolicy, which the service may reach even from an `internal` network."""


@dataclass(frozen=True, slots=True)
class ComposeKey:
    """A key of the top-level `x-windlass` or, with `of_service`, of a service's. It cannot replace a built-in key.

    `translate` must be pure, and is called several times. It raises a WindlassError to reject the value.
    """

    name: str
    translate: Callable[[KeyUse], Additions]
    of_service: bool = False
