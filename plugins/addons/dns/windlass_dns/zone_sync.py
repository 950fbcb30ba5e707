"""One zone's worker: it records who holds each host, and then makes the changes that are due."""

from collections.abc import Awaitable, Callable, Hashable, Mapping
from functools import partial
from typing import NamedTuple

from windlass import ControllerContext, Obj, ObjView
from windlass.clock import rfc3339
from windlass.objects import is_being_deleted, set_condition
from windlass_dns.events import HostEvents
from windlass_dns.journal import Journal
from windlass_dns.names import CONFLICT, FAILED, FINISHED, MAX_REJECTIONS, PENDING, PUBLISHED
from windlass_dns.provider import ProviderError, Record
from windlass_dns.publishing import Desired, Outcome, Publisher, desired_for
from windlass_dns.schedule import Schedule
from windlass_dns.session import Session, Sessions
from windlass_dns.surroundings import find_delegation
from windlass_dns.tenancy import Allocation
from windlass_dns.trial import Trial, digest_of, trial_of
from windlass_dns.zones import change_status, domain_of, entries_of, owner_of

CHECK_SECONDS = 3600.0
"""How often a host is compared with the zone, which repairs a record that somebody has deleted."""
CONFLICT_CHECK_SECONDS = 120.0
BATCH = 20
"""After this many tasks the worker reads the status again, so that a challenge does not wait for a large zone."""
VALIDATION_SECONDS = 600.0
"""A challenge that outlasts its propagation by this much was left by a manager that stopped."""
ACCESS = "/access"
"""The key of the task that finds wrong credentials before any host needs them."""
TRIAL = "/trial"
"""The key of the task for which all others wait."""
Edit = Callable[[Obj], None]


class _Batch(NamedTuple):
    """What the tasks of one batch share."""

    zone: ObjView
    session: Session
    journal: Journal
    events: HostEvents


class _Task(NamedTuple):
    """`run` returns its edit of the status and when it is due again. `on_error` edits the status instead."""

    goal: Hashable
    run: Callable[[_Batch], Awaitable[tuple[Edit, float]]]
    on_error: Callable[[str, Obj], None]


class ZoneSync:
    """Lives as long as its DNSZone. `sync` is never called concurrently."""

    def __init__(self, context: ControllerContext, sessions: Sessions) -> None:
        self._client = context.client
        self._clock = context.clock
        self._sessions = sessions
        self._schedule = Schedule(context.clock)
        self._events = HostEvents(context.recorder, context.clock)
        self._challenge_deadlines: dict[str, float] = {}

    async def sync(
        self, zone: Obj, allocation: Allocation | None, secret_version: str, longest_seconds: float
    ) -> float:
        """Do a batch of work, and return when there is more. Raises ApiError.

        `allocation` is None while the claims are not all known. `longest_seconds` is the longest propagation time of
        any zone, for which an order with hosts in several zones may wait.
        """
        zone = await change_status(self._client, domain_of(zone), partial(_record, zone, allocation))
        settings = zone["metadata"]["generation"], owner_of(zone), is_being_deleted(zone), secret_version
        self._schedule.note_settings(settings)
        tasks = {
            **self._challenge_tasks(zone, longest_seconds + VALIDATION_SECONDS),
            **({} if allocation is None else _host_tasks(zone, allocation)),
            ACCESS: _Task(None, _check_access, lambda _error, _status: None),
        }
        digest = digest_of(zone, secret_version)
        if _needs_trial(zone, digest):
            tasks = {TRIAL: _Task(digest, partial(self._try_provider, digest), lambda _error, _status: None)}
        due = self._schedule.due({key: task.goal for key, task in tasks.items()})
        if due:
            zone = await self._run(zone, {key: tasks[key] for key in due[:BATCH]})
        if allocation is not None:
            self._events.report(zone, allocation)
        now = self._clock.monotonic()
        expiries = [deadline - now for deadline in self._challenge_deadlines.values() if deadline > now]
        return min([self._schedule.seconds_until_next(tasks), *expiries, HostEvents.REPEAT_SECONDS])

    async def _run(self, zone: Obj, tasks: Mapping[str, _Task]) -> Obj:
        """Run tasks until the whole zone fails, and store their results."""
        edits: list[Edit] = []
        successes: list[tuple[str, Hashable, float]] = []
        journal = Journal(self._client, zone, tasks)
        is_failing = bool(zone["status"].get("error"))
        zone_error = ""
        last_error = ""
        async with self._sessions.open(zone) as session:
            batch = _Batch(zone, session, journal, self._events)
            for key, task in tasks.items():
                is_zone_task = key in (ACCESS, TRIAL)
                try:
                    if is_failing and not is_zone_task:
                        await _check_access(batch)
                        is_failing = False
                    edit, again_seconds = await task.run(batch)
                except ProviderError as error:
                    last_error = str(error) or "the provider failed without a message"
                    edits.append(partial(task.on_error, last_error))
                    self._schedule.failed(key, task.goal)
                    outage = error if is_failing or is_zone_task else await _find_outage(batch, error)
                    if outage is None:
                        continue
                    zone_error = str(outage) or last_error
                    self._schedule.pause(outage.retry_after_seconds)
                    break
                edits.append(edit)
                successes.append((key, task.goal, again_seconds))
        zone = await self._store(zone, zone_error, [journal.settle, *edits])
        if last_error:
            self._events.report_failure(zone, zone_error or last_error)
        for success in successes:  # only now, so that a result that was not stored is found again
            self._schedule.succeeded(*success)
        if zone_error:  # the host that failed may be deleted, and then only this task can clear the error
            self._schedule.make_due(ACCESS)
        return zone

    async def _try_provider(self, digest: str, batch: _Batch) -> tuple[Edit, float]:
        trial = Trial(self._client, batch.session, batch.zone)
        if _has_blind_apex(batch.zone):
            await Publisher(batch.session, batch.zone, batch.journal.touch).withdraw(domain_of(batch.zone))
            await change_status(self._client, domain_of(batch.zone), partial(_reset_host, domain_of(batch.zone)))
        if is_being_deleted(batch.zone):
            await trial.clean_up()
        else:
            await trial.run(digest)
        return lambda _status: None, 0.0

    async def _store(self, zone: ObjView, error: str, edits: list[Edit]) -> Obj:
        def apply(status: Obj) -> None:
            status["error"] = error
            for edit in edits:
                edit(status)
            if is_being_deleted(zone):
                _explain_deletion(rfc3339(self._clock.now()), status)

        return await change_status(self._client, domain_of(zone), apply)

    def _challenge_tasks(self, zone: ObjView, lifetime_seconds: float) -> dict[str, _Task]:
        now = self._clock.monotonic()
        challenges = entries_of(zone, "challenges")
        known = self._challenge_deadlines
        self._challenge_deadlines = {one["id"]: known.get(one["id"], now + lifetime_seconds) for one in challenges}
        needed = [
            one
            for one in challenges
            if one["state"] != FINISHED and self._challenge_deadlines[one["id"]] > now and not is_being_deleted(zone)
        ]
        tasks = {}
        for challenge in challenges:
            if challenge not in needed:
                is_shared = _record_of(challenge) in map(_record_of, needed)
                run = partial(_remove_challenge, challenge, is_shared=is_shared)
                tasks[challenge["id"]] = _Task(FINISHED, run, partial(_fail_challenge, challenge["id"]))
            elif challenge["state"] == PENDING:
                run = partial(_add_challenge, challenge)
                tasks[challenge["id"]] = _Task(PUBLISHED, run, partial(_fail_challenge, challenge["id"]))
        return tasks


def _record(zone: ObjView, allocation: Allocation | None, status: Obj) -> None:
    """Enter the holders and the rejections. An entry without a claim stays until its records are removed."""
    status["owner"] = owner_of(zone)
    if allocation is None:
        return
    status["observedGeneration"] = zone["metadata"]["generation"]
    kept = [entry for entry in status.get("hosts", ()) if _is_claimed(entry, allocation) or not entry.get("untouched")]
    entries = {entry["name"]: entry for entry in kept}
    for host, claims in allocation.granted.items():
        entries.setdefault(host, {"name": host, "namespace": claims[0].namespace, "state": PENDING, "untouched": True})
    status["hosts"] = [entries[host] for host in sorted(entries)]
    rejected = sorted({(claim.host, claim.namespace, reason) for claim, reason in allocation.rejected.items()})
    status["rejected"] = [
        {"name": host, "namespace": namespace, "message": reason}
        for host, namespace, reason in rejected[:MAX_REJECTIONS]
    ]


def _needs_trial(zone: ObjView, digest: str) -> bool:
    """Return whether the trial is due. A deleted zone gets no new one, but may have to finish one."""
    if is_being_deleted(zone):
        return bool(trial_of(zone).get("hasRecords")) or _has_blind_apex(zone)
    return trial_of(zone).get("passed") != digest


def _has_blind_apex(zone: ObjView) -> bool:
    """Return whether the apex has failed with a marker in a zone without a trial.

    0.6.0 left it so at vendors whose apex it could not list, and whose third-party addresses it therefore did not see.
    """
    if trial_of(zone) or zone["spec"]["provider"] != "lexicon":
        return False
    entries = _matching(zone["status"], "hosts", "name", domain_of(zone))
    return any(one["state"] == FAILED and not one.get("certifiable") and not one.get("untouched") for one in entries)


def _reset_host(host: str, status: Obj) -> None:
    for entry in _matching(status, "hosts", "name", host):
        entry.update(state=PENDING, message="")


def _explain_deletion(now: str, status: Obj) -> None:
    """Set the condition that `windlass why` shows for a deleted zone."""
    failed = [entry for entry in status.get("hosts", ()) if entry["state"] == FAILED]
    errors = [f"{entry['name']}: {entry['message']}" for entry in failed]
    errors += [f"{entry['name']}: {entry['error']}" for entry in status.get("challenges", ()) if entry.get("error")]
    error = status["error"] or next(iter(errors), "")
    reason = f"its records cannot be removed ({error})" if error else "its records are being removed"
    message = f"{reason}. To leave them, set spec.keepRecords"
    condition = {"type": "DeletionBlocked", "status": "True", "reason": "RecordsRemain", "message": message}
    status["conditions"] = set_condition(status.get("conditions"), condition, now)


def _is_claimed(entry: ObjView, allocation: Allocation) -> bool:
    """Return whether the holder still has a claim. A host that changes hands loses the old one's address first."""
    claims = allocation.granted.get(entry["name"], [])
    return any(claim.namespace == entry["namespace"] for claim in claims)


def _host_tasks(zone: ObjView, allocation: Allocation) -> dict[str, _Task]:
    tasks = {}
    for entry in entries_of(zone, "hosts"):
        host = entry["name"]
        if _is_claimed(entry, allocation):
            desired = desired_for(host, allocation.granted[host], zone)
            tasks[host] = _Task(desired, partial(_publish, host, desired), partial(_fail_host, host))
        else:
            tasks[host] = _Task(None, partial(_remove_host, host), partial(_fail_host, host))
    return tasks


async def _check_access(batch: _Batch) -> tuple[Edit, float]:
    await batch.session.read(domain_of(batch.zone))
    return lambda _status: None, CHECK_SECONDS


async def _find_outage(batch: _Batch, error: ProviderError) -> ProviderError | None:
    """Return the error of the whole zone after a task has failed, or None if the failure concerns only its name."""
    if error.retry_after_seconds:
        return error
    try:
        await _check_access(batch)
    except ProviderError as outage:
        return outage
    return None


async def _publish(host: str, desired: Desired, batch: _Batch) -> tuple[Edit, float]:
    outcome = await Publisher(batch.session, batch.zone, batch.journal.touch).publish(host, desired)
    return partial(_set_outcome, host, outcome), CONFLICT_CHECK_SECONDS if outcome.state == CONFLICT else CHECK_SECONDS


async def _remove_host(host: str, batch: _Batch) -> tuple[Edit, float]:
    delegation = await Publisher(batch.session, batch.zone, batch.journal.touch).remove(host)
    if delegation:
        batch.events.report_leftovers(batch.zone, host, str(delegation))
    return partial(_drop, "hosts", "name", host), 0.0


async def _add_challenge(challenge: Obj, batch: _Batch) -> tuple[Edit, float]:
    record = _record_of(challenge)
    await batch.session.change(add={record} - await batch.session.read(record.name))

    def edit(status: Obj) -> None:
        for entry in _matching(status, "challenges", "id", challenge["id"]):
            entry.pop("error", None)
            if entry["state"] == PENDING:
                entry["state"] = PUBLISHED

    return edit, CHECK_SECONDS


async def _remove_challenge(challenge: Obj, batch: _Batch, *, is_shared: bool) -> tuple[Edit, float]:
    record = _record_of(challenge)
    try:
        if not is_shared:
            await batch.session.change(remove={record} & await batch.session.read(record.name))
    except ProviderError as error:
        if error.retry_after_seconds:
            raise
        delegation = await find_delegation(batch.session, record.name, domain_of(batch.zone))
        if delegation is None:
            raise
        batch.events.report_leftovers(batch.zone, record.name, str(delegation))
    return partial(_drop, "challenges", "id", challenge["id"]), 0.0


def _record_of(challenge: Obj) -> Record:
    return Record(challenge["name"], "TXT", challenge["value"])


def _matching(status: Obj, field: str, key: str, value: str) -> list[Obj]:
    return [entry for entry in status.get(field, ()) if entry[key] == value]


def _drop(field: str, key: str, value: str, status: Obj) -> None:
    status[field] = [entry for entry in status.get(field, ()) if entry[key] != value]


def _set_outcome(host: str, outcome: Outcome, status: Obj) -> None:
    for entry in _matching(status, "hosts", "name", host):
        entry.update(state=outcome.state, message=outcome.message, certifiable=True)
        if not outcome.certifiable:
            del entry["certifiable"]


def _fail_host(host: str, error: str, status: Obj) -> None:
    """`certifiable` stays, so that an outage of the provider does not take a wildcard out of its certificate."""
    for entry in _matching(status, "hosts", "name", host):
        entry.update(state=FAILED, message=error)


def _fail_challenge(identifier: str, error: str, status: Obj) -> None:
    for entry in _matching(status, "challenges", "id", identifier):
        entry["error"] = error
