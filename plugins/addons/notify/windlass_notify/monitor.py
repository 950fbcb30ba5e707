"""Polls the diagnosis, and decides when an incident begins and ends.

Every wait is counted in memory, on the monotonic clock. A new leader starts them again, which can only delay a message.
"""

from collections import Counter
from functools import partial

from windlass import ApiError, ControllerContext, Obj
from windlass.aio import within
from windlass.apis.resources import PODS
from windlass.client import Informer
from windlass.clock import rfc3339
from windlass.logs import get_logger
from windlass_notify.api import backup_states, change_status, diagnose, diagnose_object, recipients
from windlass_notify.consequences import Consequences, attributed
from windlass_notify.incidents import Key, announce, is_alarming, lost_nodes, ongoing, open_keys, problems_by_key
from windlass_notify.names import namespaces_of

POLL_SECONDS = 15.0
POLL_TIMEOUT_SECONDS = 120.0
SIGHTINGS = 3
"""An incident begins with the third poll that shows it. A container may crash until its database has started."""
FORGET_SECONDS = 120.0
"""Sightings that are further apart do not add up."""
RELAPSE_SECONDS = 3600.0
"""An incident that returns within this time must then be gone for as long."""
MAX_VERIFIED = 50
"""In one poll."""
CLUSTER_BACKUP = Key("Namespace", "", "kube-system", "backup")
log = get_logger(__name__)


class Monitor:
    """Keeps the incidents of all targets current."""

    def __init__(self, context: ControllerContext, targets: Informer) -> None:
        self.is_blind = False
        """Whether the last poll failed."""
        self._client = context.client
        self._clock = context.clock
        self._targets = targets
        self._pods = context.informers.informer(PODS)
        self._resolve_seconds = context.config["resolve_seconds"]
        self._has_lost_node = False
        self._sightings: Counter[Key] = Counter()
        self._alarmed_at: dict[Key, float] = {}
        self._ongoing_at: dict[Key, float] = {}
        self._resolved_at: dict[Key, float] = {}

    async def run(self) -> None:
        """Poll until cancelled. A slow diagnosis gets at most half of the API server's time."""
        await self._pods.wait_synced()
        while True:
            started = self._clock.monotonic()
            try:
                await within(self._clock, POLL_TIMEOUT_SECONDS, self._poll())
                self.is_blind = False
            except (ApiError, TimeoutError) as error:
                log.warning("notify_poll_failed", error=str(error))
                self.is_blind = True
                self._ongoing_at.clear()  # an incident may have gone on unseen
            seconds = self._clock.monotonic() - started
            await self._clock.sleep(max(POLL_SECONDS - seconds, min(seconds, POLL_SECONDS)))

    async def _poll(self) -> None:
        targets = [target for target in recipients(self._targets) if not namespaces_of(target)]
        if not targets:
            return
        diagnosis = await diagnose(self._client, all="true")
        for part in ("problems", "pending"):
            diagnosis[part] = [attributed(entry, self._pods) for entry in diagnosis[part]]
        self._has_lost_node = bool(lost_nodes(diagnosis))
        confirmed = self._confirmed(diagnosis)
        announced = {key for target in targets for key in open_keys(target.get("status", {}))}
        over = await self._over(announced, ongoing(diagnosis))
        change = partial(announce, confirmed=confirmed, over=over, now=rfc3339(self._clock.now()))
        for target in targets:
            await change_status(self._client, target["metadata"]["name"], change)
        for key in over:
            self._resolved_at[key] = self._clock.monotonic()
            self._sightings.pop(key, None)

    def _confirmed(self, diagnosis: Obj) -> dict[Key, list[Obj]]:
        """Count a poll, and return the problems of the incidents that have lasted."""
        now = self._clock.monotonic()
        consequences = Consequences(diagnosis, self._pods)
        own = [problem for problem in diagnosis["problems"] if not consequences.include(problem)]
        by_key = problems_by_key({"problems": own})
        found = {key: problems for key, problems in by_key.items() if any(map(is_alarming, problems))}
        recent = {key: at for key, at in self._alarmed_at.items() if now - at < FORGET_SECONDS}
        self._sightings = Counter({key: self._sightings[key] for key in recent}) + Counter(found.keys())
        self._alarmed_at = recent | dict.fromkeys(found, now)
        return {key: problems for key, problems in found.items() if self._sightings[key] >= SIGHTINGS}

    async def _over(self, announced: set[Key], current: set[Key]) -> dict[Key, str]:
        """Return how each incident has ended that has been gone for long enough."""
        now = self._clock.monotonic()
        over = {}
        self._ongoing_at = {key: now if key in current else self._ongoing_at.get(key, now) for key in announced}
        self._resolved_at = {
            key: at for key, at in self._resolved_at.items() if key in announced or now - at < RELAPSE_SECONDS
        }
        due = [key for key in sorted(announced - current) if now - self._ongoing_at[key] >= self._hold_seconds(key)]
        for key in sorted(due, key=self._ongoing_at.__getitem__)[:MAX_VERIFIED]:
            outcome = await self._outcome(key)
            if outcome:
                over[key] = outcome
            else:
                self._ongoing_at[key] = now
        return over

    def _hold_seconds(self, key: Key) -> float:
        return float(max(self._resolve_seconds, RELAPSE_SECONDS if key in self._resolved_at else 0))

    async def _outcome(self, key: Key) -> str:
        """Return how an incident has ended, or ''. The diagnosis of a large cluster may have skipped its object."""
        if key == CLUSTER_BACKUP:
            return await self._backup_outcome()
        diagnosis = await diagnose_object(self._client, key.kind, key.namespace, key.name)
        if diagnosis is None or diagnosis.get("deleted"):
            return "It has been deleted."
        # A log only adds detail to a problem.
        is_complete = all(skipped["resource"] == "pods/log" for skipped in diagnosis["skipped"])
        return "`windlass why` no longer reports the problem." if is_complete and key not in ongoing(diagnosis) else ""

    async def _backup_outcome(self) -> str:
        """Require a success. A server that has restarted, or does not respond, reports no failure either."""
        states = await backup_states(self._client) - {"off"}
        if states == {"current"}:
            return "A scheduled backup has succeeded."
        if states or self._has_lost_node:  # that machine may be the one with the schedule
            return ""
        return "No API server that runs has a backup schedule any more."
