"""Options that several commands share."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import click

from windlass.cli.local.datadir import DataDir, default_data_dir
from windlass.config import PLUGINS_DIRECTORY, PLUGINS_VARIABLE
from windlass.config.option_files import use_as_defaults

FILE = click.Path(path_type=Path, dir_okay=False)
DIRECTORY = click.Path(path_type=Path, file_okay=False)


def data_dir_option[F: Callable[..., Any]](
    function: F, on_choice: Callable[[click.Context, DataDir], None] | None = None
) -> F:
    """Add `--data-dir`, given to the command as a DataDir. `on_choice` is called before the other options are read."""

    def choose(context: click.Context, _param: click.Parameter, value: Path) -> DataDir:
        data_dir = DataDir(value.resolve())
        if on_choice is not None:
            on_choice(context, data_dir)
        return data_dir

    return click.option(
        "--data-dir",
        type=DIRECTORY,
        default=default_data_dir,
        callback=choose,
        is_eager=True,
        help="Directory for the cluster's state, certificates and logs.  [default: $WINDLASS_DATA_DIR, or "
        "/var/lib/windlass for root]",
    )(function)


def config_option[F: Callable[..., Any]](function: F, *, sets_options: bool = False) -> F:
    """Add `--config` and `--plugins-dir`.

    With `sets_options`, the command's own section of the file sets its options.
    """

    def choose(context: click.Context, _param: click.Parameter, path: Path | None) -> Path | None:
        if sets_options:
            use_as_defaults(context, path)
        return path

    with_config = click.option(
        "--config",
        "config_path",
        type=FILE,
        default=None,
        callback=choose,
        is_eager=sets_options,
        help="Configuration file (TOML).",
    )(function)
    return plugins_dir_option(with_config)


def plugins_dir_option[F: Callable[..., Any]](function: F) -> F:
    """Add `--plugins-dir`, for this process and those that it starts, unless the command has it already."""
    if any("--plugins-dir" in param.opts for param in getattr(function, "__click_params__", ())):
        return function
    return click.option(
        "--plugins-dir",
        type=click.Path(path_type=Path, exists=True, file_okay=False),
        multiple=True,
        expose_value=False,
        callback=lambda _ctx, _param, value: _remember_directories(value),
        help=f"Directory of single-file plugins, in addition to {PLUGINS_DIRECTORY}. Repeatable.",
    )(function)


def _remember_directories(directories: Sequence[Path]) -> None:
    for directory in directories:
        if os.pathsep in str(directory.resolve()):
            raise click.BadParameter(
                f"{directory.resolve()} has a {os.pathsep!r}; list it in `directories` of [plugins]"
            )
    if directories:
        os.environ[PLUGINS_VARIABLE] = os.pathsep.join(str(directory.resolve()) for directory in directories)


def log_level_option[F: Callable[..., Any]](function: F) -> F:
    """Add `--log-level`. Its environment variable also applies to the processes that `windlass up` starts."""
    return click.option(
        "--log-level",
        type=click.Choice(["debug", "info", "warning", "error"]),
        default="info",
        show_default=True,
        envvar="WINDLASS_LOG_LEVEL",
        show_envvar=True,
        help="Minimum level of log messages.",
    )(function)
