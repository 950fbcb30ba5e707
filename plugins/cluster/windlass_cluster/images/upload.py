"""Send image archives to a node through the API server's proxy."""

import json
import ssl
import urllib.error
import urllib.request
from collections.abc import Callable
from pathlib import Path
from urllib.parse import quote

from windlass.errors import WindlassError
from windlass_cluster.api import open_url

IDLE_SECONDS = 120.0
MAX_LINE_BYTES = 1 << 20


class ImagesError(WindlassError):
    """The API server or a node rejected an image request."""


def error_message(code: int, body: bytes) -> str:
    """Return the message of a Status response, or the body itself."""
    try:
        message = json.loads(body)["message"]
    except (ValueError, KeyError, TypeError):
        message = body.decode(errors="replace").strip() or f"status {code}"
    return str(message)


def read_import_result(lines: Callable[[int], bytes]) -> list[str]:
    """Read the node's progress lines and return the imported names. Raises ImagesError with the node's message."""
    while line := lines(MAX_LINE_BYTES):
        report = json.loads(line)
        if "error" in report:
            raise ImagesError(str(report["error"]))
        if "images" in report:
            return [str(name) for name in report["images"]]
    raise ImagesError("the connection was closed before the import finished")


def send_archive(server: str, context: ssl.SSLContext, node: str, archive: Path) -> list[str]:
    """Send an archive to one node and return the names of its images. Raises ImagesError."""
    url = f"{server}/api/v1/nodes/{quote(node, safe='')}/proxy/images/import"
    headers = {"Content-Type": "application/x-tar", "Content-Length": str(archive.stat().st_size)}
    try:
        with archive.open("rb") as file:
            request = urllib.request.Request(url, data=file, headers=headers, method="POST")  # noqa: S310 - the cluster's own https URL
            with open_url(request, context, IDLE_SECONDS) as answer:
                return read_import_result(answer.readline)
    except urllib.error.HTTPError as error:
        with error:
            raise ImagesError(error_message(error.code, error.read())) from error
    except (OSError, ValueError) as error:
        raise ImagesError(f"cannot send the archive: {error}") from error
