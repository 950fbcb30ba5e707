"""The commit wrapper that applies the rules."""

from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager, nullcontext
from itertools import chain

from windlass.apimachinery.scheme import KindDefinition
from windlass.apiserver.context import Server
from windlass.registry.commit import PendingWrite
from windlass.registry.errors import forbidden
from windlass_api.tenancy import addresses, backends, hosts
from windlass_api.tenancy.lock import StoreLock
from windlass_api.tenancy.writers import may_write_in

KINDS = {("networking.k8s.io", "Ingress"), ("", "Service"), ("", "Endpoints"), ("discovery.k8s.io", "EndpointSlice")}


class TenancyGuard:
    """Rejects the writes of users without cluster-wide rights, and warns the others of a shared host."""

    def __init__(self, _server: Server) -> None:
        self._index = hosts.HostIndex()
        self._lock = StoreLock()

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether a kind routes traffic."""
        return (kind.group, kind.kind) in KINDS

    def wrap(self, write: PendingWrite) -> AbstractAsyncContextManager[None] | None:
        """Check a write. Raises ForbiddenError."""
        is_ingress = write.kind.kind == "Ingress"
        if write.new is None or write.operation == "DELETE" or (is_ingress and write.subresource):
            return None
        is_limited = not may_write_in(write, "")
        if is_ingress:
            return self._ingress(write, is_limited=is_limited)
        if not is_limited:
            return None
        if write.kind.kind != "Service":
            _reject(write, addresses.foreign_endpoints(write))
            return None
        _reject(write, addresses.taken_addresses(write))
        if backends.external_name(write.new) in ("", backends.external_name(write.old)):
            return None
        return self._checked(write, backends.foreign_backends(write))

    @asynccontextmanager
    async def _ingress(self, write: PendingWrite, *, is_limited: bool) -> AsyncIterator[None]:
        needs_check = is_limited and (hosts.added_claims(write) or backends.adds_backend(write))
        reasons = chain(hosts.taken_hosts(write, self._index), backends.foreign_backends(write))
        async with self._checked(write, reasons) if needs_check else nullcontext():
            yield
        write.context.warnings.extend(hosts.sharing_warnings(write, self._index))

    @asynccontextmanager
    async def _checked(self, write: PendingWrite, reasons: Iterator[str]) -> AsyncIterator[None]:
        """Evaluate the rules and commit while no other such write runs, since each of two might pass alone."""
        async with nullcontext() if write.dry_run else self._lock.held(write.backend):
            _reject(write, reasons)
            yield


def _reject(write: PendingWrite, reasons: Iterator[str]) -> None:
    for reason in reasons:
        raise forbidden(write.kind, write.name, reason)
