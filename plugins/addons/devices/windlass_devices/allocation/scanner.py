"""Keeps surveys current without stalling the scheduler: what one call cannot finish continues in the background."""

import sys
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any
from weakref import WeakKeyDictionary, WeakValueDictionary

from windlass.logs import get_logger
from windlass.plugin.interfaces.cluster_view import PodInfo, PodRequirements
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass_devices.allocation.demands import Requests
from windlass_devices.allocation.inventory import Inventory, Survey

CALL_ALLOWANCE = 50_000
"""The work that one call of the scheduler may start, in the units of `selection.NODE_LIMIT`."""
BACKGROUND_ALLOWANCE = 5_000
SECONDS_PER_UNIT = 1e-6
RECENT_SURVEYS = 16
log = get_logger(__name__)

Spawn = Callable[[Coroutine[Any, Any, None]], None]


class Surveyor:
    """A survey is kept while a pod waits for it, and a few more for the next pods of the same workloads."""

    def __init__(self, inventory: Inventory, handle: SchedulerHandle, spawn: Spawn) -> None:
        self._inventory = inventory
        self._handle = handle
        self._spawn = spawn
        self._surveys: WeakValueDictionary[Requests, Survey] = WeakValueDictionary()
        self._awaited: WeakKeyDictionary[PodRequirements, set[Survey]] = WeakKeyDictionary()
        self._recent: deque[Survey] = deque(maxlen=RECENT_SURVEYS)
        self._unfinished: dict[Survey, set[str]] = {}
        """The UIDs of the pods to activate when a survey is finished. The first survey has the next turn."""

    def survey(self, pod: PodInfo, requests: Requests) -> Survey | None:
        """Return the current survey of a pod's requests, or None if the pod will be activated when there is one."""
        survey = self._surveys.get(requests)
        if survey is None:
            survey = self._surveys[requests] = Survey(requests)
            self._recent.append(survey)
        self._awaited.setdefault(pod.requirements, set()).add(survey)
        if survey not in self._unfinished:
            self._inventory.advance(survey, sys.maxsize if self._handle.is_read_only else CALL_ALLOWANCE)
            if not survey.pending:
                return survey
        if not self._unfinished:
            self._spawn(self._finish_all())
        self._unfinished.setdefault(survey, set()).add(pod.uid)
        return None

    async def _finish_all(self) -> None:
        spent = CALL_ALLOWANCE
        while self._unfinished:
            # A pause as long as the work leaves half of the time to other pods.
            await self._handle.clock.sleep(spent * SECONDS_PER_UNIT)
            survey = next(iter(self._unfinished))
            pod_uids = self._unfinished.pop(survey)
            try:
                spent = self._inventory.advance(survey, BACKGROUND_ALLOWANCE)
            except Exception:  # the other surveys must continue
                log.exception("device_search_failed")
                survey.version = -1
                continue
            if survey.pending:
                self._unfinished[survey] = pod_uids
            else:
                self._handle.activate(pod_uids)
