"""ZooKeeper's replies and errors, with zxids translated to revisions."""

from typing import Any, NamedTuple

from kazoo.exceptions import (
    AuthFailedError,
    ConnectionLoss,
    NoAuthError,
    OperationTimeoutError,
    SessionExpiredError,
    SessionMovedError,
)
from kazoo.protocol.states import ZnodeStat

from windlass.errors import StoreUnavailableError, UnusableStoreError

_LOST = (ConnectionLoss, SessionExpiredError, SessionMovedError, OperationTimeoutError)
CREDENTIALS_REJECTED = (
    "ZooKeeper rejected the credentials; use those of the API server that created this store, from its data "
    "directory (zookeeper.credentials), WINDLASS_ZOOKEEPER_CREDENTIALS or its store URL"
)


class DisconnectedError(StoreUnavailableError):
    """There is no connection to a server, as during the election of a leader."""


class ReplyLostError(DisconnectedError):
    """The connection was lost before the reply arrived, so a write may or may not have been applied."""


class Reply(NamedTuple):
    """The result of one request. `value` is kazoo's, and `zxid` is the server's latest transaction at the time."""

    value: Any
    zxid: int
    error: Exception | None

    def get(self) -> Any:
        """Return the value or raise: ReplyLostError, StoreUnavailableError, or kazoo's NoNodeError and the like."""
        if self.error is None:
            return self.value
        if isinstance(self.error, _LOST):
            raise ReplyLostError(f"ZooKeeper's reply was lost: {type(self.error).__name__}") from self.error
        if isinstance(self.error, NoAuthError | AuthFailedError):
            raise UnusableStoreError(CREDENTIALS_REJECTED) from self.error
        raise self.error

    def shifted(self, offset: int) -> Reply:
        """Convert the zxids of the reply, and of a znode's stat in it, to revisions."""
        value = self.value
        if isinstance(value, ZnodeStat):
            value = _shifted_stat(value, offset)
        elif isinstance(value, tuple) and len(value) == 2 and isinstance(value[1], ZnodeStat):
            value = (value[0], _shifted_stat(value[1], offset))
        return Reply(value, self.zxid + offset, self.error)


def _shifted_stat(stat: Any, offset: int) -> Any:
    return stat._replace(czxid=stat.czxid + offset, mzxid=stat.mzxid + offset, pzxid=stat.pzxid + offset)
