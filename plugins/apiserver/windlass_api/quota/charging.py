"""Charge a write to its namespace's ResourceQuotas before the commit, so that usage never exceeds a limit.

The ResourceQuota is the ledger. A charge updates its status, conditional on its revision, which serializes any number
of API servers. Within one server a lock per namespace avoids conflicts. A failed commit is refunded. If the server dies
in between, the quota controller lets the charge expire (`docs/decisions/0004`).
"""

import asyncio
import secrets
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial

from windlass.aio.fairness import offload
from windlass.apimachinery.apply.envelope import Envelope
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.apiserver.context import Server
from windlass.errors import ApiError, RevisionMismatchError, StoreUnavailableError, UnknownOutcomeError
from windlass.logs import get_logger
from windlass.registry.commit import PendingWrite, commit_update, with_revision
from windlass.registry.current import Current, load
from windlass.registry.errors import conflict, forbidden
from windlass.registry.options import RequestContext, Target, Written
from windlass_kinds.rules.extended_resources import classes_by_resource
from windlass_kinds.rules.quota_charges import ChargeRequest, QuotaExceededError, charge, refund
from windlass_kinds.rules.quota_usage import CLAIMS, DEVICE_CLAIMS, IGNORED, PODS, SERVICES, extended_usage

QUOTAS = "resourcequotas"
MAX_ATTEMPTS = 64
log = get_logger(__name__)


class QuotaLedger:
    """The commit wrapper that charges quotas. A charge is itself a commit, of a status, which is never charged."""

    def __init__(self) -> None:
        self.locks: dict[str, asyncio.Lock] = {}
        """By namespace."""
        self.written: dict[tuple[str, str], tuple[Envelope, int]] = {}
        """The quotas that this server wrote, with their revisions, until the cache has them."""

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether quotas can count a kind."""
        return kind.namespaced and (kind.group, kind.plural) not in IGNORED

    def wrap(self, write: PendingWrite) -> AbstractAsyncContextManager[None] | None:
        """Charge a write to its namespace's quotas around its commit. Raises ForbiddenError if it exceeds one."""
        new = write.new
        if new is None or not _may_grow(write, new):
            return None
        names = [quota["metadata"]["name"] for quota in write.backend.reader.list(QUOTAS, write.namespace)]
        if not names:
            return None
        # An earlier resize may have been infeasible, which must not make this one free.
        if write.subresource == "resize":
            new = {**new, "status": {**(new.get("status") or {}), "conditions": []}}
        group_resource = (write.kind.group, write.kind.plural)
        now = write.backend.clock.now()
        extended = {}
        if group_resource == DEVICE_CLAIMS and write.old is None:
            reader = write.backend.reader
            classes = classes_by_resource(reader.list("deviceclasses.resource.k8s.io"))
            extended = extended_usage(new, classes, partial(reader.get, "pods"), now)
        request = ChargeRequest(group_resource, new, write.old, now, secrets.token_hex(3), write.dry_run, extended)
        return _charged(_Charges(self, write, request), names)


@asynccontextmanager
async def _charged(charges: _Charges, names: list[str]) -> AsyncIterator[None]:
    """Refund a failed commit. After a cancellation or an unknown outcome the object may exist, so the charge stays."""
    await charges.charge(names)
    try:
        yield
    except UnknownOutcomeError:
        raise
    except Exception:
        await charges.refund()
        raise


def _may_grow(write: PendingWrite, new: Obj) -> bool:
    """Return whether a write can raise an object's usage, or move the object into a quota's scope."""
    if write.operation == "DELETE":
        return False
    group_resource = (write.kind.group, write.kind.plural)
    if write.subresource:
        return group_resource == PODS and write.subresource == "resize"
    if write.old is not None and group_resource == PODS:
        return "activeDeadlineSeconds" in new["spec"].keys() - write.old["spec"].keys()
    return write.old is None or group_resource in (SERVICES, CLAIMS)


class _Charges:
    """The charges of one write."""

    def __init__(self, ledger: QuotaLedger, write: PendingWrite, request: ChargeRequest) -> None:
        self._ledger = ledger
        self._write = write
        self._request = request
        self._backend = write.backend
        self._context = RequestContext(write.user, dry_run=write.dry_run)
        kind = write.backend.scheme.by_resource("", "v1", QUOTAS)
        assert kind is not None
        self._kind: KindDefinition = kind
        self._charged_quotas: list[str] = []

    async def charge(self, names: list[str]) -> None:
        """Charge all quotas, or none."""
        async with self._lock():
            try:
                for name in names:
                    self._charged_quotas.append(name)  # before the write, which may commit even if it raises
                    await self._change(name, self._charged)
            except BaseException:
                await self._refund_all()
                raise

    async def refund(self) -> None:
        """Undo the charges. One that cannot be undone now expires later."""
        async with self._lock():
            await self._refund_all()

    def _lock(self) -> asyncio.Lock:
        return self._ledger.locks.setdefault(self._write.namespace, asyncio.Lock())

    async def _refund_all(self) -> None:
        while self._charged_quotas:
            name = self._charged_quotas.pop()
            try:
                await self._change(name, lambda quota: refund(quota, self._request.key))
            except (ApiError, StoreUnavailableError, UnknownOutcomeError) as error:
                log.warning("quota_not_refunded", quota=name, namespace=self._write.namespace, error=str(error))

    def _charged(self, quota: Obj) -> Obj | None:
        try:
            return charge(quota, self._request)
        except QuotaExceededError as error:
            raise forbidden(self._write.kind, self._write.name, str(error)) from None

    async def _change(self, name: str, change: Callable[[Obj], Obj | None]) -> None:
        """Update a quota, retrying on conflicts. A write is only rejected on data read from the store."""
        quota_target = Target(self._kind, self._write.namespace, name, "status")
        fresh = False
        for _ in range(MAX_ATTEMPTS):
            current = await self._load(quota_target, fresh=fresh)
            if current is None:
                return
            try:
                new = await offload(change, current.obj, when=self._write.context.large)
                if new is None:
                    return
                written = await commit_update(
                    self._backend, self._context, quota_target, current.stored.with_obj(new), current
                )
            except RevisionMismatchError:
                fresh = True
                continue
            except ApiError:
                if current.fresh:
                    raise
                fresh = True
                continue
            if not self._context.dry_run:
                revision = int(Written(written).obj["metadata"]["resourceVersion"])
                stored = current.stored.with_obj(with_revision(new, revision))
                self._ledger.written[quota_target.namespace, quota_target.name] = (stored, revision)
            return
        raise conflict(self._kind, name)

    async def _load(self, quota_target: Target, *, fresh: bool) -> Current | None:
        """Return the quota as this server wrote it last, unless the cache has a newer one."""
        current = await load(self._backend, quota_target, fresh=fresh)
        known = self._ledger.written.get((quota_target.namespace, quota_target.name))
        if known is None or fresh:
            return current
        if current is None or current.revision >= known[1]:
            del self._ledger.written[quota_target.namespace, quota_target.name]
            return current
        return Current(*known, fresh=False)


def build(_server: Server) -> QuotaLedger:
    """Return the wrapper."""
    return QuotaLedger()
