"""Parses the two formats of containers' logs: CRI's, and Docker's json-file. Pure. Damaged entries are skipped."""

import json
from collections.abc import Iterator
from datetime import UTC, datetime

import orjson

Entry = tuple[bytes, bytes, bytes]
"""A timestamp of fixed width, a stream, and content, which ends with a newline unless the line continues."""
STAMP_LENGTH = len("2030-01-01T00:00:00.000000000Z")


def stamp_of(seconds: float) -> bytes:
    """Format Unix seconds as a timestamp."""
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%S.%f}000Z".encode()


def normalized(stamp: bytes) -> bytes:
    """Return a time in UTC with nanoseconds. Raises ValueError.

    Go omits trailing zeros, and containerd uses local time.
    """
    if len(stamp) == STAMP_LENGTH and stamp.endswith(b"Z"):
        return stamp
    zone = stamp[19:].lstrip(b".0123456789")
    fraction = stamp[20 : len(stamp) - len(zone)]
    if zone != b"Z":
        stamp = datetime.fromisoformat((stamp[:19] + zone).decode()).astimezone(UTC).isoformat().encode()
    return b"%b.%bZ" % (stamp[:19], fraction.ljust(9, b"0")[:9])


def _cri(raw: bytes) -> Entry:
    stamp, stream, tag, content = raw.split(b" ", 3)
    if stream not in (b"stdout", b"stderr"):
        raise ValueError(stream)
    return normalized(stamp), stream, content if tag == b"P" else content + b"\n"


def _json_file(raw: bytes) -> Entry:
    try:
        entry = orjson.loads(raw)
    except ValueError:
        entry = json.loads(raw.decode(errors="replace"), strict=False)
    content = entry["log"].encode(errors="replace")
    if content.endswith(b"\r\n"):  # as the runtime's own reader does
        content = content[:-2] + b"\n"
    return normalized(entry["time"].encode()), entry["stream"].encode(), content


def parse(log_format: str, data: bytes) -> Iterator[Entry]:
    """Yield the entries of a piece of a log."""
    parse_one = _cri if log_format == "cri" else _json_file
    for raw in data.split(b"\n")[:-1]:
        try:
            yield parse_one(raw)
        except ValueError, LookupError, TypeError, AttributeError, OverflowError:
            continue


def newest_stamp(log_format: str, data: bytes) -> str:
    """Return the later timestamp of the first and the last entry, since the clock may have been set back."""
    first_line = data[: data.find(b"\n") + 1]
    last_line = data[data.rfind(b"\n", 0, -1) + 1 :]
    ends = first_line + last_line
    return max((entry[0] for entry in parse(log_format, ends)), default=b"").decode("ascii", "ignore")
