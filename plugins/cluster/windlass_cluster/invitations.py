"""What add-ons may import to create a join token on a control plane, as `windlass token create` does."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import timedelta

from windlass.cli.connection import connect
from windlass.cli.local.datadir import DataDir
from windlass.errors import ConfigError
from windlass_auth.authenticators.bootstrap_tokens import new_token
from windlass_cluster.cluster import Cluster
from windlass_cluster.join_tokens import delete_join_token
from windlass_cluster.joining import control_plane_keys
from windlass_cluster.joining.tokens import Token, check_can_invite, invite

__all__ = ["Invitation", "create_invitation", "delete_invitation"]


@dataclass(frozen=True, slots=True)
class Invitation:
    """The parts of a join command. `options` are those that are not secret. A worker has no `certificate_key`."""

    server: str
    options: Sequence[str]
    token: str = field(repr=False)
    certificate_key: str = field(repr=False)

    @property
    def identifier(self) -> str:
        """The public part of the token."""
        return self.token.partition(".")[0]


def create_invitation(data_dir: DataDir, ttl: timedelta | None, description: str, *, control_plane: bool) -> Invitation:
    """Store a token. A `ttl` of 0 is unlimited, and None is the default. Blocks, and raises WindlassError."""
    cluster = Cluster.load(data_dir)
    if cluster is None or cluster.joined:
        raise ConfigError(f"no cluster was started from {data_dir.root}; start one with `windlass up`")
    key = control_plane_keys.new_key() if control_plane else ""
    token = Token(new_token(), ttl, description, key)
    check_can_invite(token, cluster, data_dir)  # also while the cluster is down
    connection = connect(data_dir, data_dir.kubeconfig("admin"))
    _, _, server, *options = connection.run(lambda client: invite(client, token, cluster, data_dir))
    if control_plane:
        options.append("--control-plane")
    return Invitation(server, options, token.value, key)


def delete_invitation(data_dir: DataDir, invitation: Invitation) -> None:
    """Delete the token if it exists. Blocks, and raises WindlassError."""
    connection = connect(data_dir, data_dir.kubeconfig("admin"))
    connection.run(lambda client: delete_join_token(client, invitation.identifier))
