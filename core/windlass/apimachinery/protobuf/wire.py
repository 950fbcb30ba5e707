"""The protobuf wire format: varints and tagged fields. The work is limited by the size of the body."""

from windlass.errors import BadRequestError

VARINT = 0
FIXED64 = 1
BYTES = 2
FIXED32 = 5
# A varint has 7 bits per byte, so 64 bits need 10 bytes.
MAX_VARINT_BYTES = 10


def malformed(where: str) -> BadRequestError:
    """Return the error for bytes that are not valid protobuf."""
    return BadRequestError(f"the body is not valid protobuf: {where}")


def read_varint(data: bytes, position: int) -> tuple[int, int]:
    """Return (value, next position). Raises BadRequestError."""
    value = shift = 0
    for index in range(position, min(position + MAX_VARINT_BYTES, len(data))):
        byte = data[index]
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, index + 1
        shift += 7
    raise malformed(f"a number at byte {position} does not end")


def signed(value: int) -> int:
    """Return a varint as the two's complement number that int32 and int64 fields hold."""
    value &= (1 << 64) - 1
    return value - (1 << 64) if value >> 63 else value


def read_fields(data: bytes) -> list[tuple[int, int | bytes]]:
    """Return (field number, value) pairs: an int for varints, bytes for everything else. Raises BadRequestError."""
    fields: list[tuple[int, int | bytes]] = []
    position = 0
    size = len(data)
    while position < size:
        byte = data[position]
        tag, position = (byte, position + 1) if byte < 0x80 else read_varint(data, position)
        wire_type = tag & 7
        if wire_type in (FIXED64, FIXED32):
            value = 8 if wire_type == FIXED64 else 4
        elif wire_type not in (BYTES, VARINT):
            raise malformed(f"field {tag >> 3} has the unknown wire type {wire_type}")
        elif position < size and data[position] < 0x80:  # a varint of one byte
            value = data[position]
            position += 1
        else:
            value, position = read_varint(data, position)
        if wire_type == VARINT:
            fields.append((tag >> 3, value))
        elif position + value <= size:
            fields.append((tag >> 3, data[position : position + value]))
            position += value
        else:
            raise malformed(f"field {tag >> 3} is cut off at byte {size}")
    return fields
