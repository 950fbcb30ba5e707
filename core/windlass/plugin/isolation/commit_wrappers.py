"""Contain a third party's commit wrapper. It runs on the event loop, like a route.

Entering and leaving each have the plugins' `deadline_seconds`. A wrapper must keep the object's name, namespace, UID
and resourceVersion.
"""

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import fields
from typing import Any

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.boundary.calls import Errors, PluginCallError
from windlass.plugin.apiserver import CommitWrapper, Write
from windlass.plugin.isolation.guarding import PluginCalls

IDENTITY = ("name", "namespace", "uid", "resourceVersion")
AFTER_COMMIT = Errors(expected=(PluginCallError,))
"""Not even an ApiError is a response, because the commit's outcome stands."""


class GuardedWrapper:
    """A third party's wrapper. A failure on entering rejects the write, and one on leaving is only reported."""

    def __init__(self, wrapper: CommitWrapper, calls: PluginCalls, deadline_seconds: float) -> None:
        self._wrapper = wrapper
        self._calls = calls
        self._deadline_seconds = deadline_seconds

    def applies_to(self, kind: KindDefinition) -> bool:
        """See `CommitWrapper.applies_to`."""
        with self._calls.guard("applies_to"):
            return bool(self._wrapper.applies_to(kind))

    @asynccontextmanager
    async def wrap(self, write: Write) -> AsyncIterator[None]:
        """See `CommitWrapper.wrap`. The plugin gets copies, because `new` and `old` share parts with other objects."""
        copy = Write(**{field.name: getattr(write, field.name) for field in fields(Write)})
        copy.new = deep_copy_json(write.new)
        copy.old = deep_copy_json(write.old)
        entered = AsyncExitStack()
        try:
            await self._enter(entered, copy)
            if write.new is not None and copy.new != write.new:
                write.new = self._checked_change(copy.new, write.new)
            yield
        except BaseException as error:
            await self._leave(entered, error)
            raise
        await self._leave(entered, None)

    async def _enter(self, entered: AsyncExitStack, write: Write) -> None:
        with self._calls.guard("wrap") as call:
            manager = self._wrapper.wrap(write)
            if manager is not None:
                await call.within(self._deadline_seconds, entered.enter_async_context(manager))

    def _checked_change(self, changed: Any, before: Obj) -> Obj:
        metadata = changed.get("metadata") if isinstance(changed, dict) else None
        if not isinstance(metadata, dict) or any(metadata.get(key) != before["metadata"].get(key) for key in IDENTITY):
            raise self._calls.failure("wrap", f"wrap may not change the object's {', '.join(IDENTITY)}")
        accepted: Obj = deep_copy_json(changed)
        return accepted

    async def _leave(self, entered: AsyncExitStack, outcome: BaseException | None) -> None:
        """Show the plugin how the commit ended. Nothing that it does changes the response."""
        details = (None, None, None) if outcome is None else (type(outcome), outcome, outcome.__traceback__)

        async def leave() -> None:
            try:
                await entered.__aexit__(*details)
            except BaseException as error:
                if error is not outcome:
                    raise

        with suppress(PluginCallError), self._calls.guard("wrap (after the commit)", AFTER_COMMIT) as call:
            await call.within(self._deadline_seconds, leave())
