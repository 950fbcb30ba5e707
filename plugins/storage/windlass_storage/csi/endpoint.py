"""Calls the gRPC services behind a driver's socket."""

from dataclasses import dataclass
from enum import IntEnum
from typing import Any

from windlass import VolumeDriverError
from windlass_hostlib.kubelet import RpcError, call

CALL_SECONDS = 120.0
"""The kubelet's timeout. Drivers receive it as the call's deadline."""
IN_PROGRESS = frozenset({"Aborted", "Cancelled", "DeadlineExceeded", "ResourceExhausted", "Unavailable"})


class Capability(IntEnum):
    """The optional features of a driver's node service."""

    STAGE_UNSTAGE_VOLUME = 1
    GET_VOLUME_STATS = 2
    EXPAND_VOLUME = 3
    SINGLE_NODE_MULTI_WRITER = 5
    VOLUME_MOUNT_GROUP = 6


class CallError(VolumeDriverError):
    """A call failed. `code` is that of the `RpcError`."""

    def __init__(self, message: str, code: str) -> None:
        super().__init__(message)
        self.code = code

    @property
    def is_final(self) -> bool:
        """Whether the call is known to have had no effect."""
        return self.code not in IN_PROGRESS


@dataclass(frozen=True, slots=True)
class Endpoint:
    """The socket of a driver."""

    path: str

    async def call(self, method: str, *, seconds: float = CALL_SECONDS, **fields: Any) -> Any:
        """Send a request with these fields, and return the response. Raises CallError."""
        from windlass_storage.csi.messages import METHODS  # noqa: PLC0415 - a node without drivers does not load protobuf

        try:
            return await call(self.path, METHODS, method, seconds, **fields)
        except RpcError as error:
            raise CallError(str(error), error.code) from error

    async def supports(self, capability: Capability) -> bool:
        """Return whether the driver has a capability.

        Like the kubelet, query it each time: an upgrade may change it.
        """
        response = await self.call("NodeGetCapabilities")
        return any(offered.rpc.type == capability for offered in response.capabilities)
