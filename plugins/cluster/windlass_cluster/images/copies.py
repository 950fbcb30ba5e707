"""The copies of imported images that the cluster keeps for nodes that are off or join later."""

import json
import ssl

from windlass.apimachinery.types import Obj
from windlass.cli.local.api import fetch
from windlass_cluster.api import error_message
from windlass_cluster.images.upload import ImagesError

PATH = "/v2/_imported"


def read_copies(server: str, context: ssl.SSLContext) -> dict[str, Obj]:
    """Return the copies by name, such as `busybox:1`. Each has its `digests` by platform. Raises ImagesError."""
    code, body = fetch(server, PATH, context, timeout=30)
    if code == 404:  # without the plugin windlass-images, only the nodes have imported images
        return {}
    if code != 200:
        raise ImagesError(f"cannot list the cluster's copies: {error_message(code, body)}")
    return {item["name"]: item for item in json.loads(body)["items"] if item["digests"]}


def no_copy_warning(problem: str) -> str:
    """Return the warning for an image that only the nodes have."""
    consequence = "a node that joins later, is off or loses an image will not get it"
    return f"warning: {consequence}, because the cluster has no copy: {problem}"
