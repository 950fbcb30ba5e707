"""Rejects running peers that are more than one release behind. Stored data has no such limit."""

from collections.abc import Iterator, Mapping

from packaging.version import Version

from windlass.apimachinery.meta import is_ready
from windlass.errors import ConfigError
from windlass.version import PRECEDING_RELEASE, __version__
from windlass_cluster.api import Api, release_in, running_release
from windlass_cluster.cluster import Cluster

WAY_FORWARD = (
    f"Upgrade one release at a time, up to {PRECEDING_RELEASE}. Or run `windlass down` on all machines with the "
    f"release that they have, install {__version__}, and run `windlass up`, which keeps all data"
)


def is_too_old(release: str) -> bool:
    """Return whether this release cannot run beside another one. An unknown one is ''."""
    return bool(release) and Version(release) < Version(PRECEDING_RELEASE)


def require_recent(releases: Mapping[str, str]) -> None:
    """Raise ConfigError if a peer is too old. `releases` is by the peers' descriptions."""
    outdated = [f"{peer} runs Windlass {release}" for peer, release in releases.items() if is_too_old(release)]
    if outdated:
        raise ConfigError(
            f"{', '.join(outdated)}, but {__version__} needs {PRECEDING_RELEASE} or later. "
            f"Nothing was changed. {WAY_FORWARD}"
        )


def check_takeover(cluster: Cluster, api: Api) -> None:
    """Raise ConfigError if this release is new to the machine, and the API server or a running node is too old.

    A worker sees only its own Node. A machine that has this release is not checked, so that it can be repaired.
    """
    if running_release(cluster, api) != __version__:
        require_recent(dict(_running_releases(cluster, api)))


def _running_releases(cluster: Cluster, api: Api) -> Iterator[tuple[str, str]]:
    yield "the API server", release_in(api.get("/version").get("gitVersion", ""))
    for node in api.visible("/api/v1/nodes", cluster):
        if is_ready(node):  # a machine that is off gets the release before its next start
            reported = node["status"].get("nodeInfo", {}).get("kubeletVersion", "")
            yield f"node {node['metadata']['name']}", release_in(reported)
