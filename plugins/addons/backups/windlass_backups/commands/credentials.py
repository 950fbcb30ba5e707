"""The options that give a command a repository's credentials."""

import functools
import os
from collections.abc import Callable
from contextlib import suppress
from typing import Any, BinaryIO

import click

from windlass import WindlassError
from windlass.documents import EncodingError, decode_text, decrypted
from windlass_backups.restic.locations import KNOWN_HOSTS, S3_VARIABLES, SSH_KEY

MAX_FILE_BYTES = 256 * 1024
FILE = click.File("rb")


def credential_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options to a command that has a `url`, and pass it the data of a Secret as `credentials`."""

    @click.option(
        "--password-file", type=FILE, required=True, help="The password, without which nothing can be restored."
    )
    @click.option("--ssh-key-file", type=FILE, help="For SFTP: the private key.")
    @click.option("--known-hosts-file", type=FILE, help="For SFTP: the server's key, as ssh-keyscan prints it.")
    @click.option("--ca-file", type=FILE, help="For S3: the CA certificate of a private server.")
    @functools.wraps(command)
    def run(
        *,
        url: str,
        password_file: BinaryIO,
        ssh_key_file: BinaryIO | None,
        known_hosts_file: BinaryIO | None,
        ca_file: BinaryIO | None,
        **others: Any,
    ) -> None:
        files = {SSH_KEY: ssh_key_file, KNOWN_HOSTS: known_hosts_file, "ca.crt": ca_file}
        credentials = {key: _read(file, key) for key, file in files.items() if file}
        # The keys of stored backups derive from these exact bytes, a byte order mark included.
        credentials["password"] = _read(password_file, "--password-file", bytes.decode).strip()
        if url.startswith("s3:"):
            credentials |= {variable: os.environ[variable] for variable in S3_VARIABLES if os.environ.get(variable)}
        if url.startswith("sftp:") and not (ssh_key_file and known_hosts_file):
            raise click.UsageError("an SFTP repository needs --ssh-key-file and --known-hosts-file")
        command(url=url, credentials=credentials, **others)

    return run


def _read(file: BinaryIO, name: str, decode: Callable[[bytes], str] = decode_text) -> str:
    content = decrypted(name, file.read(MAX_FILE_BYTES + 1))
    with suppress(UnicodeDecodeError, EncodingError):
        if content.strip() and len(content) <= MAX_FILE_BYTES:
            return decode(content)
    raise WindlassError(f"{file.name} must contain UTF-8 text, of at most {MAX_FILE_BYTES // 1024} KiB")
