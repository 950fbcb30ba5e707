"""`windlass token`: bootstrap tokens for joining machines, and API tokens for scripts."""

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta
from typing import Any, TypeVar

import click
import orjson

from windlass.apimachinery import durations
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.auth.pki import certificate_key_hash
from windlass.certificates import is_rotating
from windlass.cli.connection import connect
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import SERVICE_CIDRS
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.client import Client
from windlass.errors import AlreadyExistsError, ConfigError
from windlass_auth.authenticators.bootstrap_tokens import (
    NAMESPACE,
    SECRET_PREFIX,
    SECRET_TYPE,
    new_token,
    token_data,
    token_secret,
)
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.token_env import env
from windlass_cluster.hosts.addresses import CLUSTER_CIDR
from windlass_cluster.joining import control_plane_keys, network_choice
from windlass_cluster.joining.bootstrap import INFO_NAME, INFO_NAMESPACE, NO_JOINS, cluster_info

T = TypeVar("T")


class Duration(click.ParamType):  # type: ignore[type-arg]  # generic in newer versions only
    """A duration such as 24h or 1h30m. 0 means unlimited."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> timedelta:
        """Return the duration."""
        if isinstance(value, timedelta):
            return value
        try:
            duration = timedelta(seconds=durations.parse(value))
        except (ValueError, OverflowError):
            duration = None
        if duration is None or duration < timedelta(0):
            self.fail(f"{value!r}: expected a duration such as 24h or 1h30m, or 0 for no expiry", param, ctx)
        return duration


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
    if cluster.address.startswith("127."):
        raise ConfigError(
            "this cluster listens on 127.0.0.1 only, so other machines cannot reach it; give it a LAN address with "
            "`windlass up --node-ip ADDRESS`"
        )
    secret_token = new_token()
    if ttl is None:
        ttl = timedelta(hours=2 if control_plane else 24)
    expires = datetime.now(UTC) + ttl if ttl else None
    network = network_choice.describe_network(cluster, data_dir)

    async def work(client: Client) -> str:
        """Store the token and what a joining machine reads. Return further options for `windlass join`."""
        await _check_joins_are_served(client)
        info = cluster_info(cluster.server, (data_dir.pki / "ca.crt").read_bytes())
        info["data"] |= network.info
        try:
            await client.create(CONFIGMAPS, info, INFO_NAMESPACE)
        except AlreadyExistsError:
            await client.patch(CONFIGMAPS, INFO_NAME, {"data": info["data"]}, INFO_NAMESPACE)
        stored = await client.create(SECRETS, token_secret(secret_token, expires, description), NAMESPACE)
        if network.sections:
            await client.create(SECRETS, network_choice.settings_secret(network.sections, stored), NAMESPACE)
        if not control_plane:
            return ""
        secret, key = control_plane_keys.seal(cluster, data_dir, stored)
        await client.create(SECRETS, secret, NAMESPACE)
        return f" --control-plane --certificate-key {key}"

    options = with_admin_client(data_dir, work)
    # A control plane never depends on the shared address, which it may be the one to announce.
    shared_address = "" if control_plane else ApiAccess.load(data_dir).address
    click.echo(join_command(cluster, secret_token, (data_dir.pki / "ca.crt").read_bytes(), shared_address) + options)


async def _check_joins_are_served(client: Client) -> None:
    """Raise ConfigError if no machine could join with a token."""
    discovery = await client.raw("GET", "/apis/windlass.dev/v1")
    if not any(resource["name"] == "nodejoins" for resource in orjson.loads(discovery.body)["resources"]):
        raise ConfigError(f"no machine can join: {NO_JOINS}")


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
