"""Assembles static programs of a few instructions, so that no compiler is needed. Standard library only."""

import struct

_LOAD_ADDRESS = 0x400000
_HEADERS = 64 + 56
"""The sizes of the ELF64 file header and of one program header."""
_X86_PAUSE = "b8220000000f05ebf7"
_ARM_PAUSE = (0xD2800928, 0xD2800000, 0xD2800001, 0xD2800002, 0xD2800003, 0xD4000001, 0x17FFFFFA)
# The ELF machine number, and a loop around pause() or ppoll(0, 0, 0, 0).
_MACHINES = {"x86_64": (62, bytes.fromhex(_X86_PAUSE)), "aarch64": (183, struct.pack("<7I", *_ARM_PAUSE))}


def pausing_after(instructions: bytes, machine: str) -> bytes:
    """Return a static program that executes machine code and then sleeps for ever."""
    number, loop = _MACHINES[machine]
    code = instructions + loop
    size = _HEADERS + len(code)
    ident = b"\x7fELF" + bytes((2, 1, 1)) + bytes(9)
    header = struct.pack("<HHIQQQIHHHHHH", 2, number, 1, _LOAD_ADDRESS + _HEADERS, 64, 0, 0, 64, 56, 1, 0, 0, 0)
    segment = struct.pack("<IIQQQQQQ", 1, 5, 0, _LOAD_ADDRESS, _LOAD_ADDRESS, size, size, 0x1000)
    return ident + header + segment + code
