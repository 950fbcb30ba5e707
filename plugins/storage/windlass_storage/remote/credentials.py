"""Turns the options of `windlass storage add` into the content of a class's Secret: options of rclone's backend."""

import os
import re
from collections.abc import Mapping, Sequence
from typing import IO, Any

import click

from windlass.commands import is_interactive, prompt_secret
from windlass.documents import EncodingError, decode_text, decrypted
from windlass_storage.remote.rclone.files import FILE_OPTIONS, SECRET_OPTIONS
from windlass_storage.remote.rclone.host_keys import keyscan_command
from windlass_storage.remote.share import RCLONE_SCHEMES, Address

SCHEMES_OF_FLAGS = {
    "password_file": RCLONE_SCHEMES,
    "access_key_id": ("s3",),
    "endpoint": ("s3",),
    "aws_environment": ("s3",),
    "key_file": ("sftp",),
    "known_hosts": ("sftp",),
    "option": ("nfs", *RCLONE_SCHEMES),
}
AWS_KEYS = ("access_key_id", "secret_access_key", "session_token")
RESERVED = ("type", "url", "host", "port", "user", "key_pem", *FILE_OPTIONS, *SECRET_OPTIONS)
ENDPOINT_VARIABLES = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
REGION_VARIABLES = ("AWS_REGION", "AWS_DEFAULT_REGION")
MAX_KIBIBYTES = {"--password-file": 32, "--key-file": 32, "--known-hosts": 960}
"""Together, they are the most that a Secret can have."""
EXPIRY_WARNING = (
    "warning: these credentials have a session token, which expires, usually within hours. All volumes of the class "
    "then fail until you run this command again with new credentials. Prefer an access key that needs no token."
)


def gather(
    address: Address, flags: Mapping[str, Any], stored: Mapping[str, str], *, is_new: bool = True
) -> dict[str, str]:
    """Return the stored credentials, updated with the given ones. Raises click.UsageError.

    The environment chooses the server and the region only with --aws-environment, and only if the class `is_new`.
    """
    for flag, schemes in SCHEMES_OF_FLAGS.items():
        if flags[flag] and address.scheme not in schemes:
            raise click.UsageError(f"--{flag.replace('_', '-')} applies only to {', '.join(schemes)}")
    if not address.uses_rclone:
        return {}
    found = {**stored, **dict(map(backend_option, flags["option"]))}
    password = "pass"  # noqa: S105 - the option's name
    if address.scheme == "s3":
        password = "secret_access_key"  # noqa: S105 - the option's name
        _add_s3_server(found, flags, is_new=is_new, is_lost=not is_new and not stored)
        _add_s3_keys(found, flags)
    elif address.scheme == "sftp":
        _add_sftp(found, flags, address)
    needs_user = address.scheme == "sftp" or (flags["password_file"] and address.scheme != "s3")
    if needs_user and not address.user:
        raise click.UsageError(f"name the user in the address: {address.scheme}://USER@{address.host}")
    if flags["password_file"]:
        key = "key_file_pass" if flags["key_file"] else password
        found[key] = _read(flags["password_file"], "--password-file").rstrip("\r\n")
    elif (address.user or address.scheme == "s3") and password not in found and "key_file" not in found:
        if not is_interactive():
            raise click.UsageError("pass the password or the secret key with --password-file")
        found[password] = prompt_secret("Secret key" if address.scheme == "s3" else "Password")
    return found


def backend_option(option: str) -> tuple[str, str]:
    """Return the key and the value of an --option. Raises click.UsageError."""
    key, separator, value = option.partition("=")
    if not separator or not re.fullmatch(r"[a-z][a-z0-9_]*", key):
        raise click.UsageError("--option: expected KEY=VALUE, such as region=eu-west-1")
    if key in RESERVED:
        raise click.UsageError(f"--option cannot set {key}; use the address, or the options that read a file")
    return key, value


def _add_s3_server(found: dict[str, str], flags: Mapping[str, Any], *, is_new: bool, is_lost: bool) -> None:
    is_chosen = any(option.startswith("endpoint=") for option in flags["option"])
    variable = _first_set(ENDPOINT_VARIABLES)
    if os.environ.get("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "").lower() == "true":
        variable = ""
    if flags["endpoint"]:
        _set_endpoint(found, flags["endpoint"], "--endpoint")
    elif is_chosen:
        if not found["endpoint"]:
            found.pop("provider", None)
    elif is_lost:
        raise click.UsageError(
            "the class's Secret is lost, and with it the server's address; "
            "pass --endpoint URL, or `-o endpoint=` if the bucket is at Amazon"
        )
    elif variable and is_new and not flags["aws_environment"]:
        click.echo(f"warning: the server is Amazon's; to use ${variable}, pass --aws-environment", err=True)
    elif variable and is_new:
        _set_endpoint(found, os.environ[variable], f"${variable}")
        click.echo(f"using the endpoint {found['endpoint']} from ${variable}", err=True)
    elif variable and os.environ[variable] != found.get("endpoint"):
        click.echo(f"note: ${variable} is ignored for an existing class; --endpoint changes its server", err=True)
    region_variable = _first_set(REGION_VARIABLES)
    if region_variable and is_new and flags["aws_environment"]:
        found.setdefault("region", os.environ[region_variable])


def _first_set(variables: Sequence[str]) -> str:
    return next((name for name in variables if os.environ.get(name)), "")


def _set_endpoint(found: dict[str, str], url: str, source: str) -> None:
    if not re.fullmatch(r"https?://[^@\s]+", url):
        raise click.UsageError(f"{source}: expected a URL such as https://s3.example.com")
    found["endpoint"] = url
    found.setdefault("provider", "Other")


def _add_s3_keys(found: dict[str, str], flags: Mapping[str, Any]) -> None:
    if flags["access_key_id"]:
        if flags["access_key_id"] != found.get("access_key_id"):
            _forget_keys(found)
        found["access_key_id"] = flags["access_key_id"]
    elif os.environ.get("AWS_ACCESS_KEY_ID"):
        _forget_keys(found)
        inherited = {key: os.environ.get(f"AWS_{key.upper()}", "") for key in AWS_KEYS}
        found.update({key: value for key, value in inherited.items() if value})
    if "access_key_id" not in found:
        raise click.UsageError("pass --access-key-id, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
    if found.get("session_token"):
        click.echo(EXPIRY_WARNING, err=True)


def _forget_keys(found: dict[str, str]) -> None:
    for key in AWS_KEYS:
        found.pop(key, None)


def _add_sftp(found: dict[str, str], flags: Mapping[str, Any], address: Address) -> None:
    if flags["key_file"]:
        found["key_file"] = _read(flags["key_file"], "--key-file")
        found.pop("key_file_pass", None)
    if flags["known_hosts"]:
        found["known_hosts_file"] = _read(flags["known_hosts"], "--known-hosts")
    if "known_hosts_file" not in found:  # rclone would trust any server
        command = keyscan_command(address)
        raise click.UsageError(f"pass the server's public keys with --known-hosts; `{command}` prints them")


def _read(file: IO[bytes], flag: str) -> str:
    limit = MAX_KIBIBYTES[flag] * 1024
    try:
        content = file.read(limit + 1)
    except OSError as error:
        raise click.UsageError(f"{flag}: cannot read the file: {error.strerror}") from None
    if len(content) > limit:
        raise click.UsageError(f"{flag}: the file is larger than {MAX_KIBIBYTES[flag]} KiB; is it the right one?")
    try:
        text = decode_text(decrypted(flag, content))
    except EncodingError as error:
        raise click.UsageError(f"{flag}: {error}") from None
    if not text.strip():
        raise click.UsageError(f"{flag}: the file is empty")
    return text
