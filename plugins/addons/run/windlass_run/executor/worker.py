"""The program of a worker. The client sends this source over an exec stream, so it uses only the standard library.

It forks. The child runs the tasks. The parent relays its messages and its output as frames, and handles the heartbeats.
So a task can neither write into the protocol nor, by holding the GIL, delay a heartbeat.
"""

import os
import pickle
import select
import signal
import struct
import sys
import threading
import traceback
import types
from contextlib import suppress
from pathlib import Path
from typing import IO, Any

HEADER = struct.Struct("!BQ")
"""The kind and length of a frame or a message. Messages travel in DATA frames, so heartbeats can pass a large one."""
DATA, STDOUT, STDERR, HEARTBEAT = range(4)
CALL, RESULT, ERROR = range(3)
CHUNK_BYTES = 256 * 1024


def main(heartbeat: Path, interval_seconds: float, modules: dict[str, str], paths: list[str]) -> None:
    """Serve the client on stdin and stdout, until it disconnects or the child exits."""
    with suppress(PermissionError):  # the runtime made this process a session leader
        os.setpgid(0, 0)
    with suppress(OSError, ValueError):  # the worker of a half-open connection may still run a task
        os.killpg(int(heartbeat.read_text()), signal.SIGKILL)
    heartbeat.write_text(str(os.getpid()))
    calls, replies, stdout, stderr = (os.pipe() for _ in range(4))
    child = os.fork()
    if not child:
        for source, target in ((os.open(os.devnull, os.O_RDONLY), 0), (stdout[1], 1), (stderr[1], 2)):
            os.dup2(source, target)
        sys.path[:1] = map(os.path.abspath, paths)
        _serve(os.fdopen(calls[0], "rb"), os.fdopen(replies[1], "wb"), modules)
    os.close(replies[1])
    threading.Thread(target=_relay_calls, args=(os.fdopen(calls[1], "wb"), heartbeat), daemon=True).start()
    try:
        code = _relay_replies(child, {replies[0]: DATA, stdout[0]: STDOUT, stderr[0]: STDERR}, interval_seconds)
        how = f"was killed by signal {-code} ({signal.strsignal(-code)})" if code < 0 else f"exited with {code}"
        os.write(2, f"its process {how}{', probably for lack of memory' if code == -signal.SIGKILL else ''}".encode())
    finally:
        _end(heartbeat)


def _end(heartbeat: Path) -> None:
    """Kill this process, the child, and whatever its tasks have started."""
    heartbeat.write_text("")
    os.killpg(0, signal.SIGKILL)


def _read(stream: IO[bytes]) -> tuple[int, bytes]:
    kind, length = HEADER.unpack(stream.read(HEADER.size))
    return kind, stream.read(length)


def _write(stream: IO[bytes], kind: int, data: bytes) -> None:
    stream.writelines((HEADER.pack(kind, len(data)), data))
    stream.flush()


def _relay_calls(calls: IO[bytes], heartbeat: Path) -> None:
    try:
        while True:
            kind, data = _read(sys.stdin.buffer)
            heartbeat.touch()
            if kind == DATA:
                calls.write(data)
                calls.flush()
    finally:  # at the end of the input
        _end(heartbeat)


def _relay_replies(child: int, kinds: dict[int, int], interval_seconds: float) -> int:
    client = os.fdopen(1, "wb")
    while True:
        select.select(list(kinds), [], [], interval_seconds)
        has_exited, status = os.waitpid(child, os.WNOHANG)
        frames = [(kinds[pipe], os.read(pipe, CHUNK_BYTES)) for pipe in kinds if select.select([pipe], [], [], 0)[0]]
        # The reply is read first and sent last, so that it follows everything that its task has printed.
        for kind, data in reversed(frames or [(HEARTBEAT, b"")]):
            _write(client, kind, data)
        if has_exited:
            return os.waitstatus_to_exitcode(status)


def _serve(calls: IO[bytes], replies: IO[bytes], modules: dict[str, str]) -> None:
    for name, source in modules.items():  # pickles need the client's cloudpickle, whichever the image has
        module = sys.modules[name] = types.ModuleType(name)
        module.__package__ = "cloudpickle"
        module.__path__ = []
        exec(compile(source, f"<{name}>", "exec"), vars(module))  # noqa: S102
    sys.modules["cloudpickle"].Pickler.dispatch_table.update(module.REDUCERS)  # the last module is `caches`
    # Whole lines keep the workers from mixing their output.
    outputs = [
        open(number, "w", buffering=1, encoding="utf-8", errors="backslashreplace")  # noqa: PTH123, SIM115
        for number in (1, 2)
    ]
    sys.stdin = open(0)  # noqa: SIM115 - the old one has buffered frames
    sys.stdout, sys.stderr = outputs
    initialized: set[str] = set()
    while True:
        _write(replies, *_call(calls, initialized, outputs))
        initialized = initialized or set(vars(sys.modules["__main__"]))  # the first call is the initializer


def _call(calls: IO[bytes], initialized: set[str], outputs: list[Any]) -> tuple[int, bytes]:
    dumps = sys.modules["cloudpickle"].dumps
    variables = vars(sys.modules["__main__"])
    try:
        # A function of `__main__` brings the client's globals, which must not undo the initializer's work.
        kept = {name: variables[name] for name in initialized & variables.keys()}
        try:
            function, arguments, keywords = pickle.loads(_read(calls)[1])  # noqa: S301
        finally:
            variables.update(kept)
        return RESULT, dumps(function(*arguments, **keywords))
    except BaseException as error:  # noqa: BLE001 - SystemExit too belongs to the task's future
        try:
            pickled = dumps(error)
        except Exception as problem:  # noqa: BLE001
            pickled = dumps(pickle.PicklingError(f"the task's {type(error).__name__} cannot be pickled: {problem}"))
        return ERROR, pickle.dumps((traceback.format_exc(), pickled))
    finally:
        for output in outputs:
            output.flush()
