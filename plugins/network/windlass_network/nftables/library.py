"""Calls libnftables, the library behind the `nft` command, in this process for small, frequent transactions.

Such a transaction takes 0.1 ms. The kernel frees removed objects later, and closing a netfilter socket meanwhile blocks
for about 15 ms. The command pays that on every exit; here the socket stays open.
"""

import asyncio
import ctypes
import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Any

from windlass_hostlib.hostnet.namespaces import entered

NAME = "libnftables.so.1"
NETLINK_NETFILTER = 12
FUNCTIONS: dict[str, tuple[Any, tuple[Any, ...]]] = {
    "nft_ctx_new": (ctypes.c_void_p, (ctypes.c_uint32,)),
    "nft_ctx_free": (None, (ctypes.c_void_p,)),
    "nft_ctx_buffer_output": (ctypes.c_int, (ctypes.c_void_p,)),
    "nft_ctx_buffer_error": (ctypes.c_int, (ctypes.c_void_p,)),
    "nft_ctx_get_output_buffer": (ctypes.c_char_p, (ctypes.c_void_p,)),
    "nft_ctx_get_error_buffer": (ctypes.c_char_p, (ctypes.c_void_p,)),
    "nft_run_cmd_from_buffer": (ctypes.c_int, (ctypes.c_void_p, ctypes.c_char_p)),
}
_thread = ThreadPoolExecutor(1, thread_name_prefix="libnftables")
"""Makes all calls, because the library has process-wide state."""


@cache
def _load() -> ctypes.CDLL:
    library = ctypes.CDLL(NAME)
    for name, (result, arguments) in FUNCTIONS.items():
        function = getattr(library, name)
        function.restype = result
        function.argtypes = arguments
    return library


class Session:
    """One open socket, in this network namespace or in another one."""

    def __init__(self, namespace: str = "") -> None:
        self._namespace = namespace
        self._context: int | None = None

    async def run(self, text: str) -> tuple[int, str]:
        """Run commands as one transaction. Return 0, or an error code and nft's message.

        Raises OSError where the library is not installed.
        """
        return await self._call(lambda: self._run(text.encode()))

    async def close(self) -> None:
        """Close the socket; the next `run` opens another one."""
        await self._call(self._close)

    async def _call[T](self, function: Callable[[], T]) -> T:
        def work() -> T:
            with entered(self._namespace):
                return function()

        return await asyncio.get_running_loop().run_in_executor(_thread, work)

    def _run(self, text: bytes) -> tuple[int, str]:
        library = _load()
        if self._context is None:
            # Fail here if netfilter sockets are unavailable: the library would exit the process.
            socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER).close()
            self._context = library.nft_ctx_new(0)
            library.nft_ctx_buffer_output(self._context)
            library.nft_ctx_buffer_error(self._context)
        code = library.nft_run_cmd_from_buffer(self._context, text)
        library.nft_ctx_get_output_buffer(self._context)  # reading resets the buffer, which would otherwise grow
        return int(code), library.nft_ctx_get_error_buffer(self._context).decode(errors="replace")

    def _close(self) -> None:
        if self._context is not None:
            _load().nft_ctx_free(self._context)
            self._context = None
