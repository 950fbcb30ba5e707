"""Run `windlass compose` by forking a process that has imported it: imports are most of a command's cost.

    python -m tests.reference.compose_behaviour.preloaded SOCKET   # the server, which exits at the end of its input
    python -IS preloaded.py SOCKET ARGUMENT...                     # a command

The command's process lends its arguments, directory, variables and standard streams, and forwards signals.
"""

import _signal  # `signal` and `socket` would double the time that a command's process needs to start
import _socket
import marshal
import os
import sys

MAX_REQUEST_BYTES = 1 << 17
STREAMS = (0, 1, 2)


def call(path, *arguments):
    connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    connection.connect(path)
    streams = b"".join(number.to_bytes(4, sys.byteorder) for number in STREAMS)
    request = marshal.dumps((arguments, os.getcwd(), dict(os.environ)))  # noqa: PTH109
    connection.sendmsg([request], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, streams)])
    pid = int(connection.recv(16))
    for number in (_signal.SIGINT, _signal.SIGTERM):
        _signal.signal(number, lambda number, _: os.kill(pid, number))
    return int(connection.recv(16) or 255)


def _preload():
    """Return the command line's main function, after a first call has imported what every command needs."""
    import gc
    import importlib
    import pkgutil
    from contextlib import redirect_stdout, suppress

    import windlass.client.kubeconfig  # noqa: F401
    import windlass_compose
    from windlass.cli.main import main

    for module in pkgutil.walk_packages(windlass_compose.__path__, "windlass_compose."):
        importlib.import_module(module.name)
    sys.argv = ["windlass", "compose", "version"]
    with open(os.devnull, "w") as nowhere, redirect_stdout(nowhere), suppress(SystemExit):
        main()
    gc.freeze()
    return main


def serve(path):
    import select
    import socket

    main, children = _preload(), set()
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
        listener.bind(path)
        listener.listen(128)
        print("listening", flush=True)
        while sys.stdin not in select.select([listener, sys.stdin], [], [])[0]:
            with listener.accept()[0] as connection:
                if (pid := os.fork()) == 0:
                    _become(main, connection, *socket.recv_fds(connection, MAX_REQUEST_BYTES, len(STREAMS))[:2])
            children = {pid, *(child for child in children if os.waitpid(child, os.WNOHANG)[0] == 0)}
    for child in children:
        os.kill(child, _signal.SIGKILL)
        os.waitpid(child, 0)


def _become(main, connection, request, streams):
    """Run the command in this process. Does not return."""
    status = 1
    try:
        arguments, directory, variables = marshal.loads(request)
        for stream, number in zip(streams, STREAMS, strict=True):
            os.dup2(stream, number)
            os.close(stream)
        os.chdir(directory)
        os.environ.clear()
        os.environ.update(variables)
        sys.argv = ["windlass", *arguments]
        connection.send(b"%d" % os.getpid())
        main()
        status = 0
    except SystemExit as stop:
        status = stop.code if isinstance(stop.code, int) else int(stop.code is not None)
    except BaseException:
        sys.excepthook(*sys.exc_info())
        status = 254  # a crash must not pass for an error that Compose reports too
    finally:
        try:
            sys.stdout.flush()
            sys.stderr.flush()
            connection.send(b"%d" % status)
        finally:
            os._exit(0)


if __name__ == "__main__":
    sys.exit(call(*sys.argv[1:]) if sys.argv[2:] else serve(sys.argv[1]))
