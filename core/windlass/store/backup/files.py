"""Write backup files atomically and open them, with or without encryption."""

import asyncio
import io
import os
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import IO

from windlass.clock import Clock
from windlass.errors import BackupError
from windlass.files import atomic_file
from windlass.store.backup import encryption
from windlass.store.backup.encryption import EncryptingWriter, Kdf
from windlass.store.backup.format import Output, Summary
from windlass.store.backup.transfer import retry_if_compacted, write_backup
from windlass.store.interface import Store
from windlass.store.zookeeper.url import CREDENTIALS_FILE, ENVIRONMENT

CA_FILE = "pki/ca.crt"
OPTIONS_FILE = "cluster.json"
CONFIG_FILE = "config.toml"
INHERITED_FILE = "inherited.json"
PLAIN_FILES = (CREDENTIALS_FILE, OPTIONS_FILE, INHERITED_FILE)
type Write = Callable[[Output], Awaitable[Summary]]
"""One attempt at a backup."""


def collect_keys(data_dir: Path, config: Path | None) -> dict[str, bytes]:
    """Return what a new machine needs besides the objects, by path in the data directory. Raises BackupError."""
    if not (data_dir / CA_FILE).exists():
        raise BackupError(f"there are no keys to include: {data_dir / CA_FILE} is missing")
    paths = [*(data_dir / "pki").rglob("[!.]*"), *(data_dir / name for name in PLAIN_FILES)]
    try:
        files = {path.relative_to(data_dir).as_posix(): path.read_bytes() for path in paths if path.is_file()}
        if config is not None:
            files[CONFIG_FILE] = config.read_bytes()
    except OSError as error:
        raise BackupError(f"cannot include {error.filename} in the backup: {error.strerror}") from error
    if credentials := os.environ.get(ENVIRONMENT):
        files[CREDENTIALS_FILE] = credentials.encode()
    return files


async def save_backup(  # noqa: PLR0913 - the options of the file
    store: Store,
    path: Path,
    clock: Clock,
    *,
    passphrase: str = "",
    keys: Mapping[str, bytes] | None = None,
    saved: Mapping[str, bytes] | None = None,
    kdf: Kdf = Kdf.SMALL_SCRYPT,
) -> Summary:
    """Replace `path` with a backup that only its owner can read. `keys` need a passphrase. Raises BackupError."""
    write = partial(write_backup, store, clock=clock, saved=saved or {})
    if not passphrase:
        return await save_with(path, write)
    encrypting = partial(EncryptingWriter, files=keys or {}, passphrase=passphrase, kdf=kdf)
    return await save_with(path, partial(write_encrypted, write, encrypting))


async def save_with(path: Path, write: Write) -> Summary:
    """Replace `path` with what `write` produces, and wait for the disk. Raises BackupError."""
    try:
        with ExitStack() as unfinished:
            file = unfinished.enter_context(atomic_file(path, sync=True))
            summary = await retry_if_compacted(file, partial(write, file))
            await asyncio.to_thread(unfinished.pop_all().close)
    except OSError as error:
        raise BackupError(f"cannot write {path}: {error.strerror}") from error
    return summary


async def write_encrypted(write: Write, encrypting: Callable[[Output], EncryptingWriter], output: Output) -> Summary:
    """Encrypt what `write` produces. Each attempt needs a new salt, and so a new writer."""
    writer = await asyncio.to_thread(encrypting, output)
    summary = await write(writer)
    writer.end()
    return summary


@contextmanager
def open_backup(path: Path, passphrase: Callable[[], str]) -> Iterator[tuple[IO[bytes], dict[str, bytes]]]:
    """Yield the plain backup and the included keys. `passphrase` is used only if it is needed. Raises BackupError."""
    with path.open("rb") as file:
        if file.peek(len(encryption.MAGIC)).startswith(encryption.MAGIC):
            backup, keys = encryption.decrypt(file.read(), passphrase())
            yield io.BytesIO(backup), keys
        else:
            yield file, {}
