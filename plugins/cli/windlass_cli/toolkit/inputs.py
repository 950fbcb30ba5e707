"""Reads the keys and values of `--from-literal`, `--from-file` and `--from-env-file`. Errors never repeat a value."""

import os
import re
from collections.abc import Callable, Iterator, Sequence
from itertools import chain
from pathlib import Path

import click

from windlass import WindlassError
from windlass.cli.toolkit.documents import MAX_BYTES, read_limited
from windlass.config.text import EncodingError, decode_text, is_encrypted

KEY = re.compile(r"(?!\.\.|\.$)[-._a-zA-Z0-9]{1,253}")
KEY_RULE = "a key consists of letters, digits, '-', '_' and '.'"
Entry = tuple[str, str, bytes]
"""Where a key comes from, the key, and its value."""

Unsealing = Callable[[str, bytes], bytes]
"""Returns what to store for a source and its content, which sops may have encrypted. Raises WindlassError."""


def as_it_is(_source: str, content: bytes) -> bytes:
    """Keep the ciphertext, for an application that decrypts it."""
    return content


def only_plain(source: str, content: bytes) -> bytes:
    """Reject an encrypted file, whose plaintext everybody who may view the namespace could read in a ConfigMap."""
    if is_encrypted(content):
        raise WindlassError(
            f"{source}: encrypted with sops, and a ConfigMap keeps no secrets; "
            "create a Secret, or add --keep-encrypted if the application decrypts the file"
        )
    return content


def read_data(
    literals: Sequence[str], files: Sequence[str], env_files: Sequence[str], unseal: Unsealing
) -> dict[str, bytes]:
    """Return the values by key. Raises WindlassError and UsageError."""
    wholes = chain(map(_literal, literals), *map(_files, _split(files)))
    unsealed = ((source, key, unseal(source, value)) for source, key, value in wholes)
    entries = chain(unsealed, *(_variables(path, unseal) for path in _split(env_files)))
    data: dict[str, bytes] = {}
    size = 0
    for source, key, value in entries:
        if not KEY.fullmatch(key):
            raise WindlassError(f"{source}: invalid key; {KEY_RULE}")
        if key in data:
            raise WindlassError(f'{source}: the key "{key}" is given twice')
        size += len(value)
        if size > MAX_BYTES:
            raise WindlassError(f"{source}: the values are larger than 1 MiB in total")
        data[key] = value
    return data


def _split(lists: Sequence[str]) -> list[str]:
    return [item for text in lists for item in text.split(",")]


def _literal(text: str) -> Entry:
    key, equals, value = text.partition("=")
    if not equals:
        raise click.UsageError("write --from-literal=KEY=VALUE")
    return "--from-literal", key, os.fsencode(value)


def _files(text: str) -> Iterator[Entry]:
    key, equals, name = text.rpartition("=")
    if not name:
        raise click.UsageError("write --from-file=PATH or --from-file=KEY=PATH")
    path = Path(name)
    if equals or not os.path.isdir(path):  # noqa: PTH112 - Path.is_dir raises if a parent is unreadable
        yield name, key if equals else path.name, read_limited(name)
        return
    try:
        entries = set(path.iterdir())
        files = sorted(entry for entry in entries if entry.is_file() and not entry.is_symlink())
    except OSError as error:
        raise WindlassError(f"{name}: {error.strerror}") from error
    skipped = ", ".join(sorted(entry.name for entry in entries.difference(files)))
    if skipped:
        click.echo(f"warning: {name}: --from-file reads only regular files, and skips {skipped}", err=True)
    for file in files:
        yield str(file), file.name, read_limited(str(file))


def _variables(path: str, unseal: Unsealing) -> Iterator[Entry]:
    """Read a file as kubectl does: quotes are part of a value, and a name alone takes the environment's value."""
    try:
        text = decode_text(unseal(path, read_limited(path)))
    except EncodingError as error:
        raise WindlassError(f"{path}: {error}") from None
    for number, line in enumerate(text.split("\n"), 1):
        assignment = line.lstrip()
        if assignment and not assignment.startswith("#"):
            key, equals, value = assignment.partition("=")
            yield f"{path}, line {number}", key, value.encode() if equals else os.environb.get(key.encode(), b"")
