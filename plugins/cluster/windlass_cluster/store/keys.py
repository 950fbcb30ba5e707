"""Install the keys and options from a backup in a data directory. Nothing that is there is deleted."""

import json
from collections.abc import Mapping
from pathlib import Path, PurePosixPath

from windlass.auth.service_accounts.keys import KEY_FILE
from windlass.certificates import write_private
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report, warn
from windlass.errors import BackupError
from windlass.store.backup.files import CA_FILE, CONFIG_FILE, OPTIONS_FILE, PLAIN_FILES
from windlass.store.zookeeper.url import CREDENTIALS_FILE


def install_keys(
    data_dir: DataDir, files: Mapping[str, bytes], store: str, *, force: bool, label: str, exact: bool = False
) -> None:
    """Write the files that are missing. `store` replaces the backup's store in the options.

    With `force`, another cluster's keys are first renamed to NAME.`label`. Another token key is taken for a
    rotation and kept, unless `exact`. Raises BackupError before it changes anything.
    """
    for name in files:
        parts = PurePosixPath(name).parts
        if name not in (*PLAIN_FILES, CONFIG_FILE) and (parts[:1] != ("pki",) or ".." in parts):
            raise BackupError(f"the backup includes the unexpected file {name!r}")
    compared = (CA_FILE, f"pki/{KEY_FILE}") if exact else (CA_FILE,)
    if different := [name for name in compared if _differs(data_dir, files, name)]:
        if not force:
            raise BackupError(
                f"{data_dir.root / different[0]} differs from the backup; use --force to replace it, or --skip-keys to keep it"
            )
        _rename(data_dir.pki, label)
        if _differs(data_dir, files, CREDENTIALS_FILE) and not store:
            _rename(data_dir.root / CREDENTIALS_FILE, label)
        if _differs(data_dir, files, OPTIONS_FILE):
            warn(f"the options in {data_dir.cluster_file} were kept; they are not the backup's")
    contents = {name: content for name, content in files.items() if name not in (OPTIONS_FILE, CONFIG_FILE)}
    if not data_dir.cluster_file.exists():
        contents |= _options(data_dir, files, store)
    for name, content in contents.items():
        if not (path := data_dir.root / name).exists():
            write_private(path, content)


def _options(data_dir: DataDir, files: Mapping[str, bytes], store: str) -> dict[str, bytes]:
    """Return the configuration file and the options, which name its new place unless the original exists."""
    contents = {CONFIG_FILE: files[CONFIG_FILE]} if CONFIG_FILE in files else {}
    if OPTIONS_FILE not in files:
        return contents
    options = json.loads(files[OPTIONS_FILE])
    options["store"] = store or options["store"]
    if Path(options.get("config", "")).is_file():
        contents = {}
    elif contents:
        options["config"] = str(data_dir.root / CONFIG_FILE)
    return {**contents, OPTIONS_FILE: json.dumps(options).encode()}


def _differs(data_dir: DataDir, files: Mapping[str, bytes], name: str) -> bool:
    path = data_dir.root / name
    return name in files and path.exists() and path.read_bytes().strip() != files[name].strip()


def _rename(path: Path, label: str) -> None:
    report(f"moved {path} to {path.rename(path.with_name(f'{path.name}.{label}'))}")
