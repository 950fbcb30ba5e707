"""The provider `command`, which runs the user's own commands.

Nothing is ever pasted into a command. Names reach it in its environment, and first-boot data in private files.
"""

import os
import re
import shlex
import tempfile
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from marshmallow import Schema, ValidationError, fields, validate

from windlass import ConfigError, WindlassError
from windlass_pools import NewMachine, ProviderContext
from windlass_pools.providers import processes
from windlass_pools.providers.settings import load_settings

SHELL = ("bash", "--norc", "-euo", "pipefail", "-O", "inherit_errexit", "-c")
"""Without these options, `failing-program | sed ...` would succeed, and list no machines."""
INHERITED = re.compile(r"PATH|HOME|USER|LOGNAME|LANG|LC_\w+|TZ|TMPDIR|SSL_CERT_(FILE|DIR)|(?i:(https?|all|no)_proxy)")
"""The manager's other variables may have its own credentials."""
VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")
RESERVED = (
    "POOL_CLUSTER",
    "POOL_NAME",
    "POOL_SECRET_DIR",
    "MACHINE_NAME",
    "MACHINE_USER_DATA_FILE",
    "MACHINE_SCRIPT_FILE",
    "MACHINE_JOIN_FILE",
)
MACHINE_NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
JOIN_TOKEN = r"[a-z0-9]{6}\.[a-z0-9]{16}"  # noqa: S105
BASE64 = r"(?:[A-Za-z0-9+/]{60,}\n?)+[A-Za-z0-9+/]*=*"
"""First-boot data that a command has encoded, on one line or on several."""
HIDDEN = "[hidden]"
MAX_SHOWN_CHARACTERS = 350
"""The controller cuts an error at 500, and the cause is usually at the end."""
MIN_HIDDEN_CHARACTERS = 4
"""Hiding shorter lines of the Secret, such as the braces of JSON, would garble the message."""
MAX_TIMEOUT_SECONDS = 140
"""`create` runs two commands, which together must end within `CALL_SECONDS`."""


class CommandError(WindlassError):
    """A command has failed, or has printed something that is not a list of machines."""


class _Command(fields.Field[Sequence[str]]):
    """A script for bash, or a program with its arguments."""

    def _deserialize(self, value: Any, *_args: Any, **_kwargs: Any) -> Sequence[str]:
        words = value if isinstance(value, list) else [value]
        is_text = all(isinstance(word, str) and "\0" not in word for word in words)
        if not (words and is_text and words[0].strip()):
            raise ValidationError("Must be a script, or a list of strings with a program and its arguments.")
        return words if isinstance(value, list) else [*SHELL, value]


class Settings(Schema):
    """The pool's `spec.provider.settings`."""

    create = _Command(required=True)
    delete = _Command(required=True)
    list = _Command(required=True)
    environment = fields.Dict(
        keys=fields.String(validate=[validate.Regexp(rf"{VARIABLE.pattern}\Z"), validate.NoneOf(RESERVED)]),
        values=fields.String(validate=validate.ContainsNoneOf("\0")),
        load_default=dict,
    )
    timeout_seconds = fields.Integer(
        data_key="timeoutSeconds", strict=True, load_default=120, validate=validate.Range(1, MAX_TIMEOUT_SECONDS)
    )


class CommandProvider:
    """A `Provider` whose three methods each run a command."""

    def __init__(self, context: ProviderContext) -> None:
        self._settings = load_settings(Settings(), context.settings)
        self._credentials = context.credentials
        self._secrets = _secrets_pattern(context.credentials)
        self._environment = {
            **{name: value for name, value in os.environ.items() if INHERITED.fullmatch(name)},
            **self._settings["environment"],
            **_as_variables(context.credentials),
            "POOL_CLUSTER": context.cluster,
            "POOL_NAME": context.pool,
        }

    def create(self, machine: NewMachine) -> None:
        """Run `create`, unless `list` has the machine already."""
        if machine.name in self.list():
            return
        files = {
            "MACHINE_USER_DATA_FILE": machine.user_data,
            "MACHINE_SCRIPT_FILE": machine.script,
            "MACHINE_JOIN_FILE": f'#!/bin/sh\nexec {shlex.join(machine.join_command)} "$@"\n',
        }
        self._run("create", {"MACHINE_NAME": machine.name}, files)

    def delete(self, name: str) -> None:
        """Run `delete`. It also runs for a machine that is not listed, to remove what a failed `create` has left."""
        self._run("delete", {"MACHINE_NAME": name}, {})

    def list(self) -> Iterable[str]:
        """Run `list`, which prints one name on each line."""
        lines = (line.strip() for line in self._run("list", {}, {}).splitlines())
        names = [line for line in lines if line]
        for name in names:
            if MACHINE_NAME.fullmatch(name) is None:
                raise CommandError(
                    f"the command `list` printed {self._shown(name)!r}, which is not a machine's name. "
                    "It must print one name on each line, and anything else to stderr"
                )
        return names

    def _run(self, verb: str, variables: Mapping[str, str], files: Mapping[str, str]) -> str:
        """Return a command's output. `files` has the contents of files, by the variable that gets the path."""
        with tempfile.TemporaryDirectory(prefix="windlass-pool-") as temporary:
            secret_dir = Path(temporary, "secret")
            secret_dir.mkdir()
            _write_private(secret_dir, self._credentials)
            paths = _write_private(Path(temporary), files)
            environment = {**self._environment, **variables, **paths, "POOL_SECRET_DIR": str(secret_dir)}
            try:
                outcome = processes.run(self._settings[verb], environment, self._settings["timeout_seconds"])
            except OSError as error:
                raise CommandError(f"the command `{verb}` cannot be started: {error}") from error
        if outcome.failure:
            output = self._shown(outcome.stderr.strip() or outcome.stdout.strip())
            raise CommandError(f"the command `{verb}` {outcome.failure}: {output or 'it printed nothing'}")
        return outcome.stdout

    def _shown(self, output: str) -> str:
        """Return the end of a command's output, without secrets. It will be in the pool's status and in the log."""
        return self._secrets.sub(HIDDEN, output)[-MAX_SHOWN_CHARACTERS:]


def _as_variables(credentials: Mapping[str, str]) -> dict[str, str]:
    """Return the keys of the Secret that can be environment variables. The others are only files."""
    for key in RESERVED:
        if key in credentials:
            raise ConfigError(f"the Secret's key {key} is a variable that the provider sets; rename it")
    return {key: value for key, value in credentials.items() if VARIABLE.fullmatch(key) and "\0" not in value}


def _secrets_pattern(credentials: Mapping[str, str]) -> re.Pattern[str]:
    """Return a pattern for join tokens, and for each line of the Secret."""
    lines = {line.strip() for value in credentials.values() for line in value.splitlines()}
    secret_lines = [line for line in lines if len(line) >= MIN_HIDDEN_CHARACTERS]
    longest_first = sorted(secret_lines, key=len, reverse=True)
    return re.compile("|".join([JOIN_TOKEN, *map(re.escape, longest_first), BASE64]))


def _write_private(directory: Path, contents: Mapping[str, str]) -> dict[str, str]:
    """Write files that only their owner can read, as ssh demands of a key. Return their paths by name."""
    paths = {}
    for name, text in contents.items():
        path = directory / name
        path.touch(mode=0o600)
        path.write_bytes(text.encode(errors="surrogateescape"))  # a Secret may be binary
        paths[name] = str(path)
    return paths
