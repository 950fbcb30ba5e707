"""The gRPC health protocol (grpc.health.v1.Health/Check) over plain-text HTTP/2. One connection, limited response."""

import struct

import h2.config
import h2.connection
import h2.events
import h2.exceptions

from windlass.version import KUBERNETES_LEVEL
from windlass_hostagent.pods.probes.dial import connect, host_text
from windlass_hostagent.pods.probes.results import Outcome, Result
from windlass_hostagent.pods.probes.spec import ProbeError
from windlass_hostagent.pods.probes.timeout import probe_timeout

MAX_RESPONSE_BYTES = 64 * 1024
UNIMPLEMENTED = "12"
STREAM = 1
REQUEST_HEADERS = (
    (":method", "POST"),
    (":scheme", "http"),
    (":path", "/grpc.health.v1.Health/Check"),
    ("content-type", "application/grpc"),
    ("te", "trailers"),
    ("user-agent", f"kube-probe/{KUBERNETES_LEVEL}"),
)
CLOSING_EVENTS = (h2.events.StreamReset, h2.events.ConnectionTerminated)
STATUSES = {0: "UNKNOWN", 1: "SERVING", 2: "NOT_SERVING", 3: "SERVICE_UNKNOWN"}


def encode_request(service: str) -> bytes:
    """Encode a HealthCheckRequest with gRPC's length prefix. Pure."""
    name = service.encode()
    # 0x0a is the protobuf tag of field 1, `service`, a string.
    message = b"\x0a" + _varint(len(name)) + name if name else b""
    return b"\0" + struct.pack(">I", len(message)) + message


def _varint(number: int) -> bytes:
    out = bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes([*out, number])


def decode_status(body: bytes) -> int:
    """Return the status in a length-prefixed HealthCheckResponse; 0 if it has none. Raises ProbeError. Pure."""
    if len(body) < 5 or body[0] != 0 or len(body) < 5 + int.from_bytes(body[1:5], "big"):
        raise ProbeError("malformed gRPC response")
    message = body[5 : 5 + int.from_bytes(body[1:5], "big")]
    if not message:
        return 0
    # 0x08 is the protobuf tag of field 1, `status`, a varint.
    if len(message) < 2 or message[0] != 0x08 or message[1] > 0x7F:
        raise ProbeError("malformed HealthCheckResponse")
    return message[1]


async def _check(host: str, port: int, service: str) -> Outcome:
    """Make one unary call. Raises ProbeError and OSError."""
    connection = h2.connection.H2Connection(h2.config.H2Configuration(header_encoding="utf-8"))
    connection.initiate_connection()
    connection.send_headers(STREAM, [(":authority", f"{host_text(host)}:{port}"), *REQUEST_HEADERS])
    connection.send_data(STREAM, encode_request(service), end_stream=True)
    headers: dict[str, str] = {}
    body = b""
    received = 0
    async with connect(host, port) as (reader, writer):
        while received <= MAX_RESPONSE_BYTES:
            writer.write(connection.data_to_send())
            data = await reader.read(MAX_RESPONSE_BYTES)
            received += len(data)
            try:
                events = connection.receive_data(data)
            except (h2.exceptions.ProtocolError, UnicodeDecodeError) as error:
                raise ProbeError(f"not HTTP/2: {error}") from error
            for event in events:
                if isinstance(event, h2.events.ResponseReceived | h2.events.TrailersReceived):
                    headers.update({str(name): str(value) for name, value in event.headers or ()})
                elif isinstance(event, h2.events.DataReceived):
                    body += event.data or b""
                elif isinstance(event, h2.events.StreamEnded):
                    return outcome_of(headers, body)
            if not data or any(isinstance(item, CLOSING_EVENTS) for item in events):
                raise ProbeError("connection closed")
    raise ProbeError("gRPC response is too large")


def outcome_of(headers: dict[str, str], body: bytes) -> Outcome:
    """Return the outcome of a complete response."""
    code = headers.get("grpc-status", "")
    if headers.get(":status") != "200":
        return Outcome(Result.FAILURE, f"error: unexpected HTTP status {headers.get(':status', 'none')}")
    if code == UNIMPLEMENTED:
        message = f"this server does not implement the grpc health protocol (grpc.health.v1.Health): {code}"
        return Outcome(Result.FAILURE, message)
    if code not in ("", "0"):
        return Outcome(Result.FAILURE, f"service unhealthy: rpc error: code = {code} {headers.get('grpc-message', '')}")
    status = decode_status(body)
    if status == 1:
        return Outcome(Result.SUCCESS)
    return Outcome(Result.FAILURE, f'service unhealthy (responded with "{STATUSES.get(status, status)}")')


async def probe_grpc(host: str, port: int, service: str, timeout_seconds: float) -> Outcome:
    """Check the health of a service once. Errors of the server are returned, not raised."""
    authority = f"{host_text(host)}:{port}"
    lost = f'timeout: failed to connect service "{authority}" within {timeout_seconds:g}s'
    try:
        async with probe_timeout(timeout_seconds):
            return await _check(host, port, service)
    except (OSError, TimeoutError) as error:
        reason = "context deadline exceeded" if isinstance(error, TimeoutError) else str(error)
        return Outcome(Result.FAILURE, f"{lost}: {reason}")
    except ProbeError as error:
        return Outcome(Result.FAILURE, f"error: {error}")
