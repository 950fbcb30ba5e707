"""Loads the dump on standard input in one transaction. The arguments are its size in bytes and the role."""

import codecs
import gzip
import shutil
import subprocess
import sys
import tempfile
import zlib
from pathlib import Path

HEADER = b"-- PostgreSQL database dump"
TRAILER = b"-- PostgreSQL database dump complete"
EDGE_BYTES = 4096


def edges(path: Path) -> tuple[bytes, bytes]:
    """Return the start and the end of a file."""
    with path.open("rb") as file:
        start = file.read(EDGE_BYTES)
        file.seek(max(path.stat().st_size - EDGE_BYTES, 0))
        return start, file.read()


def unpacked(path: Path) -> Path:
    """Return the file without gzip's compression."""
    if not edges(path)[0].startswith(b"\x1f\x8b"):
        return path
    plain = path.with_name("unpacked")
    try:
        with gzip.open(path) as source, plain.open("wb") as target:
            shutil.copyfileobj(source, target)
    except (EOFError, gzip.BadGzipFile, zlib.error) as error:
        sys.exit(f"the dump is damaged: {error}")
    return plain


def command_for(path: Path) -> list[str]:
    """Return the program that loads a dump. psql would commit the part of a script that it has, so check its end."""
    start, end = edges(path)
    is_tar = start[257:262] == b"ustar"
    if start.startswith(b"PGDMP") or is_tar:
        return ["pg_restore", "--single-transaction", "--no-owner", "--no-privileges", str(path)]
    if start.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        sys.exit("the dump is in UTF-16, as PowerShell's `>` writes it; create it with `pg_dump --file`")
    if b"-- PostgreSQL database cluster dump" in start:
        sys.exit("the dump is pg_dumpall's; create it for one database with `pg_dump --format=custom`")
    if HEADER in start and TRAILER not in end:
        sys.exit("the dump is incomplete: it lacks pg_dump's last line")
    options = ["--no-psqlrc", "--quiet", "--output=/dev/null", "--single-transaction", "--set=ON_ERROR_STOP=1"]
    return ["psql", *options, f"--file={path}"]


def main(size: int, role: str, directory: str = "/data/run") -> int:
    """Store the whole dump first, so that a broken connection loads nothing."""
    with tempfile.TemporaryDirectory(dir=directory) as scratch:
        path = Path(scratch, "dump")
        with path.open("wb") as file:
            shutil.copyfileobj(sys.stdin.buffer, file)
        if path.stat().st_size != size:
            sys.exit(f"only {path.stat().st_size} of the dump's {size} bytes have arrived")
        command = [*command_for(unpacked(path)), f"--username={role}", "--dbname=app"]
        return subprocess.run(command, check=False).returncode  # noqa: S603


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2]))
