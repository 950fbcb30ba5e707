"""Reads a command's options from its section of the configuration file. The command line takes precedence.

A key is an option's long name with underscores. The options themselves declare the types, so the two cannot diverge.
"""

from pathlib import Path
from typing import Any

import click

from windlass.config import load_config
from windlass.errors import ConfigError

NOT_IN_FILES = frozenset({"config", "plugins_dir", "cleanup", "cleanup_grace", "help"})


def file_options(command: click.Command) -> dict[str, click.Option]:
    """Return the options that a file can set, by key."""
    options = (param for param in command.params if isinstance(param, click.Option))
    by_key = {max(option.opts, key=len).removeprefix("--").replace("-", "_"): option for option in options}
    return {key: option for key, option in by_key.items() if key not in NOT_IN_FILES}


def read_options(command: click.Command, path: Path | None) -> dict[str, Any]:
    """Return the values of the section named like the command, by parameter name. Raises ConfigError."""
    if path is None:
        return {}
    options = file_options(command)
    values = {}
    for key, value in load_config(path).processes.get(command.name or "", {}).items():
        where = f"{path}: {command.name}.{key}"
        option = options.get(key)
        if option is None:
            from difflib import get_close_matches  # noqa: PLC0415 - only an error needs it

            close = get_close_matches(key, options, n=1)
            advice = f"did you mean {close[0]}?" if close else f"delete it, or use one of: {', '.join(options)}"
            raise ConfigError(f"{where} is unknown; {advice}")
        try:
            values[str(option.name)] = _converted(option, value, path.parent)
        except click.BadParameter as error:
            raise ConfigError(f"{where}: {error.message}") from error
    return values


def use_as_defaults(context: click.Context, path: Path | None) -> None:
    """Make the file's values the defaults of a command. Call it from an eager option. Raises ConfigError."""
    context.default_map = {**(context.default_map or {}), **read_options(context.command, path)}


def _converted(option: click.Option, value: Any, directory: Path) -> Any:
    if option.multiple:
        return [_scalar(option, item, directory) for item in (value if isinstance(value, list) else [value])]
    return _scalar(option, value, directory)


def _scalar(option: click.Option, value: Any, directory: Path) -> Any:
    """Check the TOML type, which click would convert silently. A relative path starts at the file's directory."""
    kind = option.type
    if isinstance(kind, click.types.BoolParamType):
        allowed = type(value) is bool
        expected = "true or false"
    elif isinstance(kind, click.types.IntParamType):
        allowed = type(value) is int
        expected = "an integer, without quotes"
    elif isinstance(kind, click.types.FloatParamType):
        allowed = type(value) in (int, float)
        expected = "a number, without quotes"
    else:
        allowed = type(value) is str
        expected = "a string, as on the command line"
    if not allowed:
        raise click.BadParameter(f"expected {expected}; found {value!r}")
    return kind.convert(directory.absolute() / value if isinstance(kind, click.Path) else value, option, None)
