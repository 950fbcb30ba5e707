"""Keeps scans current without stalling the scheduler: what one call cannot finish continues in the background."""

import sys
from collections import deque
from collections.abc import Callable, Coroutine
from typing import Any
from weakref import WeakKeyDictionary, WeakValueDictionary

from windlass.logs import get_logger
from windlass.plugin.interfaces.cluster_view import PodInfo, PodRequirements
from windlass.plugin.interfaces.scheduler import SchedulerHandle
from windlass_devices.allocation.demands import Requests
from windlass_devices.allocation.inventory import Inventory, Scan

CALL_ALLOWANCE = 50_000
"""The work that one call of the scheduler may start, in the units of `selection.NODE_LIMIT`."""
BACKGROUND_ALLOWANCE = 5_000
SECONDS_PER_UNIT = 1e-6
RECENT_SCANS = 16
log = get_logger(__name__)

Spawn = Callable[[Coroutine[Any, Any, None]], None]


class Scanner:
    """A scan is kept while a pod waits for it, and a few more for the next pods of the same workloads."""

    def __init__(self, inventory: Inventory, handle: SchedulerHandle, spawn: Spawn) -> None:
        self._inventory = inventory
        self._handle = handle
        self._spawn = spawn
        self._scans: WeakValueDictionary[Requests, Scan] = WeakValueDictionary()
        self._awaited: WeakKeyDictionary[PodRequirements, set[Scan]] = WeakKeyDictionary()
        self._recent: deque[Scan] = deque(maxlen=RECENT_SCANS)
        self._unfinished: dict[Scan, set[str]] = {}
        """The UIDs of the pods to activate when a scan is finished. The first scan has the next turn."""

    def scan(self, pod: PodInfo, requests: Requests) -> Scan | None:
        """Return the current scan of a pod's requests, or None if the pod will be activated when there is one."""
        scan = self._scans.get(requests)
        if scan is None:
            scan = Scan(requests)
            self._scans[requests] = scan
            self._recent.append(scan)
        self._awaited.setdefault(pod.requirements, set()).add(scan)
        if scan not in self._unfinished:
            self._inventory.advance(scan, sys.maxsize if self._handle.is_read_only else CALL_ALLOWANCE)
            if not scan.pending:
                return scan
        if not self._unfinished:
            self._spawn(self._finish_all())
        self._unfinished.setdefault(scan, set()).add(pod.uid)
        return None

    async def _finish_all(self) -> None:
        spent = CALL_ALLOWANCE
        while self._unfinished:
            # A pause as long as the work leaves half of the time to other pods.
            await self._handle.clock.sleep(spent * SECONDS_PER_UNIT)
            scan = next(iter(self._unfinished))
            pod_uids = self._unfinished.pop(scan)
            try:
                spent = self._inventory.advance(scan, BACKGROUND_ALLOWANCE)
            except Exception:  # the other scans must continue
                log.exception("device_search_failed")
                scan.version = -1
                continue
            if scan.pending:
                self._unfinished[scan] = pod_uids
            else:
                self._handle.activate(pod_uids)
