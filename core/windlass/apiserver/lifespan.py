"""Runs the store, the cache and the controllers while the application is up."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any

from windlass.aio.escapes import in_own_task
from windlass.api.store_status import StoreStatus
from windlass.apiserver.context import Server
from windlass.apiserver.controllers.bootstrap import create_system_objects
from windlass.apiserver.extensions import Extensions
from windlass.boundary.calls import PluginCallError
from windlass.errors import StoreUnavailableError, UnknownOutcomeError, UnusableStoreError
from windlass.logs import get_logger
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.controller import Controller
from windlass.plugin.isolation.controllers import ANY_ERROR
from windlass.plugin.isolation.watchdog import watched_loop
from windlass.plugin.loading.manager import Owned
from windlass.store.backup.transfer import check_restore_finished

STORE_WAIT_SECONDS = 3.0
"""How long a starting server waits for the store before it accepts requests."""
RETRY_SECONDS = 0.5
RESTART_SECONDS = 10.0
PROCESS = "apiserver"
type Task = Callable[[], Coroutine[Any, Any, None]]
type OnUnusable = Callable[[UnusableStoreError], None]
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Opening:
    """How the store is opened, where failures are reported, and what runs last before it is closed."""

    open_store: Callable[[], Awaitable[None]]
    status: StoreStatus
    on_unusable: OnUnusable = lambda _: None
    before_close: Task | None = None


def server_controllers(server: Server) -> list[Owned[Controller]]:
    """Build the plugins' controllers. Call it through `server.shared`. Raises PluginError."""
    return Extensions(server).build_all(hookspecs.register_server_controllers)


async def prepare_store(server: Server) -> None:
    """Create the objects that must exist before the first request. Raises StoreUnavailableError.

    A built-in controller may have `async prepare()` for this. It runs before the cache is loaded, and before the system
    namespaces mark the store as no longer new.
    """
    store = server.backend.store
    await check_restore_finished(store)
    for owned in server.shared(server_controllers):
        prepare = getattr(owned.value, "prepare", None)
        if prepare is not None and not server.plugins.records[owned.owner].is_third_party:
            await prepare()
    await create_system_objects(store, server.clock)


class Lifespan:
    """Falcon middleware.

    `tasks` start once the store is open, and the plugins' controllers once the cache is loaded.
    """

    def __init__(
        self,
        server: Server,
        opening: Opening,
        tasks: Sequence[Task] = (),
        on_startup: Callable[[], None] = lambda: None,
    ) -> None:
        self._server = server
        self._opening = opening
        self._store = server.backend.store
        self._cache = server.backend.cache
        self._plugins = server.plugins
        self._core_tasks = tasks
        self._controllers = server.shared(server_controllers)
        self._on_startup = on_startup
        self._running: list[asyncio.Task[None]] = []
        self._watching = ExitStack()

    async def process_startup(self, _scope: Mapping[str, Any], _event: Mapping[str, Any]) -> None:
        """Start the background tasks, and wait briefly for the cache so that the first requests succeed.

        The wait is limited, because a server without a store must still report that it is not ready.
        """
        self._on_startup()
        self._watching.enter_context(watched_loop(self._plugins))  # before a plugin's controller can block the loop
        self._opening.status.is_opening = True
        self._running.append(asyncio.create_task(self._run()))
        synced = asyncio.ensure_future(self._cache.wait_synced())
        await asyncio.wait((synced,), timeout=STORE_WAIT_SECONDS)
        synced.cancel()
        startup = self._plugins.start(PROCESS, lambda: self._server.client)
        self._running.append(asyncio.create_task(self._once_synced(startup.run)))

    async def process_shutdown(self, _scope: Mapping[str, Any], _event: Mapping[str, Any]) -> None:
        """Stop the background tasks and close the store."""
        self._watching.close()
        self._plugins.notify(hookspecs.on_shutdown, process=PROCESS)
        for task in reversed(self._running):
            task.cancel()
            await asyncio.wait((task,))
        try:
            if self._opening.before_close is not None:
                await self._opening.before_close()
        finally:
            await self._store.close()

    async def _once_synced(self, run: Task) -> None:
        await self._cache.wait_synced()
        await run()

    async def _run(self) -> None:
        while not await self._try_to_open():
            await self._server.clock.sleep(RETRY_SECONDS)
        self._opening.status.is_opening = False
        self._opening.status.opening_error = ""
        async with asyncio.TaskGroup() as group:
            for run in self._core_tasks:
                group.create_task(self._supervise(run))
            for owned in self._controllers:
                group.create_task(self._once_synced(partial(self._supervise, partial(self._run_controller, owned))))
            await self._cache.run()

    async def _try_to_open(self) -> bool:
        try:
            await self._opening.open_store()
            await prepare_store(self._server)
        except UnusableStoreError as error:
            self._opening.on_unusable(error)
            self._note_not_open(error)
        except (StoreUnavailableError, UnknownOutcomeError) as error:
            self._note_not_open(error)
        except Exception as error:  # a plugin's store may raise anything
            log.exception("store_not_opened")
            self._opening.status.opening_error = f"{type(error).__name__}: {error}"
        else:
            return True
        return False

    def _note_not_open(self, error: Exception) -> None:
        log.warning("store_not_ready_yet", error=str(error))
        self._opening.status.opening_error = str(error)

    async def _run_controller(self, owned: Owned[Controller]) -> None:
        name = getattr(getattr(owned.value, "run", None), "__qualname__", "run")
        with self._plugins.calls_of(owned.owner).guard(name, ANY_ERROR):
            await in_own_task(owned.value.run)

    async def _supervise(self, run: Task) -> None:
        """Run a task and restart it after a failure, so that it cannot stop the cache or other tasks."""
        while True:
            try:
                return await run()
            except PluginCallError:
                pass  # recorded
            except Exception:
                log.exception("controller_failed", task=getattr(run, "__qualname__", repr(run)))
            await self._server.clock.sleep(RESTART_SECONDS)
