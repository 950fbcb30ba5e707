"""Calls the gRPC services behind a plugin's socket.

Each call has its own connection, so a plugin may restart at any time.
"""

from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from windlass.errors import WindlassError
from windlass.files import short_path

MAX_MESSAGE_BYTES = 4 << 20
"""The default of gRPC, which the kubelet keeps for plugins."""
UNREACHABLE = "Unreachable"
"""Takes the place of a status code if the request could not be sent."""

Methods = Mapping[str, tuple[str, Any, Any]]
"""The service, and the proto-plus classes of the request and the response, by method."""


class RpcError(WindlassError):
    """A call failed. `code` is the name of a gRPC status, such as `NotFound`, or `UNREACHABLE`."""

    def __init__(self, method: str, code: str, description: str) -> None:
        super().__init__(f"{method}: rpc error: code = {code} desc = {description}")
        self.code = code


async def call(path: str, methods: Methods, method: str, seconds: float, /, **fields: Any) -> Any:
    """Send a request with these fields, and return the response. Raises RpcError."""
    from windlass_hostlib.grpc_calls import call_unary  # noqa: PLC0415 - a node without plugins does not load gRPC

    service, request, response = methods[method]
    try:
        async with _connected(path, method) as channel:
            return await call_unary(
                channel,
                f"/{service}/{method}",
                request.pb()(**fields),
                response.pb(),
                timeout_seconds=seconds,
                max_bytes=MAX_MESSAGE_BYTES,
            )
    except TimeoutError as error:
        raise RpcError(method, "DeadlineExceeded", f"no response within {seconds:g} s") from error


async def follow(path: str, methods: Methods, method: str, on_response: Callable[[Any], None]) -> None:
    """Send an empty request, and pass each response to a function until the stream ends. Raises RpcError."""
    from windlass_hostlib.grpc_calls import call_streaming  # noqa: PLC0415 - see `call`

    service, request, response = methods[method]
    async with _connected(path, method) as channel:
        await call_streaming(
            channel, f"/{service}/{method}", request.pb()(), response.pb(), on_response, max_bytes=MAX_MESSAGE_BYTES
        )


@asynccontextmanager
async def _connected(path: str, method: str) -> AsyncIterator[Any]:
    from grpclib.client import Channel  # noqa: PLC0415 - see `call`
    from grpclib.exceptions import GRPCError, ProtocolError, StreamTerminatedError  # noqa: PLC0415

    from windlass_hostlib.grpc_calls import ResponseError  # noqa: PLC0415

    try:
        with short_path(Path(path)) as address:
            async with Channel(path=address) as channel:
                yield channel
    except GRPCError as error:
        raise RpcError(method, error.status.name.title().replace("_", ""), error.message or "") from error
    except TimeoutError:  # an OSError, but the caller knows the timeout
        raise
    except (FileNotFoundError, ConnectionRefusedError) as error:
        raise RpcError(method, UNREACHABLE, f"cannot connect to {path}: {error.strerror}") from error
    except (OSError, ResponseError, ProtocolError, StreamTerminatedError) as error:
        raise RpcError(method, "Unavailable", f"{path}: {error}") from error
