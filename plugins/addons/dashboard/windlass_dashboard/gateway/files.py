"""The site's files, downloaded from the API server once and served from memory.

They are served without a session, because a browser cannot add a header to a script's request. An unauthenticated
request therefore never reaches the API server or the file system.
"""

import io
import json
import zipfile
from pathlib import PurePosixPath
from typing import Any, Self

from aiohttp import web

from windlass import ForbiddenError, NotFoundError, WindlassError
from windlass.client import Client
from windlass_dashboard.site import PAGES_FILE, SITE_PATH

_RESTRICTIONS = "default-src 'none'; base-uri 'none'; form-action 'none'; script-src 'self'"
POLICIES = {
    "index.html": f"{_RESTRICTIONS}; style-src 'self'; img-src 'self'; font-src 'self'; connect-src 'self'; "
    "frame-src 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
    # xterm.js needs inline styles. It runs in a frame without an origin, so it has neither the session nor the network.
    "terminal/frame.html": f"{_RESTRICTIONS}; style-src 'self' 'unsafe-inline'; frame-ancestors 'self'; "
    "sandbox allow-scripts",
}
MEDIA_TYPES = {
    ".html": "text/html; charset=utf-8",
    ".js": "text/javascript; charset=utf-8",
    ".mjs": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".txt": "text/plain; charset=utf-8",
    ".json": "application/json",
    ".svg": "image/svg+xml",
    ".png": "image/png",
}


class Site:
    """The files by name. `pages` lists other plugins' pages and their errors."""

    def __init__(self, archive: bytes) -> None:
        with zipfile.ZipFile(io.BytesIO(archive)) as opened:
            self._files = {name: opened.read(name) for name in opened.namelist()}
        self.pages: dict[str, Any] = json.loads(self._files.pop(PAGES_FILE))

    @classmethod
    async def download(cls, client: Client) -> Self:
        """Fetch the files. Raises WindlassError."""
        try:
            return cls((await client.raw("GET", SITE_PATH)).body)
        except (NotFoundError, ForbiddenError, zipfile.BadZipFile) as error:
            raise WindlassError(
                f"this cluster does not serve the dashboard (GET {SITE_PATH}: {error}); "
                "its API server needs the plugin windlass-dashboard, neither blocked nor disabled"
            ) from error

    async def serve(self, request: web.Request) -> web.Response:
        """Respond with a file. Raises NotFoundError."""
        name = request.match_info.get("name", "index.html")
        if name not in self._files:
            raise NotFoundError("the dashboard has no such file")
        headers = {"Content-Type": MEDIA_TYPES.get(PurePosixPath(name).suffix, "application/octet-stream")}
        if name in POLICIES:
            headers["Content-Security-Policy"] = POLICIES[name]
        return web.Response(body=self._files[name], headers=headers)
