"""`windlass create`."""

import functools
import os
from base64 import b64encode
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import click

from windlass import Obj, Resource, WindlassError
from windlass.apis.resources import CONFIGMAPS, NAMESPACES, SECRETS
from windlass.cli.kubectl.spelling import dry_run_note, dry_run_value
from windlass.cli.toolkit.command import current_scope, given_namespace
from windlass.cli.toolkit.documents import as_go_json, read_limited
from windlass.client.messages import path_of
from windlass.commands import scoped_command
from windlass.config.text import KEEP_ENCRYPTED, decrypted
from windlass_cli.toolkit.inputs import Unsealing, as_it_is, only_plain, read_data
from windlass_cli.toolkit.options import AppGroup

FIELD_MANAGER = "windlass-create"
"""`windlass apply` takes fields back from this manager without a conflict."""
DOCKER_HUB = "https://index.docker.io/v1/"


def _creates(resource: Resource, kind: str) -> Callable[[Callable[..., Obj]], click.Command]:
    """Make a subcommand of a function that returns the new object's fields. Empty fields are left out."""

    def decorate(fields_of: Callable[..., Obj]) -> click.Command:
        @scoped_command(fields_of.__name__.replace("_", "-"), connects=False)
        @click.argument("name")
        @click.option("--dry-run", is_flag=True, help="Do not contact the server. =server only validates there.")
        @click.option("-o", "--output", default="", metavar="FORMAT", help="Print the object: yaml, json or name.")
        @functools.wraps(fields_of)
        def command(*, name: str, dry_run: bool, output: str, **options: Any) -> None:
            if not name:
                raise click.UsageError("a name may not be empty")
            show = _printer_for(output) if output else None
            fields = {key: value for key, value in fields_of(**options).items() if value}
            metadata = {"name": name, **fields.pop("metadata", {})}
            obj: Obj = {"apiVersion": "v1", "kind": kind, "metadata": metadata, **fields}
            if resource.namespaced and given_namespace():
                obj["metadata"]["namespace"] = given_namespace()
            if not dry_run or dry_run_value() == "server":
                scope = current_scope()
                params = {"fieldManager": FIELD_MANAGER} | ({"dryRun": "All"} if dry_run else {})
                obj = scope.write("POST", path_of(resource, scope.namespace), obj, params=params)
            if show:
                show(obj)
            else:
                click.echo(f"{kind.lower()}/{name} created{dry_run_note(dry_run=dry_run)}")

        return command

    return decorate


def _printer_for(output: str) -> Callable[[Obj], None]:
    from windlass.cli.toolkit.formats import printer_for  # noqa: PLC0415 - only -o needs it

    return printer_for(output)


def _data_options(unseal: Unsealing) -> Callable[[Callable[..., Obj]], Callable[..., Obj]]:
    """Add the options that give keys and values, and pass those as `data`."""

    def decorate(function: Callable[..., Obj]) -> Callable[..., Obj]:
        @click.option("--from-literal", multiple=True, metavar="KEY=VALUE", help="One key. Repeatable.")
        @click.option(
            "--from-file",
            multiple=True,
            type=click.Path(),
            metavar="[KEY=]PATH",
            help="A file, or each file of a directory. Subdirectories and links in it are skipped.",
        )
        @click.option("--from-env-file", multiple=True, type=click.Path(), help="A file with lines of KEY=VALUE.")
        @click.option("--keep-encrypted", is_flag=True, help="Store the files that sops has encrypted as they are.")
        @functools.wraps(function)
        def read(
            *,
            from_literal: Sequence[str],
            from_file: Sequence[str],
            from_env_file: Sequence[str],
            keep_encrypted: bool,
            **options: Any,
        ) -> Obj:
            data = read_data(from_literal, from_file, from_env_file, as_it_is if keep_encrypted else unseal)
            metadata = {"annotations": {KEEP_ENCRYPTED: "true"}} if keep_encrypted else {}
            return function(data=data, **options) | {"metadata": metadata}

        return read

    return decorate


@_creates(SECRETS, "Secret")
@_data_options(decrypted)
@click.option("--type", "secret_type", default="", help="The Secret's type.  [default: Opaque]")
def generic(data: Mapping[str, bytes], secret_type: str) -> Obj:
    """Create a Secret from values and files."""
    return {"type": secret_type, "data": _encoded(data)}


@_creates(SECRETS, "Secret")
@click.option("--cert", required=True, type=click.Path(), help="The certificate and its chain, in PEM.")
@click.option("--key", required=True, type=click.Path(), help="The private key, in PEM.")
def tls(cert: str, key: str) -> Obj:
    """Create a Secret from a certificate and its key."""
    from cryptography import exceptions, x509  # noqa: PLC0415 - slow to import
    from cryptography.hazmat.primitives.serialization import load_pem_private_key  # noqa: PLC0415

    data = {"tls.crt": decrypted(cert, read_limited(cert)), "tls.key": decrypted(key, read_limited(key))}
    try:
        certified = x509.load_pem_x509_certificate(data["tls.crt"]).public_key()
    except ValueError, exceptions.UnsupportedAlgorithm:
        raise WindlassError(f"{cert} is not a certificate in PEM") from None
    try:
        public = load_pem_private_key(data["tls.key"], password=None).public_key()
    except ValueError, TypeError, exceptions.UnsupportedAlgorithm:
        raise WindlassError(f"{key} is not an unencrypted private key in PEM") from None
    if public != certified:
        raise WindlassError(f"{key} is not the key of the first certificate in {cert}")
    return {"type": "kubernetes.io/tls", "data": _encoded(data)}


@_creates(SECRETS, "Secret")
@click.option("--docker-server", default=DOCKER_HUB, show_default=True, help="The registry.")
@click.option("--docker-username", required=True, help="The user name.")
@click.option("--docker-password", required=True, help="The password or token.")
@click.option("--docker-email", default="", help="An email address, which few registries need.")
def docker_registry(docker_server: str, docker_username: str, docker_password: str, docker_email: str) -> Obj:
    """Create a Secret with the login for a registry."""
    if not (docker_server and docker_username and docker_password):
        raise click.UsageError("--docker-server, --docker-username and --docker-password may not be empty")
    login = {"username": docker_username, "password": docker_password}
    if docker_email:
        login["email"] = docker_email
    login["auth"] = b64encode(os.fsencode(f"{docker_username}:{docker_password}")).decode()
    config = os.fsencode(as_go_json({"auths": {docker_server: login}}))
    return {"type": "kubernetes.io/dockerconfigjson", "data": _encoded({".dockerconfigjson": config})}


@_creates(CONFIGMAPS, "ConfigMap")
@_data_options(only_plain)
def configmap(data: Mapping[str, bytes]) -> Obj:
    """Create a ConfigMap from values and files."""
    texts = {}
    binary = {}
    for key, value in data.items():
        try:
            texts[key] = value.decode()
        except UnicodeDecodeError:
            binary[key] = value
    return {"data": texts, "binaryData": _encoded(binary)}


@_creates(NAMESPACES, "Namespace")
def namespace() -> Obj:
    """Create a namespace."""
    return {}


def _encoded(data: Mapping[str, bytes]) -> dict[str, str]:
    return {key: b64encode(value).decode() for key, value in data.items()}


secret = AppGroup("secret", [generic, tls, docker_registry], usual="create secret generic", help="Create a Secret.")
create = AppGroup(
    "create",
    [secret, configmap, namespace],
    aliases={"cm": "configmap", "ns": "namespace"},
    help="Create a Secret, a ConfigMap or a namespace.",
)
