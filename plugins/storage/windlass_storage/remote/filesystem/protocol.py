"""Speaks version 7.31 of the kernel's FUSE protocol, which `linux/fuse.h` defines for all architectures."""

import errno
import os
import socket
import stat
import struct
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from contextlib import suppress

from windlass_storage.remote.filesystem.operations import Attributes, Operations

MAX_WRITE_BYTES = 1 << 20
BLOCK_BYTES = 4096
PREFERRED_IO_BYTES = 128 << 10
INODES = 10**9
"""The services have no limit, but some programs check for free inodes."""
VALID_SECONDS = 1
"""How long the kernel caches a name and its attributes."""
MAX_THREADS = 64
MOUNT_SECONDS = 30
MAX_LOG_BYTES = 1 << 20

ATOMIC_O_TRUNC = 1 << 3
BIG_WRITES = 1 << 5
PARALLEL_DIROPS = 1 << 18
MAX_PAGES = 1 << 22
FEATURES = ATOMIC_O_TRUNC | BIG_WRITES | PARALLEL_DIROPS | MAX_PAGES
"""Without ASYNC_READ, reads arrive in order, so one download serves them. Without the lock flags, locks are local."""
FATTR_SIZE = 1 << 3
FATTR_MTIME = 1 << 5
WRITE_CACHE = 1
NOTIFY_INVAL_INODE = 2

IN_HEADER = struct.Struct("=IIQQIII4x")
OUT_HEADER = struct.Struct("=IiQ")
WRITE_IN = struct.Struct("=QQII8xI4x")
DIRENT = struct.Struct("=QQII")
OPEN_OUT = struct.Struct("=Q8x")

Handler = Callable[[int, int, memoryview], bytes | None]
"""Takes the inode, the calling thread's ID and the request's body. Returns None for a request without a response."""


def mount(fusermount: str, source: str, target: str) -> int:
    """Mount an empty FUSE file system, and return its channel. Raises OSError."""
    ours, theirs = socket.socketpair()
    with ours:
        with theirs:
            done = subprocess.run(  # noqa: S603 - no shell
                [fusermount, "-o", f"allow_other,fsname={source},subtype=rclone", "--", target],
                check=False,
                capture_output=True,
                env={**os.environ, "_FUSE_COMMFD": str(theirs.fileno())},
                pass_fds=[theirs.fileno()],
                timeout=MOUNT_SECONDS,
            )
        if done.returncode:
            raise OSError(done.stderr.decode(errors="replace").strip() or f"fusermount3 exited with {done.returncode}")
        _, (channel,), _, _ = socket.recv_fds(ours, 1, 1)
    os.set_inheritable(channel, False)
    return channel


class Session:
    """Serves the requests of one mount."""

    def __init__(self, channel: int, operations: Operations) -> None:
        self._channel = channel
        self._operations = operations
        self._unmounted = threading.Event()
        self._counting = threading.Lock()
        self._threads = 0
        self._busy_threads = 0
        self._handlers: dict[int, Handler] = {
            1: self._lookup,
            2: self._forget,
            3: self._getattr,
            4: self._setattr,
            6: self._link,  # symlink
            8: self._mknod,
            9: self._mkdir,
            10: self._unlink,
            11: self._rmdir,
            12: self._rename,
            13: self._link,
            14: self._open,
            15: self._read,
            16: self._write,
            17: self._statfs,
            18: self._release,
            20: self._fsync,
            25: self._flush,
            26: self._init,
            27: self._opendir,
            28: self._readdir,
            29: self._releasedir,
            35: self._create,
            42: self._batch_forget,
        }
        """By opcode. The kernel has a default for each other request, and does not send it again after ENOSYS."""

    def run(self) -> None:
        """Serve until the last copy of the mount is removed."""
        self._add_thread()
        self._unmounted.wait()

    def _add_thread(self) -> None:
        self._threads += 1
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        buffer = memoryview(bytearray(MAX_WRITE_BYTES + BLOCK_BYTES))
        while True:
            try:
                length = os.readv(self._channel, [buffer])
            except OSError:
                self._unmounted.set()
                return
            with self._counting:
                self._busy_threads += 1
                if self._busy_threads == self._threads < MAX_THREADS:
                    self._add_thread()
            self._respond(buffer[:length])
            with self._counting:
                self._busy_threads -= 1

    def _respond(self, request: memoryview) -> None:
        _, opcode, unique, inode, _, _, caller = IN_HEADER.unpack_from(request)
        handler = self._handlers.get(opcode, self._not_implemented)
        body: bytes | None = b""
        code = 0
        try:
            body = handler(inode, caller, request[IN_HEADER.size :])
        except OSError as error:
            code = error.errno or errno.EIO
            if code == errno.EIO:  # the program gets only that number
                _log(f"{handler.__name__.lstrip('_')}: {error}")
        except Exception:  # noqa: BLE001 - without a response, the program would wait for ever
            _log(traceback.format_exc())
            code = errno.EIO
        if body is not None:
            with suppress(OSError):  # the request was aborted
                os.writev(self._channel, [OUT_HEADER.pack(OUT_HEADER.size + len(body), -code, unique), body])

    def _not_implemented(self, _inode: int, _caller: int, _body: memoryview) -> bytes:
        raise OSError(errno.ENOSYS, "not implemented")

    def _init(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        readahead, offered = struct.unpack_from("=8xII", body)
        pages = MAX_WRITE_BYTES // os.sysconf("SC_PAGE_SIZE")
        return struct.pack("=4I4xIIH34x", 7, 31, readahead, offered & FEATURES, MAX_WRITE_BYTES, 1, pages)

    def _statfs(self, _inode: int, _caller: int, _body: memoryview) -> bytes:
        total, free = (size // BLOCK_BYTES for size in self._operations.capacity())
        return struct.pack("=5Q3I28x", total, free, free, INODES, INODES, BLOCK_BYTES, 255, BLOCK_BYTES)

    # -- names

    def _lookup(self, inode: int, _caller: int, body: memoryview) -> bytes:
        return _entry_out(self._operations.lookup(inode, _name(body)))

    def _forget(self, inode: int, _caller: int, body: memoryview) -> None:
        self._operations.forget(inode, *struct.unpack_from("=Q", body))

    def _batch_forget(self, _inode: int, _caller: int, body: memoryview) -> None:
        for inode, count in struct.iter_unpack("=QQ", body[8:]):
            self._operations.forget(inode, count)

    def _getattr(self, inode: int, _caller: int, _body: memoryview) -> bytes:
        return _attr_out(self._operations.attributes(inode))

    def _setattr(self, inode: int, _caller: int, body: memoryview) -> bytes:
        """Owners and modes are accepted and ignored, so that `cp -a` and `tar` work."""
        valid, size, seconds, nanoseconds = struct.unpack_from("=I12xQ16xq12xI", body)
        if valid & FATTR_SIZE:
            self._operations.truncate(inode, size)
        elif valid & FATTR_MTIME:
            self._operations.set_mtime(inode, seconds * 10**9 + nanoseconds)
        return _attr_out(self._operations.attributes(inode))

    def _link(self, _inode: int, _caller: int, _body: memoryview) -> bytes:
        raise OSError(errno.EOPNOTSUPP, "the services have no links")

    def _mknod(self, inode: int, caller: int, body: memoryview) -> bytes:
        (mode,) = struct.unpack_from("=I", body)
        if not stat.S_ISREG(mode):
            raise OSError(errno.EOPNOTSUPP, "the services have no special files")
        attributes, handle = self._operations.create(inode, _name(body[16:]), os.O_WRONLY | os.O_EXCL, caller)
        try:
            self._operations.sync(handle)
        finally:
            self._operations.release(handle)
        return _entry_out(attributes)

    def _mkdir(self, inode: int, _caller: int, body: memoryview) -> bytes:
        return _entry_out(self._operations.make_directory(inode, _name(body[8:])))

    def _unlink(self, inode: int, _caller: int, body: memoryview) -> bytes:
        self._operations.unlink(inode, _name(body))
        return b""

    def _rmdir(self, inode: int, _caller: int, body: memoryview) -> bytes:
        self._operations.remove_directory(inode, _name(body))
        return b""

    def _rename(self, inode: int, _caller: int, body: memoryview) -> bytes:
        (new_parent,) = struct.unpack_from("=Q", body)
        name, new_name, _ = os.fsdecode(bytes(body[8:])).split("\0")
        self._operations.rename(inode, name, new_parent, new_name)
        return b""

    # -- files

    def _create(self, inode: int, caller: int, body: memoryview) -> bytes:
        (flags,) = struct.unpack_from("=I", body)
        attributes, handle = self._operations.create(inode, _name(body[16:]), flags, caller)
        return _entry_out(attributes) + OPEN_OUT.pack(handle)

    def _open(self, inode: int, caller: int, body: memoryview) -> bytes:
        (flags,) = struct.unpack_from("=I", body)
        try:
            return OPEN_OUT.pack(self._operations.open(inode, flags, caller))
        except OSError as error:
            if error.errno == errno.ESTALE:  # an `open` through /proc or a bind mount is repeated without a lookup
                self._invalidate_attributes(inode)
            raise

    def _invalidate_attributes(self, inode: int) -> None:
        body = struct.pack("=Qqq", inode, -1, 0)
        with suppress(OSError):  # the kernel has dropped the inode
            os.write(self._channel, OUT_HEADER.pack(OUT_HEADER.size + len(body), NOTIFY_INVAL_INODE, 0) + body)

    def _read(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        return self._operations.read(*struct.unpack_from("=QQI", body))

    def _write(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        handle, offset, size, write_flags, open_flags = WRITE_IN.unpack_from(body)
        appends = open_flags & os.O_APPEND and not write_flags & WRITE_CACHE
        self._operations.write(handle, None if appends else offset, body[WRITE_IN.size :])
        return struct.pack("=I4x", size)

    def _flush(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        self._operations.flush(_handle(body))
        return b""

    def _fsync(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        self._operations.sync(_handle(body))
        return b""

    def _release(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        self._operations.release(_handle(body))
        return b""

    # -- directories

    def _opendir(self, inode: int, _caller: int, _body: memoryview) -> bytes:
        return OPEN_OUT.pack(self._operations.open_directory(inode))

    def _readdir(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        handle, offset, size = struct.unpack_from("=QQI", body)
        entries = self._operations.read_directory(handle, is_rewound=offset == 0)
        response = bytearray()
        for position in range(offset, len(entries)):
            name, inode, mode = entries[position]
            encoded = os.fsencode(name)
            record = DIRENT.pack(inode, position + 1, len(encoded), mode >> 12) + encoded
            record += bytes(-len(record) % 8)
            if len(response) + len(record) > size:
                break
            response += record
        return bytes(response)

    def _releasedir(self, _inode: int, _caller: int, body: memoryview) -> bytes:
        self._operations.release_directory(_handle(body))
        return b""


def _log(message: str) -> None:
    """Write to standard error, which is a file that only this process keeps short."""
    with suppress(OSError):
        if os.fstat(sys.stderr.fileno()).st_size > MAX_LOG_BYTES:
            os.ftruncate(sys.stderr.fileno(), 0)
        sys.stderr.write(f"{time.strftime('%Y-%m-%dT%H:%M:%S%z')} {message}\n")


def _name(body: memoryview) -> str:
    return os.fsdecode(bytes(body).partition(b"\0")[0])


def _handle(body: memoryview) -> int:
    return int(struct.unpack_from("=Q", body)[0])


def _attr(attributes: Attributes) -> bytes:
    """Pack a `fuse_attr`. The one time stands for atime, mtime and ctime, and the owner is root."""
    seconds, nanoseconds = divmod(attributes.mtime_ns, 10**9)
    blocks = (attributes.size + 511) // 512
    sizes = struct.pack("=3Q", attributes.inode, attributes.size, blocks)
    times = struct.pack("=3q3I", seconds, seconds, seconds, nanoseconds, nanoseconds, nanoseconds)
    return sizes + times + struct.pack("=II12xI4x", attributes.mode, 1, PREFERRED_IO_BYTES)


def _attr_out(attributes: Attributes) -> bytes:
    return struct.pack("=Q8x", VALID_SECONDS) + _attr(attributes)


def _entry_out(attributes: Attributes) -> bytes:
    return struct.pack("=Q8xQQ8x", attributes.inode, VALID_SECONDS, VALID_SECONDS) + _attr(attributes)
