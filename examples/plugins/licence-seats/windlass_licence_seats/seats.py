"""Reserves and releases seats. Every pod that was granted a seat has its Lease, so a crash can only leak a seat."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress

from windlass import (
    AlreadyExistsError,
    ConflictError,
    ForbiddenError,
    KindDefinition,
    NotFoundError,
    Obj,
    UnknownOutcomeError,
)
from windlass.objects import labels_of
from windlass.plugin.apiserver import ServerContext, Write
from windlass.typed import LEASES, PODS, Lease

LABEL = "example.org/licence"
NAMESPACE = "kube-system"
REPAIR_SECONDS = 120
"""Longer than any request, so that a pod whose seat is this old has been stored, or never will be."""


def licence_of(pod: Obj | None) -> str | None:
    return labels_of(pod).get(LABEL) if pod else None


def holder_of(pod: Obj) -> str:
    return "{namespace}/{name}/{uid}".format_map(pod["metadata"])


async def taken_seats(server: ServerContext, licence: str = "") -> Sequence[Lease]:
    """Return the Leases of one licence, or of all."""
    selector = f"{LABEL}={licence}" if licence else LABEL
    return (await server.client.list(LEASES, NAMESPACE, label_selector=selector))["items"]


async def release(server: ServerContext, seat: Lease) -> None:
    """Free a seat, unless another server has freed it, and perhaps granted it again."""
    with suppress(NotFoundError, ConflictError):
        await server.client.delete(LEASES, seat["metadata"]["name"], NAMESPACE, uid=seat["metadata"]["uid"])


class SeatWrapper:
    """Wraps the creation and the removal of labelled pods."""

    def __init__(self, server: ServerContext) -> None:
        self.server = server

    def applies_to(self, kind: KindDefinition) -> bool:
        return kind.resource == PODS

    def wrap(self, write: Write):
        if write.old is None:
            return self.reserving(write) if licence_of(write.new) else None
        if write.new is None:
            return self.releasing(write.old) if licence_of(write.old) and not write.dry_run else None
        if licence_of(write.new) != licence_of(write.old):
            raise ForbiddenError(f"pod {write.name}: the label {LABEL} cannot be changed")
        return None

    @asynccontextmanager
    async def reserving(self, write: Write) -> AsyncIterator[None]:
        seat = await self.reserve(write.new, dry_run=write.dry_run)
        try:
            yield
        except UnknownOutcomeError:
            raise  # the pod may exist, as after a cancellation, so leave the seat to SeatRepair
        except Exception:
            if seat is not None:
                await release(self.server, seat)
            raise

    async def reserve(self, pod: Obj, *, dry_run: bool) -> Lease | None:
        """Return the Lease of a newly taken seat, or None in a dry run. Raises ForbiddenError if none is free."""
        licence = licence_of(pod)
        count = self.server.config["seats"].get(licence, 0)
        taken = {seat["metadata"]["name"] for seat in await taken_seats(self.server, licence)}
        names = [f"seat-{licence}-{number}" for number in range(count)]
        for name in [name for name in names if name not in taken]:
            if dry_run:
                return None
            seat = {"metadata": {"name": name, "labels": {LABEL: licence}}, "spec": {"holderIdentity": holder_of(pod)}}
            with suppress(AlreadyExistsError):  # another request was faster
                return await self.server.client.create(LEASES, seat, NAMESPACE)
        raise ForbiddenError(f"licence {licence} has {count} seats, and none is free; see `kubectl get licences`")

    @asynccontextmanager
    async def releasing(self, pod: Obj) -> AsyncIterator[None]:
        yield
        for seat in await taken_seats(self.server, licence_of(pod)):
            if seat["spec"]["holderIdentity"] == holder_of(pod):
                await release(self.server, seat)


class SeatRepair:
    """Releases the seats whose pods do not exist. Every API server runs it, which is safe because `release` is."""

    def __init__(self, server: ServerContext) -> None:
        self.server = server

    async def run(self) -> None:
        while True:
            seats = await taken_seats(self.server)
            await self.server.clock.sleep(REPAIR_SECONDS)
            for seat in seats:
                if not await self.is_held(seat):
                    await release(self.server, seat)

    async def is_held(self, seat: Lease) -> bool:
        namespace, name, uid = seat["spec"]["holderIdentity"].split("/")
        try:
            pod = await self.server.client.get(PODS, name, namespace)  # `server.reader` may lag behind
        except NotFoundError:
            return False
        return pod["metadata"]["uid"] == uid
