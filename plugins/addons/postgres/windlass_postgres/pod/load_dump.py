"""Loads the dump on standard input in one transaction. The arguments are its size in bytes and the role."""

import codecs
import gzip
import os
import re
import shutil
import subprocess
import sys
import tempfile
import zlib
from pathlib import Path

HEADER = b"-- PostgreSQL database dump"
TRAILER = b"-- PostgreSQL database dump complete"
EDGE_BYTES = 4096
LAST_COMMIT = re.compile(rb"(?<=[;\n])[ \t]*COMMIT;\s*\Z", re.IGNORECASE)
BEGIN = """
BEGIN READ WRITE;
CREATE TEMPORARY TABLE windlass_import ();
CREATE FUNCTION pg_temp.windlass_import() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF EXISTS (SELECT FROM pg_temp.windlass_import) THEN
        RAISE 'the file commits before its end; remove its BEGIN and COMMIT, or use `pg_dump --format=custom`';
    END IF;
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER unfinished AFTER INSERT ON windlass_import INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION pg_temp.windlass_import();
INSERT INTO windlass_import DEFAULT VALUES
"""
"""The trigger makes a script's own COMMIT fail, which would end psql's `--single-transaction`."""
COMMIT = "RESET SESSION AUTHORIZATION; RESET ROLE; DELETE FROM pg_temp.windlass_import; COMMIT"
READ_ONLY = {"PGOPTIONS": "-c default_transaction_read_only=on"}
"""After a script's ROLLBACK or `\\connect`, it can change nothing."""
ADVICE = (
    "If the error is about a role, a privilege or a database, create the dump with `pg_dump --format=custom`, or "
    "remove those statements, or pass `--superuser`. If it is about an extension, add that first with "
    "`windlass postgres psql --superuser`."
)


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


def load(path: Path, login: list[str]) -> int:
    """Return the status of the program that loads a dump. psql would load a truncated script, so check its end."""
    start, end = edges(path)
    is_tar = start[257:262] == b"ustar"
    if start.startswith(b"PGDMP") or is_tar:
        command = ["pg_restore", "--single-transaction", "--no-owner", "--no-privileges", *login, str(path)]
        return subprocess.run(command, check=False).returncode  # noqa: S603
    if start.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        sys.exit("the dump is in UTF-16, as PowerShell's `>` writes it; create it with `pg_dump --file`")
    if b"-- PostgreSQL database cluster dump" in start:
        sys.exit("the dump is pg_dumpall's; create it for one database with `pg_dump --format=custom`")
    if HEADER in start and TRAILER not in end:
        sys.exit("the dump is incomplete: it lacks pg_dump's last line")
    commit = LAST_COMMIT.search(end)
    if commit:
        os.truncate(path, path.stat().st_size - len(commit[0]))
    options = ["--no-psqlrc", "--quiet", "--output=/dev/null", "--set=ON_ERROR_STOP=1"]
    command = ["psql", *options, *login, f"--command={BEGIN}", f"--file={path}", f"--command={COMMIT}"]
    return subprocess.run(command, env=os.environ | READ_ONLY, check=False).returncode  # noqa: S603


def main(size: int, role: str, directory: str = "/data/run") -> None:
    """Store the whole dump first, so that a broken connection loads nothing."""
    with tempfile.TemporaryDirectory(dir=directory) as scratch:
        path = Path(scratch, "dump")
        with path.open("wb") as file:
            shutil.copyfileobj(sys.stdin.buffer, file)
        if path.stat().st_size != size:
            sys.exit(f"only {path.stat().st_size} of the dump's {size} bytes have arrived")
        if load(unpacked(path), [f"--username={role}", "--dbname=app"]):
            sys.exit(ADVICE)


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2])
