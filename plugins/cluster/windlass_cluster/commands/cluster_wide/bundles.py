"""`windlass upgrade` with a bundle, which is a Python program that upgrades a cluster to its contents."""

import os
import zipfile
from contextlib import suppress
from pathlib import Path
from typing import NoReturn

import click
from click.core import ParameterSource

from windlass.cli.local.datadir import DataDir
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import ConfigError

MANIFEST = "windlass-bundle.json"
SUFFIX = ".bundle"


def is_bundle(path: Path) -> bool:
    """Return whether `windlass bundle` wrote the file. Raises ConfigError for one that was copied only in part."""
    if not (path.is_file() and os.access(path, os.R_OK)):
        return False
    with suppress(zipfile.BadZipFile), zipfile.ZipFile(path) as archive:
        if MANIFEST in archive.namelist():
            return True
    if path.suffix == SUFFIX:
        raise ConfigError(f"{path} is incomplete, or is not a bundle; copy it again")
    return False


def load_bundle(path: Path, context: click.Context) -> NoReturn:
    """Replace this process with the bundle's `load`, which takes the options of `windlass upgrade`."""
    words = []
    for option in context.command.params:
        name = option.name or ""
        is_given = context.get_parameter_source(name) is ParameterSource.COMMANDLINE
        if not (is_given and isinstance(option, click.Option)) or name == "if_outdated":  # `load` implies that one
            continue
        flag = max(option.opts, key=len)
        value = context.params[name]
        if isinstance(value, DataDir):
            value = value.root
        words.append(flag if option.is_flag else f"{flag}={value}")
    os.execv(OWN_PYTHON, [OWN_PYTHON, str(path.absolute()), "load", *words])  # noqa: S606 - the user has named it
