"""A bootstrap token that lasts as long as the command."""

import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

import click

from windlass import WindlassError
from windlass.commands import DataDir

WINDLASS = (sys.executable, "-P", "-m", "windlass.cli")
TTL = "2h"
"""The token expires by itself if this process is killed."""
COMMAND_SECONDS = 300


@dataclass(frozen=True, slots=True)
class Invitation:
    """The parts of a join command. `options` are those that are not secret."""

    server: str
    options: list[str]
    token: str = field(repr=False)
    certificate_key: str = field(repr=False)


def parse_join_command(line: str) -> Invitation:
    """Return the parts of what `windlass token create` prints."""
    _, _, server, *words = shlex.split(line)
    secrets = {"--token": "", "--certificate-key": ""}
    options = []
    remaining = iter(words)
    for word in remaining:
        if word in secrets:
            secrets[word] = next(remaining)
        else:
            options.append(word)
    return Invitation(server, options, secrets["--token"], secrets["--certificate-key"])


@contextmanager
def invitation(data_dir: DataDir, *, control_plane: bool) -> Iterator[Invitation]:
    """Create a token, and delete it after the block. Raises WindlassError."""
    role = ["--control-plane"] if control_plane else []
    printed = run_locally(data_dir, "token", "create", f"--ttl={TTL}", "--description=windlass machines add", *role)
    created = parse_join_command(printed.splitlines()[0])
    try:
        yield created
    finally:
        identifier = created.token.partition(".")[0]
        try:
            run_locally(data_dir, "token", "delete", identifier)
        except WindlassError as error:
            advice = f"run `windlass token delete {identifier}`"
            click.echo(f"warning: the token is valid for up to {TTL} more; {advice}: {error}", err=True)


def run_locally(data_dir: DataDir, *arguments: str) -> str:
    """Return the output of a `windlass` command on this machine. Raises WindlassError."""
    command = [*WINDLASS, *arguments, f"--data-dir={data_dir.root}"]
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            command, capture_output=True, text=True, timeout=COMMAND_SECONDS, check=False
        )
    except subprocess.TimeoutExpired:
        raise WindlassError(f"`windlass {' '.join(arguments[:2])}` did not finish; see `windlass status`") from None
    if done.returncode:
        raise WindlassError(done.stderr.strip().removeprefix("windlass: "))
    return done.stdout
