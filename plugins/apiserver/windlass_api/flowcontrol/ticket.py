"""The seat and the pool places that one request holds."""

from windlass.aio.turns import CURRENT_TENANT
from windlass.plugin.interfaces.authn import Attributes
from windlass_api.flowcontrol.levels import Pool, RejectedError
from windlass_api.flowcontrol.schemas import Schema


class Ticket:
    """Makes the current task part of a flow until `close`, which must be called in the same task.

    The requests of `system:masters` have no ticket, except the manager's.
    """

    __slots__ = ("_flow", "_level", "_pools", "_token", "_user", "has_seat", "is_queued", "schema")

    def __init__(self, schema: Schema, request: Attributes) -> None:
        self.schema = schema
        self._user = request.user.name
        self.has_seat = self.is_queued = False
        self._level = schema.level
        self._flow = self._level.join(schema.flow_key(request))
        self._pools: list[Pool] = []
        self._token = CURRENT_TENANT.set(self._flow.tenant)

    @property
    def open_in_flow(self) -> int:
        """The number of open requests of the flow, including its watches."""
        return self._flow.requests

    def privilege(self) -> None:
        """Let the flow take turns only while the server is congested."""
        self._flow.tenant.is_privileged = True

    async def take_seat(self) -> None:
        """Wait for a seat. Raises 429."""
        if not self._level.try_seat(self._flow):
            self.is_queued = True
            try:
                await self._level.wait_for_seat(self._flow)
            except RejectedError as error:
                self.schema.rejected[error.cause] += 1
                raise
            finally:
                self.is_queued = False
        self.has_seat = True

    def release_seat(self) -> bool:
        """Free the seat, and return whether the request had one."""
        had_seat = self.has_seat
        self.has_seat = False
        if had_seat:
            self._level.release_seat(self._flow)
        return had_seat

    def enter(self, pool: Pool) -> None:
        """Hold a place in a pool until the request ends, unless it has one. Raises 429."""
        if pool in self._pools:
            return
        try:
            pool.take(self._user, self._level)
        except RejectedError as error:
            self.schema.rejected[error.cause] += 1
            raise
        self._pools.append(pool)

    def close(self) -> None:
        """Release everything."""
        self.release_seat()
        for pool in self._pools:
            pool.release(self._user, self._level)
        self._level.leave(self._flow)
        CURRENT_TENANT.reset(self._token)
