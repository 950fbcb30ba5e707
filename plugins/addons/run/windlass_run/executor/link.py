"""The client's end of the stream to one worker, and the pickling of calls and replies."""

import asyncio
import codecs
import inspect
import io
import linecache
import marshal
import pickle
import pkgutil
import re
import sys
from annotationlib import Format, ForwardRef, get_annotations
from collections.abc import Callable, Iterator
from concurrent.futures import BrokenExecutor, Executor, Future
from concurrent.futures.process import _RemoteTraceback
from types import CodeType, FunctionType, SimpleNamespace
from typing import Any

import cloudpickle  # type: ignore[import-untyped, unused-ignore]

from windlass import WindlassError
from windlass.aio import first
from windlass_cli.public import Channels
from windlass_run.executor import caches, worker
from windlass_run.executor.worker import CALL, CHUNK_BYTES, DATA, ERROR, HEADER, HEARTBEAT, RESULT, STDERR, STDOUT

HEARTBEATS_PER_GRACE = 20
PYTHON = "{}.{}".format(*sys.version_info)
REDUCERS: dict[type, Callable[[Any], Any]] = {
    CodeType: lambda code: (marshal.loads, (marshal.dumps(code),)),  # keeps file names for tracebacks
    ForwardRef: lambda name: (ForwardRef, (name.__forward_arg__,)),  # without all the globals that it refers to
}
FRAME_WITHOUT_SOURCE = re.compile(r'  File "([^<].*)", line (\d+), in .+\n(?!    )')  # only the client has its file
# An object that unpickles as the globals of the receiver's `__main__`.
MAIN_GLOBALS = SimpleNamespace(__reduce_ex__=lambda _: (pkgutil.resolve_name, ("__main__:__dict__",)))
KEEPER = """import os, sys, time
path, grace, seen, silent = sys.argv[1], float(sys.argv[2]), False, 0
while silent < 100:
    time.sleep(grace / 100)
    latest = os.path.exists(path) and os.stat(path).st_mtime
    seen, silent = latest, silent + 1 if latest == seen else 0
"""
"""The main program of a worker's pod. It exits with 0 when the heartbeat file has not changed for the grace period."""
BOOTSTRAP = f"""import sys
if sys.version_info[:2] != {sys.version_info[:2]}:
    sys.exit("the image has Python %d.%d, but needs the client's {PYTHON}" % sys.version_info[:2])
exec(compile(sys.stdin.buffer.read(int(sys.stdin.buffer.readline())), "<worker>", "exec"), {{}})
"""


class WorkerLostError(WindlassError):
    """A task's worker was lost in each of its attempts. Other tasks continue."""


class BrokenExecutorError(WindlassError, BrokenExecutor):
    """No worker can start, or the initializer failed. All unfinished tasks fail, and so does `submit`."""


def worker_source(heartbeat_file: str, grace_seconds: float, paths: list[str]) -> bytes:
    """Return the input with which BOOTSTRAP becomes a worker that imports from `paths`."""
    modules = {module.__name__: inspect.getsource(module) for module in (cloudpickle.cloudpickle, cloudpickle, caches)}
    arguments = f"Path({heartbeat_file!r}), {grace_seconds / HEARTBEATS_PER_GRACE}, {modules!r}, {paths!r}"
    source = f"{inspect.getsource(worker)}\nmain({arguments})\n".encode()
    return b"%d\n%b" % (len(source), source)


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    dispatch_table = cloudpickle.Pickler.dispatch_table.new_child(REDUCERS).new_child(caches.REDUCERS)

    def reducer_override(self, obj: Any) -> Any:
        """Also pickle a function whose annotations name something that only type checkers import."""
        try:
            return super().reducer_override(obj)
        except NameError:  # cloudpickle evaluates them
            if not isinstance(obj, FunctionType):
                raise
            return super().reducer_override(_with_text_annotations(obj))


def _with_text_annotations(function: FunctionType) -> FunctionType:
    copied = FunctionType(function.__code__, function.__globals__, closure=function.__closure__)
    for name in ("__name__", "__qualname__", "__module__", "__doc__", "__defaults__", "__kwdefaults__", "__dict__"):
        setattr(copied, name, getattr(function, name))
    copied.__annotations__ = get_annotations(function, format=Format.STRING)
    return copied


def pack(function: Callable[..., Any], arguments: tuple[Any, ...], keywords: dict[str, Any]) -> bytes:
    """Pickle a call. The functions of `__main__` share their globals in the worker, as they do here."""
    buffer = io.BytesIO()
    pickler = _Pickler(buffer)
    pickler.globals_ref[id(vars(sys.modules["__main__"]))] = MAIN_GLOBALS
    pickler.dump((function, arguments, keywords))
    return buffer.getvalue()


def settle(future: Future[Any], kind: int, data: bytes) -> None:
    """Give a future a reply's result or exception. If that cannot be unpickled, give it that error."""
    traceback = ""
    if kind != RESULT:
        traceback, data = pickle.loads(data)  # noqa: S301 - the manual says who is trusted
    try:
        value = pickle.loads(data)  # noqa: S301
    except BaseException as error:  # noqa: BLE001
        kind = ERROR
        value = error
    if traceback:
        traceback = FRAME_WITHOUT_SOURCE.sub(_with_source_line, traceback)
        cause = _RemoteTraceback(f"\n{traceback}")  # type: ignore[arg-type]
        BaseException.__setattr__(value, "__cause__", cause)  # a frozen dataclass would reject an assignment
    if kind == RESULT:
        future.set_result(value)
    else:
        future.set_exception(value)


def _with_source_line(frame: re.Match[str]) -> str:
    source = linecache.getline(frame[1], int(frame[2]))
    return f"{frame[0]}    {source.strip()}\n"


def _split(buffer: bytearray, data: bytes) -> Iterator[tuple[int, bytes]]:
    """Add data to the buffer, and take out its complete frames or messages."""
    buffer += data
    while len(buffer) >= HEADER.size:
        kind, length = HEADER.unpack_from(buffer)
        end = HEADER.size + length
        if len(buffer) < end:
            return
        body = bytes(memoryview(buffer)[HEADER.size : end])
        del buffer[:end]
        yield kind, body


class Link:
    """Sends calls to a worker, one at a time. The thread `printer` prints their output."""

    def __init__(self, channels: Channels, printer: Executor, grace_seconds: float) -> None:
        self._channels = channels
        self._printer = printer
        self._grace_seconds = grace_seconds
        self._replies: asyncio.Queue[tuple[int, bytes]] = asyncio.Queue()
        self._silent_intervals = 0

    async def call(self, call: bytes) -> tuple[int, bytes]:
        """Return the reply to a packed call. `receive` and `send_heartbeats` must be running."""
        for start in range(0, len(call), CHUNK_BYTES):
            data = call[start : start + CHUNK_BYTES]
            if start == 0:
                data = HEADER.pack(CALL, len(call)) + data
            await self._channels.send(0, HEADER.pack(DATA, len(data)) + data)
        return await self._replies.get()

    async def receive(self) -> None:
        """Print the worker's output and queue its replies. Raises WorkerLostError when the stream ends."""
        frames = bytearray()
        messages = bytearray()
        exit_message = b""
        decoders = {kind: codecs.getincrementaldecoder("utf-8")("replace") for kind in (STDOUT, STDERR)}
        async for channel, received in self._channels:
            self._silent_intervals = 0
            if channel == STDERR:
                exit_message += received
            for kind, data in _split(frames, received if channel == STDOUT else b""):
                if kind in decoders:
                    file = sys.stdout if kind == STDOUT else sys.stderr
                    self._printer.submit(print, decoders[kind].decode(data), end="", file=file, flush=True)
                for reply in _split(messages, data if kind == DATA else b""):
                    self._replies.put_nowait(reply)
        raise WorkerLostError(exit_message.decode(errors="replace").strip() or "its connection was closed")

    async def send_heartbeats(self) -> None:
        """Send heartbeats, and raise WorkerLostError when the worker has been silent for the grace period.

        Intervals are counted instead of measuring time, so that a pause of this process is not taken for silence.
        """
        while self._silent_intervals < HEARTBEATS_PER_GRACE:
            self._silent_intervals += 1
            await asyncio.sleep(self._grace_seconds / HEARTBEATS_PER_GRACE)
            await first(self._channels.send(0, HEADER.pack(HEARTBEAT, 0)), asyncio.sleep(0.01))  # it may be stalled
        raise WorkerLostError("it stopped responding")
