"""Contain the failures of a third-party kind source."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.boundary.calls import Errors, PluginCallError
from windlass.errors import ApiError
from windlass.plugin.apiserver import KindTable, RemoteVersion
from windlass.plugin.isolation.guarding import PluginCalls

Prepare = Callable[[Sequence[KindDefinition]], list[KindDefinition]]


class GuardedKindSource:
    """A third-party `KindSource`. While it fails, its kinds stay as they are and all others are still served.

    `prepare` gives its kinds the guards and defaults of those from `register_kinds`.
    """

    def __init__(self, source: Any, calls: PluginCalls, prepare: Prepare) -> None:
        self._source = source
        self._calls = calls
        self._prepare = prepare

    async def sync(self, table: KindTable) -> None:
        """See `KindSource.sync`."""
        if hasattr(self._source, "sync"):
            with suppress(ApiError):
                await self._calls.call_async("sync", self._source.sync, _PreparingTable(table, self._prepare))

    def declared_by(self, obj: Obj) -> Sequence[KindDefinition]:
        """See `KindSource.declared_by`."""
        return self._prepare(self._listed("declared_by", KindDefinition, obj))

    def remote_versions(self) -> Sequence[RemoteVersion]:
        """See `KindSource.remote_versions`."""
        return self._listed("remote_versions", RemoteVersion)

    def _listed(self, method: str, item_type: type, *arguments: Any) -> list[Any]:
        if not hasattr(self._source, method):
            return []
        try:
            with self._calls.guard(method, Errors(expected=(PluginCallError,))):
                items = list(getattr(self._source, method)(*arguments))
        except PluginCallError:
            return []
        if not all(isinstance(item, item_type) for item in items):
            self._calls.failure(method, f"{method} must return a list of {item_type.__name__}")
            return []
        return items


class _PreparingTable:
    def __init__(self, table: KindTable, prepare: Prepare) -> None:
        self._table = table
        self._prepare = prepare

    async def replace(
        self, old: Sequence[KindDefinition], new: Sequence[KindDefinition], *, ends_watches: bool = True
    ) -> list[KindDefinition]:
        return await self._table.replace(old, self._prepare(new), ends_watches=ends_watches)
