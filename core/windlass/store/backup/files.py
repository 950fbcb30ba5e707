"""Write backup files atomically and open them, with or without encryption."""

import asyncio
import io
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import IO

from windlass.clock import Clock
from windlass.errors import BackupError
from windlass.files import atomic_file
from windlass.store.backup import encryption
from windlass.store.backup.format import Summary
from windlass.store.backup.transfer import back_up
from windlass.store.interface import Store
from windlass.store.zookeeper.url import CREDENTIALS_FILE, ENVIRONMENT

CA_FILE = "pki/ca.crt"
OPTIONS_FILE = "cluster.json"
CONFIG_FILE = "config.toml"
INHERITED_FILE = "inherited.json"
PLAIN_FILES = (CREDENTIALS_FILE, OPTIONS_FILE, INHERITED_FILE)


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


async def save_backup(
    store: Store,
    path: Path,
    clock: Clock,
    *,
    passphrase: str = "",
    keys: Mapping[str, bytes] | None = None,
    saved: Mapping[str, bytes] | None = None,
) -> Summary:
    """Replace `path` with a backup that only its owner can read. `keys` need a passphrase. Raises BackupError."""
    try:
        with ExitStack() as unfinished:
            file = unfinished.enter_context(atomic_file(path, sync=True))
            if passphrase:
                plain = io.BytesIO()
                summary = await back_up(store, plain, clock, saved)
                content = await asyncio.to_thread(encryption.encrypt, plain.getvalue(), keys or {}, passphrase)
                await asyncio.to_thread(file.write, content)
            else:
                summary = await back_up(store, file, clock, saved)
            await asyncio.to_thread(unfinished.pop_all().close)  # waits for the disk
    except OSError as error:
        raise BackupError(f"cannot write {path}: {error.strerror}") from error
    return summary


@contextmanager
def open_backup(path: Path, passphrase: Callable[[], str]) -> Iterator[tuple[IO[bytes], dict[str, bytes]]]:
    """Yield the plain backup and the included keys. `passphrase` is called only if it is needed. Raises BackupError."""
    with path.open("rb") as file:
        if file.peek(len(encryption.MAGIC)).startswith(encryption.MAGIC):
            backup, keys = encryption.decrypt(file.read(), passphrase())
            yield io.BytesIO(backup), keys
        else:
            yield file, {}
