"""The admission plugins in call order, filtered by the resource of a write.

Besides the attributes that `AdmissionPlugin` lists, a built-in plugin may set these:

- `admits_connect` and `validates_connect`: the method is also called for CONNECT, whose object has no metadata.
- `sees_own_writes`: the plugin is also called for the writes of the API server's controllers.
- `reports_changes`: an `async def admit` returns whether it changed the object, which saves encoding it before and
  after. It returns a `SecondPass` instead if it has to run again after the other plugins.

Warnings about a CONNECT request do not reach a WebSocket or SPDY client.
"""

from collections.abc import Awaitable, Callable, Sequence
from functools import lru_cache
from inspect import iscoroutinefunction
from typing import Any, NamedTuple

from windlass.caches import transient
from windlass.plugin.interfaces.admission import AdmissionRequest

KNOWN_RESOURCES = 1024


class SecondPass(NamedTuple):
    """Whether a plugin has changed the object so far, and its reinvocation, which returns whether it changed it."""

    changed: bool
    run: Callable[[], Awaitable[bool]]


class AdmissionChain:
    """All admission plugins of a server.

    The plugins for each resource are cached, since most handle only one or two.
    """

    def __init__(self, plugins: Sequence[Any] = ()) -> None:
        self._plugins = tuple(plugins)
        self._plugins_for = transient(lru_cache(KNOWN_RESOURCES)(self._find))
        methods = [getattr(plugin, name, None) for plugin in plugins for name in ("admit", "validate")]
        self.asynchronous = frozenset(filter(iscoroutinefunction, methods))
        """The methods that must be awaited."""

    def admitting(self, request: AdmissionRequest) -> Sequence[Any]:
        """Return the plugins that may change what is written."""
        if request.operation == "CONNECT":
            return self._with("admits_connect")
        return self._plugins_for("admits", request.resource, request.group, request.subresource)

    def validating(self, request: AdmissionRequest) -> Sequence[Any]:
        """Return the plugins that may deny the write."""
        if request.operation == "CONNECT":
            return self._with("validates_connect")
        return self._plugins_for("validates", request.resource, request.group, request.subresource)

    def for_own_writes(self) -> AdmissionChain:
        """Return the chain for the writes of the API server's controllers."""
        return AdmissionChain(self._with("sees_own_writes"))

    def _with(self, flag: str) -> Sequence[Any]:
        return [plugin for plugin in self._plugins if getattr(plugin, flag, False)]

    def _find(self, declared: str, plural: str, group: str, subresource: str) -> Sequence[Any]:
        name = f"{plural}.{group}" if group else plural
        written = f"{name}/{subresource}" if subresource else name
        return tuple(plugin for plugin in self._plugins if _is_called(plugin, declared, written))


def _is_called(plugin: Any, declared: str, written: str) -> bool:
    """Return whether a plugin's method is called for a resource. `declared` is `admits` or `validates`."""
    if hasattr(plugin, declared):
        return written in getattr(plugin, declared)
    return hasattr(plugin, declared.removesuffix("s"))
