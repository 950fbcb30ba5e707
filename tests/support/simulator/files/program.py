"""Runs in each pod, and performs one file operation for each connection. It needs only the standard library.

It checks every system call, including `close`, and reports the one that has failed.
"""

import errno
import json
import os
import shutil
import signal
import socket
import sys
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

FLAGS = {"write": os.O_TRUNC, "append": os.O_APPEND, "overwrite": 0}
READERS = 2
READ_PAUSE_SECONDS = 0.005


class Volume:
    """Has a method for each operation. Paths are relative to the current directory."""

    def __init__(self):
        self.call = ""
        self.kept = None
        self.reads = set()
        """What the readers beside the last operation got: contents, and errors."""

    def perform(self, kind, **arguments):
        self.call = kind
        self.reads = set()
        try:
            return {"value": getattr(self, kind)(**arguments), "reads": sorted(self.reads)}
        except OSError as error:
            return {"error": errno.errorcode[error.errno], "call": self.call}

    def _open(self, mode, path, data):
        self.call = "open"
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | FLAGS[mode], 0o666)
        try:
            self._write(descriptor, data)
        except OSError:
            with suppress(OSError):
                os.close(descriptor)
            raise
        return descriptor

    def _write(self, descriptor, data):
        self.call = "write"
        rest = data.encode()
        while rest:
            rest = rest[os.write(descriptor, rest) :]

    def _close(self, descriptor):
        self.call = "close"
        os.close(descriptor)

    def _kept(self):
        if self.kept is None:
            raise OSError(errno.EBADF, "this process has not opened the file")
        return self.kept

    def write(self, path, data, **_):
        self._close(self._open("write", path, data))

    def append(self, path, data, **_):
        self._close(self._open("append", path, data))

    def overwrite(self, path, data, **_):
        self._close(self._open("overwrite", path, data))

    def open(self, path, data, **_):
        self.kept = self._open("append", path, data)

    def extend(self, data, **_):
        self._write(self._kept(), data)

    def fsync(self, **_):
        os.fsync(self._kept())

    def close(self, **_):
        descriptor = self._kept()
        self.kept = None
        os.close(descriptor)

    def read(self, path, **_):
        return Path(path).read_text()

    def rename(self, path, target, **_):
        replaced = [target] if Path(target).is_file() else []
        with self._reading(replaced * READERS):
            Path(path).rename(target)

    @contextmanager
    def _reading(self, paths):
        """Keep opening and reading each path during a block, in a thread of its own."""
        done = threading.Event()
        threads = [threading.Thread(target=self._keep_reading, args=(path, done)) for path in paths]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            done.set()
            for thread in threads:
                thread.join()

    def _keep_reading(self, path, done):
        while True:
            try:
                self.reads.add(Path(path).read_text())
            except OSError as error:
                self.reads.add(f"error {errno.errorcode[error.errno]}")
            if done.wait(READ_PAUSE_SECONDS):
                return

    def remove(self, path, **_):
        Path(path).unlink()

    def mkdir(self, path, **_):
        Path(path).mkdir(parents=True, exist_ok=True)

    def rmtree(self, path, **_):
        shutil.rmtree(path)

    def read_all(self):
        return {str(path): path.read_text() for path in Path().rglob("*") if path.is_file()}


def serve(port):
    volume = Volume()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # which leaves the open file to the kernel
    with socket.create_server(("", port)) as listener:
        while True:
            connection, _ = listener.accept()
            signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
            with connection, connection.makefile() as lines, suppress(ConnectionError):
                response = volume.perform(**json.loads(lines.readline()))
                connection.sendall(json.dumps(response).encode() + b"\n")
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])


if __name__ == "__main__":
    os.chdir("/data")
    serve(int(sys.argv[1]))
