"""Stores a bootstrap token, and what the machines that join with it read."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import orjson

from windlass.apimachinery.types import Obj
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.auth.pki import certificate_key_hash
from windlass.certificates import is_rotating
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.cluster import SERVICE_CIDRS
from windlass.cli.local.datadir import DataDir
from windlass.client import Client
from windlass.errors import AlreadyExistsError, ConfigError
from windlass.plugin.loading.manager import PluginManager
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE, SECRET_PREFIX, token_data, token_secret
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts.addresses import CLUSTER_CIDR
from windlass_cluster.joining import control_plane_keys, network_choice
from windlass_cluster.joining.bootstrap import INFO_NAME, INFO_NAMESPACE, NO_JOINS, cluster_info

WORKER_TTL = timedelta(hours=24)
CONTROL_PLANE_TTL = timedelta(hours=2)


@dataclass(frozen=True, slots=True)
class Token:
    """With a `certificate_key`, it adds control planes. A `ttl` of 0 is unlimited, and None is the default."""

    value: str
    ttl: timedelta | None = None
    description: str = ""
    certificate_key: str = ""

    @property
    def identifier(self) -> str:
        """The public part."""
        return self.value.partition(".")[0]

    def expiry(self) -> datetime | None:
        """Return when the token expires if it is stored now."""
        default = CONTROL_PLANE_TTL if self.certificate_key else WORKER_TTL
        ttl = default if self.ttl is None else self.ttl
        return datetime.now(UTC) + ttl if ttl else None


def check_reachable(cluster: Cluster) -> None:
    """Raise ConfigError if no other machine can connect to the cluster."""
    if cluster.address.startswith("127."):
        raise ConfigError(
            "this cluster listens on 127.0.0.1 only, so other machines cannot reach it; give it a LAN address with "
            "`windlass up --node-ip ADDRESS`"
        )


async def check_joins_are_served(client: Client) -> None:
    """Raise ConfigError if no machine could join with a token."""
    discovery = await client.raw("GET", "/apis/windlass.dev/v1")
    if not any(resource["name"] == "nodejoins" for resource in orjson.loads(discovery.body)["resources"]):
        raise ConfigError(f"no machine can join: {NO_JOINS}")


class Invitations:
    """Writes for one cluster. Every write can be repeated. Without `plugins`, it loads the cluster's."""

    def __init__(self, cluster: Cluster, data_dir: DataDir, plugins: PluginManager | None = None) -> None:
        self._cluster = cluster
        self._data_dir = data_dir
        self._network = network_choice.describe_network(cluster, data_dir, plugins)

    async def store(self, client: Client, token: Token) -> None:
        """Store a token and its Secrets. Raises ConfigError if another token has its ID."""
        wanted = token_secret(token.value, token.expiry(), token.description)
        try:
            stored = await client.create(SECRETS, wanted, NAMESPACE)
        except AlreadyExistsError:
            stored = await client.get(SECRETS, SECRET_PREFIX + token.identifier, NAMESPACE)
            if token_data(stored).get("token-secret") != token_data(wanted)["token-secret"]:
                raise ConfigError(f"the cluster has another token with the ID {token.identifier}") from None
        companions = []
        if self._network.sections:
            companions.append(network_choice.settings_secret(self._network.sections, stored))
        if token.certificate_key:
            secret, _ = control_plane_keys.seal(self._cluster, self._data_dir, stored, token.certificate_key)
            companions.append(secret)
        for secret in companions:
            with suppress(AlreadyExistsError):
                await client.create(SECRETS, secret, NAMESPACE)

    async def publish(self, client: Client, **more: str) -> None:
        """Write `cluster-info`, with `more` keys. Machines that wait take it as the sign that their tokens exist."""
        info = cluster_info(self._cluster.server, (self._data_dir.pki / "ca.crt").read_bytes())
        info["data"] |= {**self._network.info, **more}
        await publish_info(client, info)


async def publish_info(client: Client, info: Obj) -> None:
    """Create `cluster-info`, or set these keys in it."""
    try:
        await client.create(CONFIGMAPS, info, INFO_NAMESPACE)
    except AlreadyExistsError:
        await client.patch(CONFIGMAPS, INFO_NAME, {"data": info["data"]}, INFO_NAMESPACE)


def check_can_invite(token: Token, cluster: Cluster, data_dir: DataDir) -> None:
    """Raise ConfigError if this machine's files show that no machine could join with a token."""
    if is_rotating(data_dir.pki):
        raise ConfigError("no machine can join while the CA is being replaced; run `windlass rotate-ca finish` first")
    if token.certificate_key:
        control_plane_keys.check_shareable(cluster)
    check_reachable(cluster)


async def invite(
    client: Client, token: Token, cluster: Cluster, data_dir: DataDir, plugins: PluginManager | None = None
) -> list[str]:
    """Store a token, and return the words of the join command without its secrets. Raises ConfigError or ApiError."""
    check_can_invite(token, cluster, data_dir)
    invitations = Invitations(cluster, data_dir, plugins)
    await check_joins_are_served(client)
    await invitations.store(client, token)
    await invitations.publish(client)
    # A control plane never depends on the shared address, which it may be the one to announce.
    shared_address = "" if token.certificate_key else ApiAccess.load(data_dir).address
    authority = (data_dir.pki / "ca.crt").read_bytes()
    words = ["windlass", "join", cluster.server_at(shared_address), "--ca-cert-hash", certificate_key_hash(authority)]
    if cluster.cluster_cidrs != (CLUSTER_CIDR,):  # a control plane that has joined records the default
        for cidr in cluster.cluster_cidrs:
            words += ["--cluster-cidr", cidr]
    if cluster.service_cidrs != SERVICE_CIDRS:
        for cidr in cluster.service_cidrs:
            words += ["--service-cidr", cidr]
    return words
