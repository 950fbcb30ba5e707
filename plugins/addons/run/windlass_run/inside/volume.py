"""Fills and serves the volume of a built image. It needs only the standard library of Python 3.8.

volume.py prepare VOLUME CODE SEEDS
volume.py serve VOLUME STATE BOUNDARY
"""

from __future__ import annotations

import os
import stat
import sys
from contextlib import suppress

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import IO

BLOCK_BYTES = 4096
NANOSECONDS = 10**9


def read_or_empty(path: str) -> bytes:
    """Return the content of a file that need not exist."""
    with suppress(FileNotFoundError), open(path, "rb") as file:
        return file.read()
    return b""


def copy(path: str | bytes, target: IO[bytes]) -> None:
    """Write a file to a stream."""
    with open(path, "rb") as file:
        target.writelines(iter(lambda: file.read(1 << 18), b""))


def write_listing(target: IO[bytes]) -> bool:
    """List `files`, and return whether all of it could be read."""
    is_complete = True
    pending = [b"files"]
    while pending:
        path = pending.pop()
        try:
            status = os.lstat(path)
            if stat.S_ISDIR(status.st_mode):
                pending += [path + b"/" + name for name in os.listdir(path)]
        except OSError:
            is_complete = False
            continue
        modified = divmod(status.st_mtime_ns, NANOSECONDS)
        fields = (status.st_mode, status.st_size, *modified, status.st_ino, status.st_ctime_ns, path)
        target.write(b"%x|%d|%d|.%09d|%d %d|%b//\n" % fields)
    return is_complete


def set_attributes(path: str, mode: int, modified_ns: int) -> None:
    """Set a mode and a time, if the storage has them."""
    with suppress(OSError):
        os.chmod(path, mode)
    with suppress(OSError):
        os.utime(path, ns=(modified_ns, modified_ns))


def copy_tree(source: str, target: str) -> None:
    """Copy a directory of the image, in which every user can write to every file."""
    os.makedirs(target, exist_ok=True)
    for name in os.listdir(source):
        old = f"{source}/{name}"
        new = f"{target}/{name}"
        status = os.lstat(old)
        if stat.S_ISLNK(status.st_mode):
            link(os.readlink(old), new)
        elif not os.access(old, os.R_OK):  # the program could not read it either
            continue
        elif stat.S_ISDIR(status.st_mode):
            copy_tree(old, new)
        elif stat.S_ISREG(status.st_mode):
            with open(new, "wb") as file:
                copy(old, file)
            set_attributes(new, status.st_mode & 0o755, status.st_mtime_ns)


def link(target: str, path: str) -> None:
    """Create a symbolic link in `files`, if the storage has them."""
    try:
        os.symlink(target, path)
    except OSError:
        name = path[len("files") :]
        warn(f"the link {name} is left out, because the run's storage has no links; use another default StorageClass")


def warn(text: str) -> None:
    """Add a line to the run's standard error."""
    with open("stderr", "ab") as file:
        file.write(os.fsencode(f"windlass: warning: {text}\n"))


def prepare(code: str, seeds: str) -> None:
    """Fill `files`, unless an earlier attempt has."""
    if os.path.exists("before"):
        return
    if not os.access(".", os.W_OK):
        sys.exit("windlass: cannot use the launcher: its user cannot write to its volume")
    if os.path.exists("files"):  # an attempt was interrupted here
        import shutil  # noqa: PLC0415 - slow, and rarely needed

        shutil.rmtree("files")
    copy_tree(code, f"files{code}")
    for line in read_or_empty(f"{seeds}/directories").splitlines():
        with suppress(FileExistsError):
            os.makedirs(b"files" + line)
    for part in ("all", os.environ.get("JOB_COMPLETION_INDEX")):
        if os.path.exists(f"{seeds}/{part}.tar"):
            import tarfile  # noqa: PLC0415 - slow, and often not needed

            with tarfile.open(f"{seeds}/{part}.tar", "r:") as archive:
                archive.extraction_filter = lambda member, _: member
                # If tarfile cannot create a link, it extracts something else or nothing, without an error.
                archive.extractall("files", [member for member in archive if not member.issym()])  # noqa: S202 - the user's own
                for member in filter(tarfile.TarInfo.issym, archive):
                    path = f"files/{member.name}"
                    os.makedirs(os.path.dirname(path), exist_ok=True)
                    with suppress(FileNotFoundError):
                        os.unlink(path)
                    link(member.linkname, path)
    for record in read_or_empty(f"{seeds}/attributes").split(b"\0")[:-1]:
        mode, modified_ns, name = os.fsdecode(record).split(" ", 2)
        set_attributes(f"files{name}", int(mode, 8), int(modified_ns))
    with open("before.new", "wb") as file:
        write_listing(file)
    os.rename("before.new", "before")


def unescaped(word: bytes) -> bytes:
    """Return the path in a request."""
    first, *others = word.split(b"\\")
    return first + b"".join(bytes([int(part[:4], 8)]) + part[4:] for part in others)


def touch(path: str) -> None:
    """Create a marker. A pod that only fetches may have no place for it."""
    with suppress(OSError):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        open(path, "wb").close()


def store(name: bytes, size: int) -> bool:
    """Store a chunk, and return False if the connection has ended before it was whole."""
    data = sys.stdin.buffer.read(size)
    if len(data) < size:
        return False
    os.makedirs(os.path.dirname(name), exist_ok=True)
    new = b"%b.%d" % (name, os.getpid())
    with open(new, "wb") as file:
        file.write(data)
    os.rename(new, name)
    return True


def respond(state: str, verb: bytes, words: list[bytes]) -> bool:
    """Write the body of a response, and return whether the request has succeeded. Raises OSError."""
    output = sys.stdout.buffer
    if verb == b"status":
        ended = read_or_empty(f"{state}/ended") or b"running"  # first, so that the sizes are final if it has
        sizes = [os.path.getsize(name) if os.path.exists(name) else 0 for name in ("stdout", "stderr")]
        taken = read_or_empty(f"{state}/taken") or b"0"
        output.write(b"%b %b %d %d" % (ended, taken, sizes[0], sizes[1]))
    elif verb == b"read":
        with open(words[0], "rb") as file:
            file.seek(int(words[1]) * BLOCK_BYTES)
            output.write(file.read(int(words[2]) * BLOCK_BYTES))
    elif verb == b"get":
        copy(unescaped(words[0]), output)
    elif verb == b"link":
        output.write(os.readlink(unescaped(words[0])) + b"\n")
    elif verb == b"send":
        touch(f"{state}/sender.{os.getpid()}")
    elif verb == b"exists":
        return os.path.exists(words[0])
    elif verb == b"put":
        return store(words[0], int(words[1]))
    else:
        return verb == b"list" and write_listing(output)
    return True


def serve(state: str, boundary: str) -> None:
    """Respond to requests until the input ends."""
    touch(f"{state}/client.{os.getpid()}")
    touch(f"{state}/visited")
    try:
        for line in sys.stdin.buffer:
            verb, *words = line.split()
            try:
                has_succeeded = respond(state, verb, words)
            except OSError:
                has_succeeded = False
            sys.stdout.buffer.write(boundary.encode() + (b"0" if has_succeeded else b"1"))
            sys.stdout.buffer.flush()
    finally:
        for name in ("client", "sender"):
            with suppress(OSError):
                os.unlink(f"{state}/{name}.{os.getpid()}")


if __name__ == "__main__":
    os.chdir(sys.argv[2])
    if sys.argv[1] == "serve":
        serve(*sys.argv[3:])
    else:
        try:
            prepare(*sys.argv[3:])
        except OSError as error:
            sys.exit(f"windlass: could not fill its directory: {error}")
