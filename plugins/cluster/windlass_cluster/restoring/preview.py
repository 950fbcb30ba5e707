"""Give a plan the configuration and the plugins that a new machine will have, without touching its data directory."""

import os
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.config import INHERITED_VARIABLE, PLUGINS_VARIABLE
from windlass.config.cluster_plugins import FILE_VARIABLE, extend_path
from windlass.plugin.hostfs.files import staging_directory
from windlass.store.backup.files import CA_FILE
from windlass_cluster.store.keys import install_keys


@contextmanager
def preview_directory(files: Mapping[str, bytes], store: str) -> Iterator[DataDir]:
    """Yield a temporary data directory with a backup's options and configuration, but without its private keys."""
    wanted = {name: content for name, content in files.items() if name == CA_FILE or not name.startswith("pki/")}
    with tempfile.TemporaryDirectory(prefix="windlass-plan-", dir=staging_directory()) as directory:
        preview = DataDir(Path(directory))
        install_keys(preview, wanted, store)
        yield preview


@contextmanager
def using_plugins_of(data_dir: DataDir) -> Iterator[None]:
    """Let this process load a data directory's plugins. Afterwards, neither it nor its children find them."""
    path = list(sys.path)
    executable = sys.executable
    variables = {name: os.environ.get(name) for name in (FILE_VARIABLE, PLUGINS_VARIABLE, INHERITED_VARIABLE, "PATH")}
    os.environ[FILE_VARIABLE] = str(data_dir.cluster_plugins.absolute())
    try:
        extend_path()
        yield
    finally:
        sys.path[:] = path
        sys.executable = executable
        for name, value in variables.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value
