"""The API servers that a node knows. The host agent writes the file, and the commands on its machine read it."""

import json
from contextlib import suppress
from pathlib import Path

SERVER_NAME = "kubernetes.default.svc"
"""Only an API server has a certificate for this name."""
SERVERS_EXTENSION = "windlass.dev/api-servers"
"""An extension of a kubeconfig's cluster, whose `servers` are the URLs of all control planes. kubectl ignores it."""
MEMORY = "api-servers.json"
"""The file in an agent's data directory with the servers that it knows, so that it can start without the first one."""


def remembered_servers(path: Path) -> list[str]:
    """Return the servers in a file that the agent wrote; none if it is missing or damaged."""
    with suppress(OSError, ValueError, TypeError):
        return [url for url in json.loads(path.read_bytes()) if isinstance(url, str) and url.startswith("https://")]
    return []
