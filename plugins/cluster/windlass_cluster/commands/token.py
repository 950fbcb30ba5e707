"""`windlass token`: bootstrap tokens for joining machines, and API tokens for scripts."""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import click

from windlass.apis.resources import SECRETS
from windlass.cli.connection import connect
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.client import Client
from windlass.errors import ConfigError
from windlass_auth.authenticators.bootstrap_tokens import (
    NAMESPACE,
    SECRET_PREFIX,
    SECRET_TYPE,
    token_data,
)
from windlass_cluster.commands.options import Duration
from windlass_cluster.commands.token_env import env
from windlass_cluster.invitations import create_invitation
from windlass_cluster.joining import prepared


@click.group()
def token() -> None:
    """Manage tokens for joining machines and for calling the API."""


token.add_command(env)


def with_admin_client[T](data_dir: DataDir, work: Callable[[Client], Awaitable[T]]) -> T:
    """Run with an administrator's client. Raises ConfigError if there is no cluster."""
    return connect(data_dir, data_dir.kubeconfig("admin")).run(work)


@token.command()
@click.option(
    "--ttl",
    type=Duration(),
    help="Lifetime of the token; 0 means no expiry.  [default: 24h, or 2h with --control-plane]",
)
@click.option(
    "--control-plane",
    is_flag=True,
    help="Print a command that adds an API server and a manager. It gives full control of the cluster: keep it secret.",
)
@click.option("--description", default="", help="Purpose of the token.")
@data_dir_option
def create(ttl: timedelta | None, description: str, data_dir: DataDir, *, control_plane: bool) -> None:
    """Create a bootstrap token and print the command that joins another machine with it."""
    created = create_invitation(data_dir, ttl, description, control_plane=control_plane)
    words = ["windlass", "join", created.server, "--token", created.token, *created.options]
    if control_plane:
        words += ["--certificate-key", created.certificate_key]
    click.echo(" ".join(words))


@token.command()
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
@click.option("--control-plane", is_flag=True, help="Also prepare a token and a key for further control planes.")
def prepare(directory: Path, *, control_plane: bool) -> None:
    """Write a key and a token for a cluster that does not exist yet, so that machines can boot from fixed files.

    Start the first control plane with `windlass up --prepared DIRECTORY`. A worker needs only the files `token` and
    `ca-cert-hash`. The key only vouches for the CA, which that control plane creates.
    """
    try:
        prepared.prepare(directory, control_plane=control_plane)
    except OSError as error:
        raise ConfigError(f"cannot write to {directory}: {error.strerror}") from error
    click.echo(f"For the first control plane: all files in {directory}")
    click.echo(f"For workers: {prepared.WORKERS} and {prepared.CA_HASH}")
    if control_plane:
        names = f"{prepared.CONTROL_PLANES}, {prepared.CERTIFICATE_KEY} and {prepared.CA_HASH}"
        click.echo(f"For further control planes: {names}")


@token.command("list")
@data_dir_option
def list_tokens(data_dir: DataDir) -> None:
    """List the bootstrap tokens, without their secrets."""

    async def work(client: Client) -> list[dict[str, Any]]:
        items: list[dict[str, Any]] = (await client.list(SECRETS, NAMESPACE))["items"]
        return [secret for secret in items if secret.get("type") == SECRET_TYPE]

    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    for secret in with_admin_client(data_dir, work):
        data = token_data(secret)
        expires = data.get("expiration", "")
        state = f"expired {expires}" if expires and expires <= now else f"until {expires or 'it is deleted'}"
        click.echo(f"{data.get('token-id', ''):<8}{state:<30}{data.get('description', '')}".rstrip())


@token.command()
@click.argument("identifier")
@data_dir_option
def delete(identifier: str, data_dir: DataDir) -> None:
    """Delete a bootstrap token by its ID. Machines that joined with it are not affected."""

    async def work(client: Client) -> None:
        await client.delete(SECRETS, SECRET_PREFIX + identifier.partition(".")[0], NAMESPACE)

    with_admin_client(data_dir, work)
    click.echo(f"{identifier.partition('.')[0]} is deleted")
