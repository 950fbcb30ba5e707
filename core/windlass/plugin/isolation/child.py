"""An isolated driver's process: `python -m windlass.plugin.isolation.child FD`. It exits with its parent."""

import asyncio
import signal
import socket
import sys
from typing import Any

from windlass.libc import die_with_parent
from windlass.logs import configure_logging
from windlass.plugin.contexts import DriverContext
from windlass.plugin.files import load_module
from windlass.plugin.introspection import implementations
from windlass.plugin.isolation.contracts import KINDS, DriverKind, is_plain
from windlass.plugin.isolation.peer import Peer
from windlass.plugin.isolation.wire import LENGTH_BYTES, decode, encode, reject_reference
from windlass.serving import oom


def describe(kind: DriverKind, driver: Any) -> dict[str, Any]:
    """Return a driver's method names, its attributes, and the current results of its synchronous methods."""
    methods = {name: method for name, method in kind.methods().items() if callable(getattr(driver, name, None))}
    return {
        "methods": sorted(methods),
        "attributes": {name: getattr(driver, name) for name in kind.attributes() if hasattr(driver, name)},
        "results": {name: _result(driver, name) for name, method in methods.items() if is_plain(method)},
    }


def _result(driver: Any, name: str) -> tuple[bool, Any]:
    try:
        return True, getattr(driver, name)()
    except Exception as error:  # noqa: BLE001 - it is raised where the method is called
        return False, str(error)


def build(module: str, hook: str, name: str, context: DriverContext) -> Any:
    """Build the driver as the plugin manager would."""
    found = [
        implementation
        for implementation in implementations(load_module(module))
        if implementation.hook == hook and not implementation.is_wrapper
    ]
    return next(
        driver for implementation in found for driver in implementation.function() or () if driver.name == name
    ).build(context)


async def _serve(connection: socket.socket) -> None:
    reader, writer = await asyncio.open_unix_connection(sock=connection)
    size = int.from_bytes(await reader.readexactly(LENGTH_BYTES), "big")
    module, hook, name, context = decode(await reader.readexactly(size), lambda *_: None)
    kind = KINDS[hook]
    outcome: tuple[str, Any]
    try:
        driver = build(module, hook, name, context)
        outcome = ("built", describe(kind, driver)) if driver is not None else ("nothing", None)
    except BaseException as error:  # noqa: BLE001 - reported to the parent
        outcome = ("failed", f"{type(error).__name__}: {error}")
    writer.write(encode(outcome, reject_reference))
    if outcome[0] == "built":
        await Peer(reader, writer, driver, facts=lambda: describe(kind, driver)).serve()


def main() -> None:
    """Serve the driver to the parent process over the inherited socket."""
    die_with_parent()
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent handles Ctrl-C, and then closes the socket
    configure_logging("info")
    with oom.as_server():
        asyncio.run(_serve(socket.socket(fileno=int(sys.argv[1]))))


if __name__ == "__main__":
    main()
