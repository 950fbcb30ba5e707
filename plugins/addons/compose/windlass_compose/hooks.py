"""The hook through which plugins add keys to `x-windlass`."""

from collections.abc import Sequence
from typing import Any, ClassVar

from windlass import hookspec
from windlass.plugin.interfaces.compose_keys import ComposeKey


class Hooks:
    """The caller of hooks, once the plugins are loaded."""

    relay: ClassVar[Any] = None


@hookspec
def register_compose_keys() -> Sequence[ComposeKey]:  # type: ignore[empty-body]
    """Return keys of `x-windlass`. Runs where a project is converted: in the `windlass` command, or in the API server.

    Implement it with `@hookimpl(optionalhook=True)`, so that the plugin also loads where Compose is blocked.
    """
