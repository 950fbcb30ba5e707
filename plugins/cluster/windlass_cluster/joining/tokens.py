"""Stores a bootstrap token, and what the machines that join with it read."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

import orjson

from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.cli.local.datadir import DataDir
from windlass.client import Client
from windlass.errors import AlreadyExistsError, ConfigError
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE, SECRET_PREFIX, token_data, token_secret
from windlass_cluster.cluster import Cluster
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
    """Writes for one cluster. Every write can be repeated."""

    def __init__(self, cluster: Cluster, data_dir: DataDir) -> None:
        self._cluster = cluster
        self._data_dir = data_dir
        self._network = network_choice.describe_network(cluster, data_dir)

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
        try:
            await client.create(CONFIGMAPS, info, INFO_NAMESPACE)
        except AlreadyExistsError:
            await client.patch(CONFIGMAPS, INFO_NAME, {"data": info["data"]}, INFO_NAMESPACE)
