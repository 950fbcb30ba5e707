"""The monitor: one process that writes the logs and exit statuses of containers whose shim is a waiter.

Standard library only.

No container depends on it. Each waiter (`linux/waiter.py`) keeps its container's pipes open, so while no monitor runs,
the output and the exit status stay in those pipes. A monitor outlives the agent until its last container has exited, or
until the next agent's monitor replaces it.
"""

import contextlib
import fcntl
import os
import selectors
import signal
import socket
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.linux import waiter
from windlass_runtime.process import shim
from windlass_runtime.process.console import send_exit
from windlass_runtime.process.files import boot_id, read_json, receive, start_time
from windlass_runtime.process.spawning import exit_code

# The monitor's messages to the driver. A problem is followed by the container's id, a blank and the text.
SERVED = b"S"
REPLACED = b"R"
PROBLEM = b"P"

HANDOVER_POLL_SECONDS = 0.01
RETRY_SECONDS = 1.0
FINISH_SECONDS = 5.0


class Served:
    """One container, whose pipes are opened through its waiter.

    Raises ProcessLookupError if that has exited, and OSError.
    """

    def __init__(self, directory: Path, run: shim.Config) -> None:
        self._directory = directory
        self.reported = ""
        with contextlib.ExitStack() as opened:
            self._waiter = sys_.pidfd_open(run["shim"])
            opened.callback(os.close, self._waiter)
            if start_time(run["shim"]) != run["shim_start"]:
                raise ProcessLookupError
            pipes = []
            for number in run["pipes"]:
                pipes.append(os.open(f"/proc/{run['shim']}/fd/{number}", os.O_RDONLY | os.O_NONBLOCK))
                opened.callback(os.close, pipes[-1])
            stdout, stderr, self._status = pipes
            self._config = shim.load(directory)
            self.pump = shim.Pump(directory, self._config, shim.Streams(-1, stdout, stderr), ended=self._status)
            opened.callback(self.pump.close)
            self._opened = opened.pop_all()

    def finish(self) -> None:
        """Record the exit and kill the waiter. Blocks until the container's other processes have been killed."""
        with self._opened:
            try:
                shim.kill_leftovers(self._config)
                self.pump.drain()
                if status := os.read(self._status, waiter.STATUS.size):  # there is none if the waiter was killed
                    code = exit_code(*waiter.STATUS.unpack(status))
                    shim.record_exit(self._directory, self._config, code)
                    if clients := self.pump.console.release():
                        threading.Thread(target=send_exit, args=(clients, code)).start()  # they may be slow
            finally:  # even without a record, or a pod that has filled the disk could not be deleted
                with contextlib.suppress(ProcessLookupError):
                    sys_.pidfd_send_signal(self._waiter, signal.SIGKILL)


class Monitor:
    """Serves the containers of one state directory.

    The driver sends the id of each new one, with a socket for the response.
    """

    def __init__(self, state_dir: Path, driver: socket.socket) -> None:
        self._containers = state_dir / "containers"
        self._driver = driver
        self._served: dict[str, Served] = {}
        self._finishing: dict[str, threading.Thread] = {}
        self._unserved: set[str] = set()
        self._congested: set[str] = set()
        self._is_replaced = False
        self._selector = selectors.DefaultSelector()
        self._successors = _take_over(state_dir / "monitor")

    def run(self) -> None:
        """Serve until there is neither a driver nor a container, or until another monitor takes over."""
        self._selector.register(self._driver, selectors.EVENT_READ, self._on_request)
        self._selector.register(self._successors, selectors.EVENT_READ, self._on_successor)
        for directory in self._containers.iterdir():
            self._serve(directory.name)
        while not self._is_replaced and (self._served or self._unserved or self._driver.fileno() >= 0):
            for key, _ in self._selector.select(RETRY_SECONDS if self._congested or self._unserved else None):
                callback: Callable[[], None] = key.data
                callback()
            for container_id in list(self._congested):
                self._step(container_id)
            for container_id in list(self._unserved):
                self._serve(container_id)
        for served in self._served.values():
            served.pump.log.flush()
        for thread in self._finishing.values():
            thread.join(FINISH_SECONDS)
        self._send(REPLACED)

    def _on_successor(self) -> None:
        self._is_replaced = True

    def _on_request(self) -> None:
        try:
            container_id, descriptors = receive(self._driver, 256, 1)
        except ConnectionResetError:  # it has exited with messages unread
            container_id = b""
            descriptors = []
        if not container_id:
            self._selector.unregister(self._driver)
            self._driver.close()
            return
        self._serve(container_id.decode())
        for descriptor in descriptors:
            with socket.socket(fileno=descriptor) as response, contextlib.suppress(ConnectionError):
                response.send(SERVED)

    def _serve(self, container_id: str) -> None:
        """Begin to serve a container if it has a waiter. After an error, the container runs on and is tried again."""
        self._finishing = {key: thread for key, thread in self._finishing.items() if thread.is_alive()}
        directory = self._containers / container_id
        try:
            run = read_json(directory / "run.json") or {}
            is_known = container_id in self._served or container_id in self._finishing
            if "pipes" in run and run["boot"] == boot_id() and not is_known:
                served = self._served[container_id] = Served(directory, run)
                self._selector.register(served.pump, selectors.EVENT_READ, partial(self._step, container_id))
        except ProcessLookupError, FileNotFoundError:
            pass  # it has exited, or was removed
        except (OSError, ValueError) as error:
            if container_id not in self._unserved:
                self._report(container_id, f"cannot read the container's output: {error}")
            self._unserved.add(container_id)
            return
        self._unserved.discard(container_id)

    def _step(self, container_id: str) -> None:
        served = self._served[container_id]
        is_running = served.pump.step(0)
        problem = served.pump.log.problem
        if problem and problem != served.reported:
            served.reported = problem
            self._report(container_id, problem)
        self._congested.discard(container_id)
        if not is_running:
            self._selector.unregister(served.pump)
            del self._served[container_id]
            self._finishing[container_id] = threading.Thread(target=self._finish, args=(container_id, served))
            self._finishing[container_id].start()
        elif served.pump.console.congested:
            self._congested.add(container_id)

    def _finish(self, container_id: str, served: Served) -> None:
        try:
            served.finish()
        except OSError as error:
            self._report(container_id, f"cannot record the exit status: {error}")

    def _report(self, container_id: str, problem: str) -> None:
        self._send(PROBLEM + f"{container_id} {problem}".encode(errors="replace"))

    def _send(self, message: bytes) -> None:
        with contextlib.suppress(OSError):  # there may be no driver
            self._driver.send(message, socket.MSG_DONTWAIT)


def _take_over(path: Path) -> int:
    """Become the only monitor, by locking a FIFO.

    Return its descriptor, which is readable once a successor waits for it.
    """
    with contextlib.suppress(FileExistsError):
        os.mkfifo(path, 0o600)
    fifo = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    while True:
        with contextlib.suppress(BlockingIOError):
            os.write(fifo, b"x")
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(fifo, fcntl.LOCK_EX | fcntl.LOCK_NB)
            break
        time.sleep(HANDOVER_POLL_SECONDS)
    os.read(fifo, shim.READ_BYTES)
    return fifo
