"""The admission plugins in call order, filtered by the resource of a write."""

from collections.abc import Sequence
from functools import lru_cache
from typing import TypeAlias

from windlass.caches import transient
from windlass.plugin.interfaces.admission import AdmissionPlugin, AdmissionRequest
from windlass.plugin.isolation.guarding import GuardedAdmission

Plugin: TypeAlias = AdmissionPlugin | GuardedAdmission
KNOWN_RESOURCES = 1024


class AdmissionChain:
    """All admission plugins of a server. The plugins for each resource are cached, since most handle only one or two."""

    def __init__(self, plugins: Sequence[Plugin] = ()) -> None:
        self._plugins = tuple(plugins)
        self._plugins_for = transient(lru_cache(KNOWN_RESOURCES)(self._find))

    def admitting(self, request: AdmissionRequest) -> Sequence[Plugin]:
        """Return the plugins that may change what is written."""
        return self._plugins_for("admits", request.resource, request.group, request.subresource)

    def validating(self, request: AdmissionRequest) -> Sequence[Plugin]:
        """Return the plugins that may deny the write."""
        return self._plugins_for("validates", request.resource, request.group, request.subresource)

    def connecting(self) -> Sequence[AdmissionPlugin]:
        """Return the built-in plugins that also validate CONNECT requests."""
        built_in = [plugin for plugin in self._plugins if not isinstance(plugin, GuardedAdmission)]
        return [plugin for plugin in built_in if getattr(plugin, "validates_connect", False)]

    def _find(self, declared: str, plural: str, group: str, subresource: str) -> Sequence[Plugin]:
        name = f"{plural}.{group}" if group else plural
        written = f"{name}/{subresource}" if subresource else name
        return tuple(plugin for plugin in self._plugins if written in getattr(plugin, declared, (written,)))
