"""Starts one extra runtime, checks it periodically, and limits how long the agent waits for it."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from windlass import Clock, RuntimeDriverError
from windlass.aio import every, first, wait_event, within
from windlass.backoff import Backoff
from windlass.boundary.calls import Boundary
from windlass.clock import housekeeping
from windlass.logs import get_logger
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.runtime import HostChecking, RuntimeDriver, RuntimeEvent
from windlass_hostagent.pods.extra_runtimes.errors import RuntimeUnavailableError
from windlass_hostagent.pods.features import UNREPORTED
from windlass_hostagent.pods.runtime_router import features_of

CHECK_SECONDS = 10.0
RETRY_SECONDS = 2.0
MAX_RETRY_SECONDS = 30.0
WAIT_SECONDS = 3.0
"""How long a list of the whole node waits for this runtime. It is below the timeouts of all its callers."""
RESPONSE_SECONDS = 30.0
"""The timeout of the periodic checks."""
QUERY_SECONDS = 120.0
"""The timeout of a pod's query, and of the first `start`. Each timeout doubles that, so a slow start finishes."""
FAILING = "ExtraRuntimeFailing"
START = "start"
STATUS = "status"
EVENTS = "events"
log = get_logger(__name__)


class ExtraRuntime:
    """One extra runtime. `build` returns its driver, and is called until that succeeds.

    `problems` has the current failure of each method. `tried` is set after the first attempt to start it.
    """

    def __init__(self, name: str, build: Callable[[], RuntimeDriver], clock: Clock, boundary: Boundary | None) -> None:
        self.name = name
        self.problems = {START: "it has not started yet"}
        self.features = UNREPORTED
        self.tried = asyncio.Event()
        self.on_change: Callable[[], None] = lambda: None
        self.on_event: Callable[[RuntimeEvent], None] = lambda _event: None
        self.on_missed_events: Callable[[], None] = lambda: None
        self._build = build
        self._driver: RuntimeDriver | None = None
        self._clock = clock
        self._boundary = boundary
        self._deferred: dict[str, Sequence[Any]] = {}
        """The last result of each list that is slow or fails. Only the periodic check calls these."""
        self._check_now = asyncio.Event()

    @property
    def is_started(self) -> bool:
        """Whether the driver's other methods may be called."""
        return START not in self.problems

    @property
    def driver(self) -> RuntimeDriver:
        """The started driver. Raises RuntimeUnavailableError."""
        if self._driver is None or not self.is_started:
            raise RuntimeUnavailableError(self.name, self.problems[START])
        return self._driver

    def require_ready(self) -> None:
        """Raise RuntimeUnavailableError unless the runtime can take a new pod."""
        problem = self.problems.get(START) or self.problems.get(STATUS)
        if problem:
            raise RuntimeUnavailableError(self.name, problem)

    async def query(self, method: str, *arguments: Any, seconds: float = QUERY_SECONDS) -> Any:
        """Call a method that is safe to cancel. Raises RuntimeUnavailableError."""
        return await self._limited(method, partial(getattr(self.driver, method), *arguments), seconds)

    async def _limited[T](self, method: str, work: Callable[[], Awaitable[T]], seconds: float) -> T:
        try:
            return await within(self._clock, seconds, work())
        except RuntimeUnavailableError:
            raise
        except RuntimeDriverError as error:
            raise RuntimeUnavailableError(self.name, str(error)) from error
        except Exception as error:
            raise RuntimeUnavailableError(self.name, f"{method} failed: {str(error) or repr(error)}") from error

    async def list_all(self, method: str, seconds: float = QUERY_SECONDS) -> Sequence[Any]:
        """Return a complete list. Raises RuntimeUnavailableError."""

        async def read() -> Sequence[Any]:
            return tuple(await getattr(self.driver, method)() or ())

        return await self._limited(method, read, seconds)

    async def list_if_possible(self, method: str) -> Sequence[Any]:
        """Return a list within `WAIT_SECONDS`. It is old if the runtime is slow, and empty if the call fails."""
        if not self.is_started or not hasattr(self.driver, method):
            return ()
        if method not in self._deferred:
            with suppress(RuntimeUnavailableError):
                return await self.list_all(method, WAIT_SECONDS)
            self._deferred[method] = ()
            self._check_now.set()
        return self._deferred[method]

    def degradations(self) -> Sequence[Degradation]:
        """Return the state for the Node's condition, if the runtime has a problem."""
        if not self.problems:
            return ()
        problems = "; ".join(sorted({problem.rstrip(".") for problem in self.problems.values()}))
        message = f"The extra runtime {self.name} is failing: {problems}. Pods of the other runtimes are not affected."
        return [Degradation(DegradedCondition.RUNTIME, FAILING, message)]

    async def run(self) -> None:
        """Start the runtime, then check it and follow its events until cancelled."""
        await self._start_until_success()
        await first(self._check_periodically(), self._follow_events())

    async def _start_until_success(self) -> None:
        backoff = Backoff(RETRY_SECONDS, MAX_RETRY_SECONDS)
        seconds = QUERY_SECONDS
        began = self._clock.monotonic()
        while not await self._attempt(START, self._start, seconds):
            self.tried.set()
            if self._clock.monotonic() - began >= seconds:
                seconds *= 2
            await self._clock.sleep(backoff.next_seconds())
            began = self._clock.monotonic()
        self.tried.set()

    async def _start(self) -> None:
        if self._driver is None:
            self._driver = self._build()
        driver = self._driver
        await driver.start()
        problem = await driver.check_host() if isinstance(driver, HostChecking) else ""
        if problem:
            raise RuntimeDriverError(problem)
        self.features = (await features_of(driver))[""]

    async def _check_periodically(self) -> None:
        while True:
            self._check_now.clear()
            await every(self._attempt(STATUS, self._check_status), *map(self._check_list, tuple(self._deferred)))
            await wait_event(self._check_now, housekeeping(self._clock), CHECK_SECONDS)

    async def _check_status(self) -> None:
        status = await self.driver.status()
        if not status.ready:
            raise RuntimeDriverError(f"it is not ready: {status.message}")
        self.features = (await features_of(self.driver))[""]

    async def _check_list(self, method: str) -> None:
        async def read() -> None:
            self._deferred[method] = await self.list_all(method)

        began = self._clock.monotonic()
        if not await self._attempt(method, read):
            self._deferred[method] = ()
        elif self._clock.monotonic() - began < WAIT_SECONDS:
            del self._deferred[method]

    async def _follow_events(self) -> None:
        """Reconnect after each failure. A stream that lasts is healthy, even if it has no event."""
        has_failed_before = False
        while True:
            began = self._clock.monotonic()
            problem = "its events have ended"
            try:
                await first(self._forward_events(), self._note_lasting_events())
            except Exception as error:  # noqa: BLE001 - a built-in or isolated driver has no guard
                problem = str(error) or repr(error)
            log.warning("runtime_events_lost", runtime=self.name, error=problem)
            has_lasted = self._clock.monotonic() - began >= CHECK_SECONDS
            if has_failed_before and not has_lasted:
                self._note(EVENTS, problem)
            has_failed_before = True
            await self._clock.sleep(RETRY_SECONDS)
            self.on_missed_events()

    async def _forward_events(self) -> None:
        stream = self.driver.events()
        try:
            async for event in stream:
                self.on_event(event)
        finally:
            if isinstance(stream, AsyncGenerator):
                await stream.aclose()

    async def _note_lasting_events(self) -> None:
        await self._clock.sleep(CHECK_SECONDS)
        self._note(EVENTS, "")
        await asyncio.Event().wait()

    async def _attempt(
        self, method: str, work: Callable[[], Awaitable[None]], seconds: float = RESPONSE_SECONDS
    ) -> bool:
        """Note the outcome of a check, and return whether it has succeeded."""
        try:
            await self._limited(method, work, seconds)
        except RuntimeUnavailableError as error:
            self._note(method, error.problem)
            return False
        self._note(method, "")
        return True

    def _note(self, method: str, problem: str) -> None:
        """Record the outcome of a method in the Node's condition and the plugin's report."""
        if self._boundary is not None:
            subject = f"runtimes/{self.name}"
            if problem:
                self._boundary.failures.add(method, subject, problem)
            else:
                self._boundary.failures.resolve(method, subject)
        if problem == self.problems.get(method, ""):
            return
        if problem:
            self.problems[method] = problem
            log.warning("extra_runtime_failing", runtime=self.name, method=method, error=problem)
        else:
            del self.problems[method]
            log.info("extra_runtime_working", runtime=self.name, method=method)
        self.on_missed_events()
        self.on_change()
