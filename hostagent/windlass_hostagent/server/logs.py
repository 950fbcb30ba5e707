"""Formats a runtime's log lines for `kubectl logs`, with limits and timestamps."""

from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass

from windlass import Clock
from windlass.clock import parse_rfc3339
from windlass.errors import BadRequestError
from windlass.plugin.interfaces.runtime import LogLine

FLUSH_BYTES = 32 * 1024


@dataclass(frozen=True, slots=True)
class LogOptions:
    """The options of a request. `since` is in Unix seconds. A negative `limit_bytes` or `tail` means no limit."""

    follow: bool = False
    previous: bool = False
    timestamps: bool = False
    tail: int = -1
    since: float = 0.0
    limit_bytes: int = -1


def _flag(params: Mapping[str, str], name: str) -> bool:
    return params.get(name, "").lower() in ("true", "1")


def _number(params: Mapping[str, str], name: str, least: int) -> int | None:
    text = params.get(name)
    if text is None or text == "":
        return None
    try:
        value = int(text)
    except ValueError:
        raise BadRequestError(f"{name} must be a whole number, not {text!r}") from None
    if value < least:
        raise BadRequestError(f"{name} must be at least {least}, not {value}")
    return value


def parse_options(params: Mapping[str, str], clock: Clock) -> LogOptions:
    """Parse the query. Raises BadRequestError that names the parameter."""
    tail = _number(params, "tailLines", 0)
    limit = _number(params, "limitBytes", 1)
    seconds = _number(params, "sinceSeconds", 1)
    since = 0.0
    if seconds is not None:
        since = clock.now().timestamp() - seconds
    elif params.get("sinceTime"):
        try:
            since = parse_rfc3339(params["sinceTime"]).timestamp()
        except ValueError:
            raise BadRequestError(f"sinceTime must be an RFC 3339 time, not {params['sinceTime']!r}") from None
    return LogOptions(
        follow=_flag(params, "follow"),
        previous=_flag(params, "previous"),
        timestamps=_flag(params, "timestamps"),
        tail=-1 if tail is None else tail,
        since=since,
        limit_bytes=-1 if limit is None else limit,
    )


async def stream(lines: AsyncIterator[LogLine], options: LogOptions) -> AsyncIterator[bytes]:
    """Yield chunks: whole lines when following, larger pieces otherwise; stop at the byte limit.

    A line that arrives in pieces gets one timestamp.
    """
    left = options.limit_bytes
    buffer = bytearray()
    continues: dict[str, bool] = {}
    async for line in lines:
        is_stamped = options.timestamps and not continues.get(line.stream)
        data = line.timestamp.encode() + b" " + line.content if is_stamped else line.content
        continues[line.stream] = not line.content.endswith(b"\n")
        if left >= 0:
            data = data[:left]
            left -= len(data)
        buffer += data
        if options.follow or len(buffer) >= FLUSH_BYTES:
            yield bytes(buffer)
            buffer.clear()
        if left == 0:
            break
    if buffer:
        yield bytes(buffer)
