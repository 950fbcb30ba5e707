"""The fork server's client, and the start of the stall recorder.

Every interpreter of a test loads it, so it imports as little as possible.
"""

import _signal
import marshal
import os
import sys

NAMESPACES = ("net", "uts", "ipc", "pid", "mnt")
STREAMS = (0, 1, 2)
SERVERS = frozenset({"apiserver", "manager", "hostagent", "ingress", "--foreground"})
"""Their parents depend on their process IDs."""
SERVER_MODULES = frozenset(
    {"windlass_cluster.processes.template", "windlass.cli.single_process", "windlass.testing.cluster"}
)
FORWARDED_SIGNALS = (_signal.SIGINT, _signal.SIGTERM, _signal.SIGHUP)
PRIVILEGES = (b"Uid", b"Gid", b"Groups", b"Cap", b"NoNewPrivs", b"Seccomp")
READ_AT_START = ("PYTHON", "LANG", "LC_", "SSL_", "TZ", "LD_")
ACCEPTED = b"accepted"


def fixed_state():
    """Return what a forked process cannot take over from a caller, and so must be equal in both."""
    with open("/proc/self/status", "rb") as status, open("/proc/self/limits", "rb") as limits:
        return {
            "prefix": sys.prefix,
            "privileges": [line for line in status if line.startswith(PRIVILEGES)],
            "limits": [line for line in limits if not line.startswith(b"Max open files")],
            "user namespace": os.readlink("/proc/self/ns/user"),
            "variables": {name: value for name, value in os.environ.items() if name.startswith(READ_AT_START)},
        }


def _arguments():
    """Return the arguments of the `windlass` command that this interpreter is about to run, or None."""
    words = sys.orig_argv[1:]
    for start in (["-m", "windlass.cli"], ["-P", "-m", "windlass.cli"]):
        if words[: len(start)] == start:
            return words[len(start) :]
    if words and os.path.realpath(words[0]) == os.path.realpath(f"{sys.prefix}/bin/windlass"):
        return words[1:]
    return None


def _has_only_plain_streams():
    is_terminal = any(map(os.isatty, STREAMS))
    return not is_terminal and len(os.listdir("/proc/self/fd")) == len(STREAMS) + 1  # the listing has one too


def _submit(connection, arguments):
    """Return whether the server has started the command."""
    import _socket
    import resource

    umask = os.umask(0)
    os.umask(umask)
    request = {
        "state": fixed_state(),
        "arguments": arguments,
        "command": sys.orig_argv,
        "directory": os.getcwd(),
        "variables": dict(os.environ),
        "umask": umask,
        "open files": resource.getrlimit(resource.RLIMIT_NOFILE),  # a test's cluster raises it
        "ignored": [number for number in FORWARDED_SIGNALS if _signal.getsignal(number) == _signal.SIG_IGN],
    }
    connection.connect(os.environ["TEST_FORK_SERVER"])
    namespaces = [os.open(f"/proc/self/ns/{name}", os.O_RDONLY) for name in NAMESPACES]
    try:
        descriptors = b"".join(number.to_bytes(4, sys.byteorder) for number in (*STREAMS, *namespaces))
        connection.sendmsg([marshal.dumps(request)], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, descriptors)])
    finally:
        for descriptor in namespaces:
            os.close(descriptor)
    return connection.recv(16) == ACCEPTED


def _exit_with_command(connection):
    for number in FORWARDED_SIGNALS:
        _signal.signal(number, lambda number, _: connection.send(b"%d" % number))
    code = 255
    try:
        code = int(connection.recv(16))
        if code < 0:
            if -code != _signal.SIGKILL:
                _signal.signal(-code, _signal.SIG_DFL)
            os.kill(os.getpid(), -code)
    except BaseException:
        sys.excepthook(*sys.exc_info())
    finally:
        os._exit(code)  # after a return or an exception, the interpreter would run the command a second time


def _delegate():
    """Exit with the status of the command, or return if this interpreter has to run it."""
    arguments = _arguments()
    if arguments is None or not SERVERS.isdisjoint(arguments):
        return
    if not os.path.exists("/proc/self/fd") or not _has_only_plain_streams():
        return
    import _socket

    connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    try:
        is_started = _submit(connection, arguments)
    except OSError:  # the server has exited, or its socket is out of this process's reach
        is_started = False
    if is_started:
        _exit_with_command(connection)
    connection.close()


def _record_stalls():
    """Time a server's callbacks. A command's event loop keeps no one waiting."""
    if SERVERS.intersection(_arguments() or ()) or SERVER_MODULES.intersection(sys.orig_argv):
        import runpy

        recorder = runpy.run_path(f"{os.path.dirname(__file__)}/../../stalls/recorder.py")
        recorder["install"](os.environ["WINDLASS_STALLS"])


if "WINDLASS_STALLS" in os.environ:
    _record_stalls()
if "TEST_FORK_SERVER" in os.environ:
    _delegate()
