"""Install the keys and options from a backup in a data directory. Nothing that is there is deleted."""

import json
from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from windlass.auth.service_accounts.keys import KEY_FILE
from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report, warn
from windlass.errors import BackupError
from windlass.store.backup.files import CONFIG_FILE, OPTIONS_FILE, PLAIN_FILES
from windlass.store.zookeeper.url import CREDENTIALS_FILE
from windlass_cluster.store.removed_settings import without_removed_settings

TOKEN_KEY_FILE = f"pki/{KEY_FILE}"
REPLACED_FILE = "replaced-cas"
"""In the data directory: the hashes of the CAs that `windlass rotate-ca` has retired. It outlasts the store."""
TRANSITIONAL = ("pki/rotation/", "pki/service-account-")
"""The files of a rotation. They are deleted to revoke their keys."""


def check_names(files: Mapping[str, bytes]) -> None:
    """Raise BackupError if a backup would write a file other than keys and options."""
    for name in files:
        parts = PurePosixPath(name).parts
        if name not in (*PLAIN_FILES, CONFIG_FILE) and (parts[:1] != ("pki",) or ".." in parts):
            raise BackupError(f"the backup includes the unexpected file {name!r}")


def set_keys_aside(data_dir: DataDir, files: Mapping[str, bytes], store: str, label: str) -> None:
    """Rename the keys that the backup's will replace, to NAME.`label`."""
    _rename(data_dir.pki, label)
    if differs(data_dir, files, CREDENTIALS_FILE) and not store:
        _rename(data_dir.root / CREDENTIALS_FILE, label)
    if differs(data_dir, files, OPTIONS_FILE):
        warn(f"the options in {data_dir.cluster_file} were kept; they are not the backup's")


def install_keys(data_dir: DataDir, files: Mapping[str, bytes], store: str) -> None:
    """Write the files that are missing. `store` replaces the backup's store in the options. Raises BackupError."""
    check_names(files)
    contents = {name: content for name, content in files.items() if name not in (OPTIONS_FILE, CONFIG_FILE)}
    if (data_dir.root / TOKEN_KEY_FILE).exists():
        contents = {name: content for name, content in contents.items() if not name.startswith(TRANSITIONAL)}
    elif TOKEN_KEY_FILE in contents:
        # It is written last, because once it exists, a repeated restore skips the transitional files.
        contents[TOKEN_KEY_FILE] = contents.pop(TOKEN_KEY_FILE)
    if not data_dir.cluster_file.exists():
        contents |= _options(data_dir, files, store)
    for name, content in contents.items():
        path = data_dir.root / name
        if not path.exists():
            write_private(path, content)


def _options(data_dir: DataDir, files: Mapping[str, bytes], store: str) -> dict[str, bytes]:
    """Return the configuration file and the options, which name its new place unless the original exists."""
    contents = {CONFIG_FILE: without_removed_settings(files[CONFIG_FILE])} if CONFIG_FILE in files else {}
    if OPTIONS_FILE not in files:
        return contents
    options = json.loads(files[OPTIONS_FILE])
    options["store"] = store or options["store"]
    if Path(options.get("config", "")).is_file():
        contents = {}
    elif contents:
        options["config"] = str(data_dir.root / CONFIG_FILE)
    return {**contents, OPTIONS_FILE: json.dumps(options).encode()}


def differs(data_dir: DataDir, files: Mapping[str, bytes], name: str) -> bool:
    """Return whether a backup and a data directory have different versions of a file."""
    path = data_dir.root / name
    return name in files and path.exists() and path.read_bytes().strip() != files[name].strip()


def _rename(path: Path, label: str) -> None:
    moved = path.rename(path.with_name(f"{path.name}.{label}"))
    report(f"moved {path} to {moved}")
