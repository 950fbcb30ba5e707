"""Choose the API server that this machine's commands call, and read its errors."""

from contextlib import closing
from urllib.parse import urlsplit

import orjson

from windlass.apimachinery.types import Obj
from windlass.cli.local.api import ApiConnection, admin_context, fetch
from windlass.cli.local.datadir import DataDir
from windlass.serving.api_servers import MEMORY, remembered_servers
from windlass_cluster.cluster import Cluster

UNSHARED_STORES = ("sqlite", "memory")
MAX_ERROR_CHARACTERS = 500


def error_message(code: int, body: bytes) -> str:
    """Return the message of a Status response, or the start of any other body."""
    try:
        return str(orjson.loads(body)["message"])
    except ValueError, KeyError, TypeError:
        return body.decode(errors="replace").strip()[:MAX_ERROR_CHARACTERS] or f"status {code}"


def read_nodes(cluster: Cluster, data_dir: DataDir) -> list[Obj]:
    """Return all Nodes; on a joined machine only its own."""
    with closing(Api.of(cluster, data_dir)) as api:
        return api.visible("/api/v1/nodes", cluster)


def running_release(cluster: Cluster, api: Api) -> str:
    """Return the version of Windlass that this machine runs, or '' if the API server does not respond."""
    reported = api.get("/version").get("gitVersion", "")
    if cluster.joined and reported:  # the control planes are upgraded before it
        status = api.get(f"/api/v1/nodes/{cluster.node_name}").get("status", {})
        reported = status.get("nodeInfo", {}).get("kubeletVersion", reported)
    return release_in(reported)


def release_in(reported: str) -> str:
    """Return the version of Windlass in a `gitVersion` or a `kubeletVersion`, or '' for another program's."""
    if reported == "v1.32.0":  # the one release that does not append its own version
        return "0.1.0"
    return reported.partition("+windlass.")[2]


def other_servers(cluster: Cluster, data_dir: DataDir) -> list[str]:
    """Return the URLs of the other control planes that this one's agent has seen. They may be down or removed."""
    if cluster.joined or cluster.store.partition("://")[0] in UNSHARED_STORES:
        return []
    remembered = remembered_servers(data_dir.agent(cluster.node_name) / MEMORY)
    return [server for server in remembered if urlsplit(server).hostname != cluster.own_address]


class Api(ApiConnection):
    """A connection to one of the cluster's API servers."""

    @classmethod
    def of(cls, cluster: Cluster, data_dir: DataDir) -> Api:
        """Connect to this machine's own API server, or to any that a joined node knows."""
        others = remembered_servers(data_dir.agent(cluster.node_name) / MEMORY) if cluster.joined else ()
        return cls(cluster.server, admin_context(data_dir, cluster.user), others)

    @classmethod
    def of_agent(cls, cluster: Cluster, data_dir: DataDir) -> Api:
        """Connect as `of` does, or to another control plane if only that one is ready, as the host agent would."""
        others = other_servers(cluster, data_dir)
        if others:
            context = admin_context(data_dir)
            for server in (cluster.server, *others):
                code, _ = fetch(server, "/readyz", context)
                if code == 200:
                    return cls(server, context)
        return cls.of(cluster, data_dir)

    def visible(self, collection: str, cluster: Cluster) -> list[Obj]:
        """Return the objects of a collection, or on a joined machine only its node's. Empty if they cannot be read."""
        if not cluster.joined:
            return list(self.get(collection).get("items", ()))
        own = self.get(f"{collection}/{cluster.node_name}")
        return [own] if own else []
