"""Keep the tasks that a plugin creates inside its boundary.

`gather`, `wait_for` and task groups run a plugin's code in new tasks. A `SystemExit` there would stop the event loop
before any caller could catch it. The task factory is installed by the first guarded call, so a process without
third-party plugins has none.
"""

import asyncio
from collections.abc import Callable, Coroutine, Generator
from contextlib import suppress
from functools import partial
from typing import Any

from windlass.aio.escapes import BlockedError

OnEscape = Callable[[BaseException], Exception]
"""Records an exception that would end the loop, and returns the one to raise instead."""


def contain_new_tasks(current: Callable[[], OnEscape | None]) -> None:
    """Install the task factory in the running loop, if there is one and it has no other factory.

    `current` is called for each new task, and returns None if no plugin creates it.
    """
    with suppress(RuntimeError):
        loop = asyncio.get_running_loop()
        if loop.get_task_factory() is None:
            loop.set_task_factory(partial(_create_task, current))
            if loop.get_exception_handler() is None:
                loop.set_exception_handler(_handle_exception)


def _handle_exception(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Record the exception of a plugin's task that nobody has awaited."""
    task = context.get("future")
    coroutine = task.get_coro() if isinstance(task, asyncio.Task) else None
    if isinstance(coroutine, _Contained) and "exception" in context:
        coroutine.report(context["exception"])
    else:
        loop.default_exception_handler(context)


def _create_task(
    current: Callable[[], OnEscape | None], loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any
) -> asyncio.Task[Any]:
    on_escape = current()
    if on_escape is not None and asyncio.iscoroutine(coroutine):
        coroutine = _Contained(coroutine, on_escape)
    return asyncio.Task(coroutine, loop=loop, **options)


class _Contained(Coroutine[Any, Any, Any]):
    """Forwards each step. An `async def` would leave the coroutine unawaited if the task is cancelled at once."""

    def __init__(self, coroutine: Any, on_escape: OnEscape) -> None:
        self._coroutine = coroutine
        self._on_escape = on_escape
        self._is_reported = False

    def report(self, error: BaseException) -> None:
        if not self._is_reported:
            self._on_escape(error)

    def send(self, value: Any) -> Any:
        return self._step(self._coroutine.send, value)

    def throw(self, *error: Any) -> Any:
        return self._step(self._coroutine.throw, *error)

    def close(self) -> None:
        self._coroutine.close()

    def __await__(self) -> Generator[Any, None, Any]:
        steps: Generator[Any, None, Any] = self._coroutine.__await__()
        return steps

    def __getattr__(self, name: str) -> Any:
        """Let a task's `repr`, and libraries such as anyio, inspect the coroutine."""
        return getattr(self._coroutine, name)

    def _step(self, step: Callable[..., Any], *arguments: Any) -> Any:
        try:
            return step(*arguments)
        except (SystemExit, BlockedError) as error:
            self._is_reported = True
            raise self._on_escape(error) from error
