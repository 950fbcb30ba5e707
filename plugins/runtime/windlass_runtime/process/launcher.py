"""The launcher: one small process that forks sandboxes, shims, commands and the monitor. Standard library only.

Starting an interpreter for each container would cost 30 to 50 ms of CPU time, and a fork costs less than 1 ms. The
launcher exits with the driver, and its children keep running. Requests are JSON on a SEQPACKET socket (descriptor
number in `argv[1]`). Each carries a socket for the response, and then a command's three standard streams, or
the launch lock and the connection of any client that has attached before the start.

It is run by path, without site packages: `python -I -S launcher.py FD [isolated]`.
"""

import contextlib
import gc
import json
import os
import signal
import socket
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

if __name__ == "__main__":
    sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from windlass_runtime.linux import become, defaults, mount_template
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process import execs, external, monitor, shim
from windlass_runtime.process.files import receive

MAX_REQUEST = 128 * 1024


def serve(requests: socket.socket, *, isolated: bool = False) -> None:
    """Fork for each request until the driver closes the socket."""
    defaults.apply()
    template = mount_template.create() if isolated else None
    gc.collect()
    # Otherwise a collection in a child would write to these objects, and copy the pages that it shares with us.
    gc.freeze()
    while True:
        data, descriptors = receive(requests, MAX_REQUEST, 4)
        if not data:
            return
        if os.fork() == 0:
            requests.close()
            _run(json.loads(data), descriptors, template)
        for descriptor in descriptors:
            os.close(descriptor)


def _run(request: Mapping[str, Any], descriptors: Sequence[int], template: int | None) -> None:
    """Handle one request in its own process. Never returns."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    os.setsid()
    if template is not None and request["kind"] != "container":
        os.close(template)
    report = socket.socket(fileno=descriptors[0])
    directory = Path(request["directory"])
    try:
        if request["kind"] == "monitor":
            monitor.Monitor(directory, report).run()
        elif request["kind"] == "sandbox":
            shim.run_sandbox(directory, shim.load(directory))
        elif request["kind"] == "container":
            clients = [socket.socket(fileno=descriptor) for descriptor in descriptors[2:]]
            shim.run_container(directory, shim.load(directory), report, descriptors[1], template, clients)
        else:
            execs.run_exec(directory, shim.load(directory), request, report, descriptors[1:])
    except BaseException as error:  # noqa: BLE001 - any failure is reported to the driver
        if report.fileno() >= 0:
            with contextlib.suppress(OSError):
                report.send((b"E" if request["kind"] == "exec" else b"") + become.failure(error)[:4000])
    finally:
        if "launch" in request:
            external.remove_directory(request["launch"])
        os._exit(0)


def _restart_read_only() -> None:
    """Re-execute from a read-only mount of the interpreter, which a container could reach through /proc/self/exe.

    The mount is made in a namespace of its own, which `_return_to_host` leaves. Raises OSError.
    """
    back = [os.open("/proc/self/ns/mnt", os.O_RDONLY), os.open("/", os.O_PATH), os.open(".", os.O_PATH)]
    try:
        sys_.unshare(sys_.CLONE_NEWNS)
    except PermissionError:
        return  # no container can start either, and each will report the error
    for descriptor in back:
        os.set_inheritable(descriptor, True)
    sys_.mount("none", "/", flags=sys_.MS_REC | sys_.MS_SLAVE)
    program = os.path.realpath("/proc/self/exe")
    sys_.mount(program, program, flags=sys_.MS_BIND)
    sys_.mount("none", program, flags=sys_.MS_REMOUNT | sys_.MS_BIND | sys_.MS_RDONLY)
    os.execv(program, [*sys.orig_argv[:-1], *map(str, back)])  # noqa: S606 - this very program


def _return_to_host(namespace: int, root: int, directory: int) -> None:
    sys_.enter(namespace, sys_.CLONE_NEWNS)
    os.fchdir(root)
    os.chroot(".")
    os.fchdir(directory)
    for descriptor in (namespace, root, directory):
        os.close(descriptor)


if __name__ == "__main__":
    if sys.argv[2:] == ["isolated"]:
        _restart_read_only()
    elif sys.argv[2:]:
        _return_to_host(*map(int, sys.argv[2:]))
    serve(socket.socket(fileno=int(sys.argv[1])), isolated=bool(sys.argv[2:]))
