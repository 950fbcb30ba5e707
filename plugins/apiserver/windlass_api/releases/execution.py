"""The task of one release, from its record to its last phase. A request may wait for it, but does not own it."""

import asyncio
from collections.abc import Awaitable
from contextlib import suppress
from dataclasses import dataclass, field

import orjson

from windlass.aio import first
from windlass.aio.fairness import offload
from windlass.errors import GoneError, UnavailableError, WindlassError
from windlass.logs import get_logger
from windlass_api.manifests.locating import Locator
from windlass_api.manifests.ownership import Ownership
from windlass_api.manifests.pruning import read_ownership
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.releases.history import Application, History, application_of
from windlass_api.releases.journal import RENEW_SECONDS, Journal, LeaseLostError
from windlass_api.releases.kinds import Phase
from windlass_api.releases.plan import Plan
from windlass_api.releases.readiness import Report
from windlass_api.releases.release import Release
from windlass_api.releases.services import Services

INTERRUPTED = (
    "the release was interrupted; unless its record was deleted, the cluster continues it, "
    "and `windlass releases` shows the result"
)
log = get_logger(__name__)


@dataclass(slots=True)
class Execution:
    """A new release."""

    services: Services
    application: Application
    number: int
    plan: Plan
    ownership: Ownership | None
    report: Report
    _written: asyncio.Event = field(default_factory=asyncio.Event)
    _release: Release | None = None
    _error: WindlassError | None = None

    async def run(self) -> Release:
        """Return the release when it changes nothing more. Raises KeyExistsError if another one has its number."""
        self.services.tasks.start(self._run())
        await self._written.wait()
        if self._release is None:
            raise self._error or UnavailableError(INTERRUPTED)
        return self._release

    async def _run(self) -> None:
        try:
            content = await offload(lambda: orjson.dumps(self.plan.to_json()))
            with self.services.tasks.charging(self.plan.caller.user.name, len(content)):
                journal = await History(self.services.backend).begin(self.application, self.number, self.plan, content)
                del content
                await _with_lease(journal, self._carry_out(journal))
        except WindlassError as error:
            self._error = error
        finally:
            self._written.set()

    async def _carry_out(self, journal: Journal) -> None:
        release = Release(self.services, self.plan, journal, self.ownership)
        release.report = self.report
        await _write(self.services, release)
        release.report = lambda _line: None
        self._release = release
        self._written.set()
        await _observe(self.services, release)


async def resume(services: Services, journal: Journal) -> None:
    """Take over a release, unless another server is first."""
    with suppress(LeaseLostError):
        await journal.save()
        await _with_lease(journal, _continue(services, journal))


async def _continue(services: Services, journal: Journal) -> None:
    try:
        plan = await History(services.backend).load(journal.record)
    except GoneError as error:
        # Nothing is changed before the content is complete, and the record is renewed only after that.
        has_started = journal.record["status"]["renewals"] > 1
        await journal.save(phase=Phase.FAILED if has_started else Phase.UNDONE, message=error)
        return
    subrequests = Subrequests(services.app, plan.caller)
    stored = await Locator(subrequests, plan.options).read_all([result.manifest for result in plan.results])
    release = Release(services, plan, journal, await read_ownership(subrequests, plan.options, stored))
    await _write(services, release)
    await _observe(services, release)


async def _with_lease(journal: Journal, work: Awaitable[None]) -> None:
    """Stop the work when the lease is lost. After a temporary error, the lease expires and the release is resumed."""
    name = journal.record["metadata"]["name"]
    try:
        await first(work, journal.renew())
    except WindlassError as error:
        log.warning("release_interrupted", name=name, error=repr(error))
    except Exception as error:
        log.exception("release_failed", name=name)
        with suppress(LeaseLostError):
            await journal.save(phase=Phase.FAILED, message=f"internal error: {type(error).__name__}")


async def _write(services: Services, release: Release) -> None:
    await release.write()
    with suppress(WindlassError):  # the next release trims again
        history = History(services.backend)
        if release.plan.options.stays_in_history:
            await history.trim(application_of(release.journal.record))
        else:
            await history.forget([release.journal.record])


async def _observe(services: Services, release: Release) -> None:
    """Observe the workloads, until a later release changes them."""
    journal = release.journal
    if journal.phase is not Phase.WAITING or not release.plan.options.stays_in_history:
        return

    async def is_latest() -> bool:
        records = await History(services.backend).records(application_of(journal.record))
        return all(record["spec"]["number"] <= journal.record["spec"]["number"] for record in records)

    async def superseded() -> None:
        while await is_latest():
            await services.clock.sleep(RENEW_SECONDS / 6)

    await first(release.observe(), superseded())
    if journal.phase is Phase.WAITING:
        await journal.save(phase=Phase.APPLIED)
