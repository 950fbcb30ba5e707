"""Keeps what a restore replaces, so that restoring the wrong file loses nothing.

The automatic backups would not do: the last may be an hour old, and the restored cluster's soon push it out.
"""

import shlex
from collections.abc import Mapping

from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.clock import SystemClock, rfc3339
from windlass.errors import BackupError
from windlass.files import make_directories
from windlass.store.backup import local_files
from windlass.store.backup.encryption import encrypt, read_passphrase
from windlass.store.encryption import KEY_FILE
from windlass.store.sqlite.encryption import load_key
from windlass_cluster.restoring.contents import encode_backup


def save_replaced(data_dir: DataDir, values: Mapping[str, bytes], label: str) -> str:
    """Write a backup of a store's values, and return the command that restores it. Raises BackupError."""
    root = data_dir.root.absolute()
    key_file = root / KEY_FILE
    path = root / local_files.DIRECTORY / f"before-restore-{label}.backup"
    plain = encode_backup(values, rfc3339(SystemClock().now()), 1, {})
    try:
        load_key(key_file)  # creates it for a store that was not encrypted
        make_directories(path.parent)
        write_private(path, encrypt(plain, {}, read_passphrase(key_file)))
    except OSError as error:
        raise BackupError(f"cannot write {path}: {error.strerror}. Nothing was restored") from error
    options = ["--force", "--allow-revoked-access", "--passphrase-file", str(key_file), "--data-dir", str(root)]
    return shlex.join(["windlass", "restore", str(path), *options])
