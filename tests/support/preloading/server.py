"""The fork server: `python server.py LISTENING_DESCRIPTOR`. It exits at the end of its input.

For each connection it forks a monitor, which enters the caller's namespaces and forks the command. The monitor forwards
the caller's signals, kills the command if the caller dies, and responds with the exit code.
"""

import atexit
import gc
import importlib
import marshal
import os
import pkgutil
import resource
import select
import signal
import socket
import sys
import tempfile
import threading
import traceback
from contextlib import suppress
from pathlib import Path

from sitecustomize import ACCEPTED, FORWARDED_SIGNALS, NAMESPACES, STREAMS, fixed_state

from windlass.plugin.hostfs.descriptors import pidfd_open
from windlass.version import OWN_DISTRIBUTION

MAX_REQUEST_BYTES = 1 << 18
PACKAGES = ("windlass.cli", "windlass.client", "windlass_cli", "windlass_compose", "windlass_diagnosis")
"""Their commands import most of their modules only when they run."""


def preload():
    """Import the built-in plugins and their commands. Nothing is called, so no cache has this process's settings."""
    from importlib import metadata

    from windlass_cluster.processes import template

    template.preload()
    gc.disable()
    for table in metadata.distribution(OWN_DISTRIBUTION).entry_points.select(group="windlass.commands"):
        for command in table.load():
            pkgutil.resolve_name(command.target)
    for package in PACKAGES:
        for module in pkgutil.walk_packages(importlib.import_module(package).__path__, f"{package}."):
            if not module.name.endswith(".__main__"):
                importlib.import_module(module.name)
    gc.freeze()
    gc.enable()


def serve(listener):
    state = fixed_state()
    is_loaded = False
    while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
        if not is_loaded:  # most runs of single tests start no command
            preload()
            signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # the kernel reaps the monitors
            is_loaded = True
        connection, _ = listener.accept()
        if os.fork() == 0:
            listener.close()
            try:
                monitor(connection, state)
            except BaseException:
                traceback.print_exc()
            os._exit(255)
        connection.close()


def monitor(connection, state):
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    message, descriptors, _, _ = socket.recv_fds(connection, MAX_REQUEST_BYTES, len(STREAMS) + len(NAMESPACES))
    request = marshal.loads(message)
    if request["state"] != state:
        return
    streams = descriptors[: len(STREAMS)]
    enter(descriptors[len(STREAMS) :])
    os.chdir(request["directory"])
    resource.setrlimit(resource.RLIMIT_NOFILE, request["open files"])
    connection.send(ACCEPTED)
    pid = os.fork()
    if pid == 0:
        connection.close()
        take_over(request, streams)
        os._exit(run())
    for stream in streams:
        os.close(stream)
    forward_signals(connection, pid)
    _, status = os.waitpid(pid, 0)
    with suppress(ConnectionError):  # the caller was killed
        connection.send(b"%d" % os.waitstatus_to_exitcode(status))
        while connection.recv(16):  # closing with a signal unread would reset the connection
            pass


def enter(namespaces):
    from windlass.libc import checked, libc

    for name, descriptor in zip(NAMESPACES, namespaces, strict=True):
        if os.fstat(descriptor).st_ino != Path("/proc/self/ns", name).stat().st_ino:
            checked(libc.setns(descriptor, 0), f"enter the {name} namespace")
        os.close(descriptor)


def forward_signals(connection, pid):
    """Return when the command has exited, or has been killed with its caller."""
    exited = pidfd_open(pid)
    while exited not in select.select([exited, connection], [], [])[0]:
        number = connection.recv(16)
        if not number:
            os.kill(pid, signal.SIGKILL)
            return
        os.kill(pid, int(number))


def take_over(request, streams):
    """Set this process up as the interpreter has set up the caller."""
    os.setpgid(0, 0)
    for stream, number in zip(streams, STREAMS, strict=True):
        os.dup2(stream, number)
        os.close(stream)
    os.umask(request["umask"])
    os.environ.clear()
    os.environ.update(request["variables"])
    for number in FORWARDED_SIGNALS:
        default = signal.default_int_handler if number == signal.SIGINT else signal.SIG_DFL
        signal.signal(number, signal.SIG_IGN if number in request["ignored"] else default)
    tempfile.tempdir = None
    sys.orig_argv = request["command"]
    sys.argv = ["windlass", *request["arguments"]]
    if sys.orig_argv[1] == "-m":
        sys.path.insert(0, request["directory"])


def run():
    """Run the command and the interpreter's exit steps, except for freeing every module. Return the exit code."""
    from windlass.cli.main import main

    code = 0
    try:
        main()
    except SystemExit as stop:
        code = stop.code or 0
    except BaseException:
        traceback.print_exc()
        code = 254  # a crash must not pass for an expected error
    if not isinstance(code, int):
        print(code, file=sys.stderr)
        code = 1
    threading._shutdown()
    atexit._run_exitfuncs()
    with suppress(OSError, ValueError):  # the command or its reader has closed a stream
        sys.stderr.flush()
        sys.stdout.flush()
    return code


if __name__ == "__main__":
    serve(socket.socket(fileno=int(sys.argv[1])))
