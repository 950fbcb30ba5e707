"""One zone's worker: it records who holds each host, and then makes the changes that are due."""

from collections.abc import Awaitable, Callable, Hashable, Mapping
from functools import partial
from typing import NamedTuple

from windlass import ControllerContext, Obj, ObjView
from windlass_dns.events import HostEvents
from windlass_dns.names import CONFLICT, FAILED, FINISHED, PENDING, PUBLISHED
from windlass_dns.provider import ProviderError, Record
from windlass_dns.publishing import Desired, Outcome, Publisher, desired_for
from windlass_dns.schedule import Schedule
from windlass_dns.session import Session, Sessions
from windlass_dns.tenancy import Allocation
from windlass_dns.zones import change_status, domain_of, entries_of, is_deleted, owner_of

CHECK_SECONDS = 3600.0
"""How often a host is compared with the zone, which repairs a record that somebody has deleted."""
CONFLICT_CHECK_SECONDS = 120.0
BATCH = 20
"""After this many tasks the worker reads the status again, so that a challenge does not wait for a large zone."""
MAX_REJECTIONS = 100
VALIDATION_SECONDS = 600.0
"""A challenge that outlasts its propagation by this much was left by a manager that stopped."""
ACCESS = "/access"
"""The key of the task that finds wrong credentials before any host needs them."""
Edit = Callable[[Obj], None]


class _Task(NamedTuple):
    """`run` returns its edit of the status and when it is due again. `on_error` edits the status instead."""

    goal: Hashable
    run: Callable[[Session], Awaitable[tuple[Edit, float]]]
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
        settings = zone["metadata"]["generation"], owner_of(zone), is_deleted(zone), secret_version
        self._schedule.note_settings(settings)
        tasks = {
            **self._challenge_tasks(zone, longest_seconds + VALIDATION_SECONDS),
            **({} if allocation is None else _host_tasks(zone, allocation)),
            ACCESS: _Task(None, partial(_check_access, zone), lambda _error, _status: None),
        }
        due = self._schedule.due({key: task.goal for key, task in tasks.items()})
        if due:
            zone = await self._run(zone, {key: tasks[key] for key in due[:BATCH]})
        if allocation is not None:
            self._events.report(zone, allocation)
        now = self._clock.monotonic()
        expiries = [deadline - now for deadline in self._challenge_deadlines.values() if deadline > now]
        return min([self._schedule.seconds_until_next(tasks), *expiries, HostEvents.REPEAT_SECONDS])

    async def _run(self, zone: Obj, tasks: Mapping[str, _Task]) -> Obj:
        """Run tasks until one fails, and store their results."""
        edits: list[Edit] = []
        successes: list[tuple[str, Hashable, float]] = []
        failure = ""
        async with self._sessions.open(zone) as session:
            for key, task in tasks.items():
                try:
                    edit, again_seconds = await task.run(session)
                except ProviderError as error:
                    failure = str(error) or "the provider failed without a message"
                    edits.append(partial(task.on_error, failure))
                    self._schedule.failed(key, task.goal, error.retry_after_seconds)
                    break
                edits.append(edit)
                successes.append((key, task.goal, again_seconds))

        def apply(status: Obj) -> None:
            status["error"] = failure
            for edit in edits:
                edit(status)

        zone = await change_status(self._client, domain_of(zone), apply)
        if failure:
            self._events.report_failure(zone, failure)
        for success in successes:  # only now, so that a result that was not stored is found again
            self._schedule.succeeded(*success)
        return zone

    def _challenge_tasks(self, zone: ObjView, lifetime_seconds: float) -> dict[str, _Task]:
        now = self._clock.monotonic()
        challenges = entries_of(zone, "challenges")
        known = self._challenge_deadlines
        self._challenge_deadlines = {one["id"]: known.get(one["id"], now + lifetime_seconds) for one in challenges}
        needed = [
            one
            for one in challenges
            if one["state"] != FINISHED and self._challenge_deadlines[one["id"]] > now and not is_deleted(zone)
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
    entries = {entry["name"]: entry for entry in status.get("hosts", ())}
    for host, claims in allocation.granted.items():
        entries.setdefault(host, {"name": host, "namespace": claims[0].namespace, "state": PENDING})
    status["hosts"] = [entries[host] for host in sorted(entries)]
    rejected = sorted({(claim.host, claim.namespace, reason) for claim, reason in allocation.rejected.items()})
    status["rejected"] = [
        {"name": host, "namespace": namespace, "message": reason}
        for host, namespace, reason in rejected[:MAX_REJECTIONS]
    ]


def _host_tasks(zone: ObjView, allocation: Allocation) -> dict[str, _Task]:
    tasks = {}
    for entry in entries_of(zone, "hosts"):
        host = entry["name"]
        claims = allocation.granted.get(host)
        # A host that passes to another namespace is removed first, so that it does not keep the old one's address.
        if claims and claims[0].namespace == entry["namespace"]:
            desired = desired_for(host, claims, zone)
            tasks[host] = _Task(desired, partial(_publish, zone, host, desired), partial(_fail_host, host))
        else:
            tasks[host] = _Task(None, partial(_remove_host, zone, host), partial(_fail_host, host))
    return tasks


async def _check_access(zone: ObjView, session: Session) -> tuple[Edit, float]:
    await session.read(domain_of(zone))
    return lambda _status: None, CHECK_SECONDS


async def _publish(zone: ObjView, host: str, desired: Desired, session: Session) -> tuple[Edit, float]:
    outcome = await Publisher(session, zone).publish(host, desired)
    return partial(_set_outcome, host, outcome), CONFLICT_CHECK_SECONDS if outcome.state == CONFLICT else CHECK_SECONDS


async def _remove_host(zone: ObjView, host: str, session: Session) -> tuple[Edit, float]:
    await Publisher(session, zone).remove(host)
    return partial(_drop, "hosts", "name", host), 0.0


async def _add_challenge(challenge: Obj, session: Session) -> tuple[Edit, float]:
    record = _record_of(challenge)
    await session.change(add={record} - await session.read(record.name))

    def edit(status: Obj) -> None:
        for entry in _matching(status, "challenges", "id", challenge["id"]):
            entry.pop("error", None)
            if entry["state"] == PENDING:
                entry["state"] = PUBLISHED

    return edit, CHECK_SECONDS


async def _remove_challenge(challenge: Obj, session: Session, *, is_shared: bool) -> tuple[Edit, float]:
    record = _record_of(challenge)
    if not is_shared:
        await session.change(remove={record} & await session.read(record.name))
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
