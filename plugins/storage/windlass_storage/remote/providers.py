"""Turns an address such as `cluster://` into the arguments for an S3 bucket, with the plugin that provides it."""

import re
from collections.abc import Mapping
from functools import partial
from io import BytesIO
from itertools import chain
from typing import Any

import click

from windlass import Obj, WindlassError
from windlass.client import Client
from windlass.commands import DataDir, load_plugins
from windlass.objects import annotations_of
from windlass.plugin.interfaces.storage_provider import StorageProvider, StorageRequest
from windlass_storage.remote.credentials import SCHEMES_OF_FLAGS, backend_option
from windlass_storage.remote.plugin import Hooks
from windlass_storage.remote.share import RCLONE_SCHEMES

PROVIDED_AT = "windlass.dev/provided-at"
"""An annotation of a class: the address with which it was added."""
EXTENSIONS = {"cluster://": "windlass-garage"}


def is_provided(address: str) -> bool:
    """Return whether an address is only a scheme that the remote driver does not know."""
    found = re.fullmatch(r"([a-z][a-z0-9-]*)://", address)
    return found is not None and found[1] not in ("nfs", *RCLONE_SCHEMES)


def provided_at(storage_class: Obj) -> str:
    """Return the address of a class's provider, or ''."""
    return annotations_of(storage_class).get(PROVIDED_AT, "")


def check_unchanged(existing: Obj, address: str) -> None:
    """Raise WindlassError if a class would change to or from a provider."""
    name = existing["metadata"]["name"]
    if provided_at(existing) != (address if is_provided(address) else ""):
        raise WindlassError(
            f"StorageClass {name} exists for other storage; add this one under another name, and move each claim "
            "there with `windlass volumes move CLAIM --storage-class NAME`"
        )


def find_provider(client: Client, data_dir: DataDir, address: str) -> StorageProvider:
    """Return the provider of an address. Raises WindlassError."""
    load_plugins(data_dir)
    for registration in chain.from_iterable(Hooks.relay.register_storage_providers()):
        if address == f"{registration.name}://":
            provider: StorageProvider = registration.build(client)
            return provider
    if address in EXTENSIONS:
        raise WindlassError(f"{address} needs the extension {EXTENSIONS[address]}, here and in the cluster")
    raise WindlassError(f"no plugin provides {address}; `windlass storage add --help` lists the addresses")


async def provide(provider: StorageProvider, name: str, flags: Mapping[str, Any]) -> tuple[str, dict[str, Any]]:
    """Return the address of a class's bucket, and the options of `storage add` for it."""
    for flag in SCHEMES_OF_FLAGS.keys() - {"option"}:
        if flags[flag]:
            raise click.UsageError(f"--{flag.replace('_', '-')} does not apply to this address")
    options = dict(map(backend_option, flags["option"]))
    bucket = await provider.provide(StorageRequest(name, options, flags["timeout"], partial(click.echo, err=True)))
    return f"s3://{bucket.name}", {
        **flags,
        "endpoint": bucket.endpoint,
        "access_key_id": bucket.access_key_id,
        "password_file": BytesIO(bucket.secret_access_key.encode()),
        "option": [f"{key}={value}" for key, value in bucket.options.items()],
    }
