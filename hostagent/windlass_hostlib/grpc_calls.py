"""gRPC calls to CRI runtimes and the kubelet's plugins, whose messages are not trusted to be well-formed."""

from collections.abc import Callable, Mapping
from typing import Any

from google.protobuf.message import DecodeError  # type: ignore[import-untyped]
from grpclib.client import Channel, UnaryStreamMethod, UnaryUnaryMethod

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
        limit_messages(stream, max_bytes)
        response = await receive(stream)
    if response is None:  # checked last, because leaving the block raises the status of a failed call
        raise ResponseError("the call succeeded without a response")
    return response


async def call_streaming(
    channel: Channel, path: str, request: Any, response_type: Any, on_response: Callable[[Any], None], *, max_bytes: int
) -> None:
    """Send a protobuf message, and pass each response to a function until the stream ends.

    Raises as `call_unary` does.
    """
    async with UnaryStreamMethod(channel, path, type(request), response_type).open() as stream:
        await stream.send_message(request, end=True)
        limit_messages(stream, max_bytes)
        while (response := await receive(stream)) is not None:
            on_response(response)


async def receive(stream: Any) -> Any:
    """Return a stream's next message, or None at its end. Raises ResponseError, and the errors of grpclib."""
    try:
        return await stream.recv_message()
    except (DecodeError, UnicodeDecodeError, NotImplementedError) as error:  # the last one is for compression
        raise ResponseError(f"the message cannot be decoded: {error}") from error
    except AssertionError as error:  # how grpclib reports a message that ends early
        raise ResponseError("the message is truncated") from error


def limit_messages(stream: Any, max_bytes: int) -> None:
    """Reject a message by its announced size. grpclib has no limit, and would first read up to 4 GiB into memory."""
    transport: Any = stream._stream  # noqa: SLF001 - no public method sees the size
    receive_data = transport.recv_data

    async def receive_limited(size: int) -> Any:
        if size > max_bytes:
            raise ResponseError(f"the message has {size} bytes, and the limit is {max_bytes}")
        return await receive_data(size)

    transport.recv_data = receive_limited
