"""Keeps this node's condition in one claim's status equal to its report."""

from contextlib import suppress
from typing import Any

from windlass import Clock, ConflictError, ForbiddenError, InvalidError, NotFoundError, ObjView
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.client.client import STRATEGIC_MERGE_PATCH
from windlass.clock import rfc3339
from windlass_hostagent.pods.volumes.unsent.condition import Report
from windlass_kinds.core.v1.volumes.unsent_writes import ABANDONED, WAITING, unsent_condition, unsent_patch

WAITING_READ_SECONDS = 4.0
"""How often a claim with waiting files is read, to notice that an administrator has abandoned them."""
READ_SECONDS = 60.0
"""The same for any other report, which a restored backup of the cluster may lack."""


class ClaimPublisher:
    """`claim` is a PersistentVolume's `claimRef`. With `is_new`, the claim cannot have this node's condition yet."""

    def __init__(self, client: Any, clock: Clock, claim: ObjView, *, is_new: bool) -> None:
        self.claim = claim
        self.is_abandoned = False
        """Whether the last read has shown that nobody wants the waiting files: on request, or as the claim is gone."""
        self._client = client
        self._clock = clock
        self._published: Report | None = None
        self._is_known = is_new
        self._read_at = 0.0

    def shows(self, report: Report | None) -> bool:
        """Return whether the claim is known to have this report."""
        return self._is_known and self._published == report

    async def publish(self, node: str, report: Report | None) -> None:
        """Write the report, unless the claim has it. Raises ApiError and OSError."""
        if self.shows(report) and not self._is_read_due():
            return
        may_be_there = not self.shows(None)
        self._is_known = False
        self.is_abandoned = False
        try:
            await self._write(node, report, may_be_there=may_be_there)
        except NotFoundError:
            self.is_abandoned = True
        self._published = report
        self._is_known = True
        self._read_at = self._clock.monotonic()

    def _is_read_due(self) -> bool:
        if self._published is None:
            return False
        interval = WAITING_READ_SECONDS if self._published.reason == WAITING else READ_SECONDS
        return self._clock.monotonic() - self._read_at >= interval

    async def _write(self, node: str, report: Report | None, *, may_be_there: bool) -> None:
        try:
            claim = await self._client.get(PERSISTENTVOLUMECLAIMS, self.claim["name"], self.claim["namespace"])
        except ForbiddenError:  # the node has neither a pod nor a condition, as far as the authorizer's cache knows
            if report is not None:
                await self._set(node, report, {})
            elif may_be_there:
                with suppress(ConflictError, ForbiddenError, InvalidError):  # another claim has the name
                    await self._patch(node, None)
            return
        if claim["metadata"]["uid"] != self.claim["uid"]:
            self.is_abandoned = True
            return
        current = unsent_condition(claim, node) or {}
        if report is None:
            if current:
                await self._patch(node, None)
        elif report.reason == WAITING and current.get("reason") == ABANDONED:
            self.is_abandoned = True
        elif (current.get("status"), current.get("reason"), current.get("message")) != ("True", *report):
            await self._set(node, report, current)

    async def _set(self, node: str, report: Report, current: ObjView) -> None:
        since = current.get("lastTransitionTime") or rfc3339(self._clock.now())
        await self._patch(node, {"status": "True", "lastTransitionTime": since, **report._asdict()})

    async def _patch(self, node: str, condition: ObjView | None) -> None:
        await self._client.patch(
            PERSISTENTVOLUMECLAIMS,
            self.claim["name"],
            unsent_patch(self.claim["uid"], node, condition),
            self.claim["namespace"],
            patch_type=STRATEGIC_MERGE_PATCH,
            subresource="status",
        )
