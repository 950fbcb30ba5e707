"""`windlass token`: bootstrap tokens for joining machines, and API tokens for scripts."""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any, TypeVar

import click

from windlass.apis.resources import SECRETS
from windlass.auth.pki import certificate_key_hash
from windlass.certificates import is_rotating
from windlass.cli.connection import connect
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import SERVICE_CIDRS
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.client import Client
from windlass.errors import ConfigError
from windlass_auth.authenticators.bootstrap_tokens import (
    NAMESPACE,
    SECRET_PREFIX,
    SECRET_TYPE,
    new_token,
    token_data,
)
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.options import Duration
from windlass_cluster.commands.token_env import env
from windlass_cluster.hosts.addresses import CLUSTER_CIDR
from windlass_cluster.joining import control_plane_keys, prepared
from windlass_cluster.joining.tokens import Invitations, Token, check_joins_are_served, check_reachable

T = TypeVar("T")


@click.group()
def token() -> None:
    """Manage tokens for joining machines and for calling the API."""


token.add_command(env)


def with_admin_client(data_dir: DataDir, work: Callable[[Client], Awaitable[T]]) -> T:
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
    cluster = Cluster.load(data_dir)
    if cluster is None or cluster.joined:
        raise ConfigError(f"no cluster was started from {data_dir.root}; start one with `windlass up`")
    if is_rotating(data_dir.pki):
        raise ConfigError("no machine can join while the CA is being replaced; run `windlass rotate-ca finish` first")
    if control_plane:
        control_plane_keys.check_shareable(cluster)
    check_reachable(cluster)
    key = control_plane_keys.new_key() if control_plane else ""
    new = Token(new_token(), ttl, description, key)
    invitations = Invitations(cluster, data_dir)

    async def work(client: Client) -> None:
        await check_joins_are_served(client)
        await invitations.store(client, new)
        await invitations.publish(client)

    with_admin_client(data_dir, work)
    options = f" --control-plane --certificate-key {key}" if control_plane else ""
    # A control plane never depends on the shared address, which it may be the one to announce.
    shared_address = "" if control_plane else ApiAccess.load(data_dir).address
    click.echo(join_command(cluster, new.value, (data_dir.pki / "ca.crt").read_bytes(), shared_address) + options)


@token.command()
@click.argument("directory", type=click.Path(file_okay=False, path_type=Path))
@click.option("--control-plane", is_flag=True, help="Also prepare a token and a key for further control planes.")
def prepare(directory: Path, *, control_plane: bool) -> None:
    """Write a CA and a token for a cluster that does not exist yet, so that machines can boot from fixed files.

    Start the first control plane with `windlass up --prepared DIRECTORY`. A worker needs only the files `token` and
    `ca-cert-hash`. The others give full control of the cluster.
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


def join_command(cluster: Cluster, secret_token: str, authority: bytes, shared_address: str = "") -> str:
    """Return the command to run on the joining machine."""
    is_default = cluster.cluster_cidrs == (CLUSTER_CIDR,)  # as on a control plane that has joined
    ranges = "".join(f" --cluster-cidr {cidr}" for cidr in cluster.cluster_cidrs if not is_default)
    if cluster.service_cidrs != SERVICE_CIDRS:
        ranges += "".join(f" --service-cidr {cidr}" for cidr in cluster.service_cidrs)
    server = cluster.server_at(shared_address)
    return f"windlass join {server} --token {secret_token} --ca-cert-hash {certificate_key_hash(authority)}{ranges}"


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
