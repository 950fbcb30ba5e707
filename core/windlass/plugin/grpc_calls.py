"""Unary gRPC calls to CRI runtimes and CSI drivers, whose responses are not trusted to be well-formed."""

from collections.abc import Mapping
from typing import Any

from google.protobuf.message import DecodeError  # type: ignore[import-untyped]
from grpclib.client import Channel, Stream, UnaryUnaryMethod

from windlass.errors import WindlassError


class ResponseError(WindlassError):
    """A response is missing, too large or undecodable. The call may have had its effect."""


async def call_unary(  # noqa: PLR0913 - the options are keywords
    channel: Channel,
    path: str,
    request: Any,
    response_type: Any,
    *,
    timeout_seconds: float | None,
    max_bytes: int,
    metadata: Mapping[str, str] | None = None,
) -> Any:
    """Send a protobuf message and return the response. Raises ResponseError, and the errors of grpclib."""
    method = UnaryUnaryMethod(channel, path, type(request), response_type)
    async with method.open(timeout=timeout_seconds, metadata=metadata) as stream:
        await stream.send_message(request, end=True)
        _limit_response(stream, max_bytes)
        try:
            response = await stream.recv_message()
        except (DecodeError, UnicodeDecodeError, NotImplementedError) as error:  # the last one is for compression
            raise ResponseError(f"the response cannot be decoded: {error}") from error
        except AssertionError as error:  # how grpclib reports a message that ends early
            raise ResponseError("the response is truncated") from error
    if response is None:  # checked last, because leaving the block raises the status of a failed call
        raise ResponseError("the call succeeded without a response")
    return response


def _limit_response(stream: Stream[Any, Any], max_bytes: int) -> None:
    """Reject a message by its announced size. grpclib has no limit, and would first read up to 4 GiB into memory."""
    transport: Any = stream._stream  # noqa: SLF001 - no public method sees the size
    receive = transport.recv_data

    async def receive_limited(size: int) -> Any:
        if size > max_bytes:
            raise ResponseError(f"the response has {size} bytes, and the limit is {max_bytes}")
        return await receive(size)

    transport.recv_data = receive_limited
