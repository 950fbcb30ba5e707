"""What every API server builds. The registry itself is imported when the cluster first uses it."""

import asyncio
import json
from collections.abc import Mapping
from pathlib import Path
from pkgutil import resolve_name
from typing import Any

from windlass.clock import housekeeping
from windlass.plugin.apiserver import ServerContext
from windlass_images.imported.names import LIST_PATH
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server.imports import ImportList

DIRECTORY = "pushed-images"
CHECK_SECONDS = 30.0
TOKEN_PATH = "/v2/_token"  # noqa: S105 - a path
LOGIN_ADVICE = "log in with `windlass images login`, or with any user name and a current API token as the password"


async def _build(server: ServerContext, directory: Path, target: str) -> Any:
    return await asyncio.to_thread(lambda: resolve_name(f"windlass_images.server.{target}")(server, directory))


class LazyRoutes:
    """The Falcon resource for all of `/v2`."""

    authorizes_requests = True
    is_long_running = True

    def __init__(self, server: ServerContext, directory: Path) -> None:
        self._server = server
        self._directory = directory
        self._routes: Any = None
        self._building = asyncio.Lock()

    async def on_get(self, req: Any, resp: Any, path: str = "") -> None:
        """Serve a request of any method."""
        async with self._building:
            if self._routes is None:
                self._routes = await _build(self._server, self._directory, "routes:Routes")
        await self._routes.serve(req, resp, path)

    on_post = on_put = on_patch = on_delete = on_get

    async def process_unauthorized(self, req: Any, resp: Any) -> None:
        """Send a client to the token endpoint. After a Basic challenge, a browser would cache the password."""
        challenge = f'Bearer realm="{req.scheme}://{req.netloc}{TOKEN_PATH}",service="windlass"'
        # `docker build` fetches tokens in the client, which does not read the daemon's CAs. Older versions of
        # BuildKit identify as containerd.
        if (req.user_agent or "").startswith(("buildkit/", "containerd/")):
            challenge = 'Basic realm="windlass"'
        resp.set_headers({"WWW-Authenticate": challenge, "Docker-Distribution-API-Version": "registry/2.0"})
        errors = [{"code": "UNAUTHORIZED", "message": LOGIN_ADVICE}]
        resp.data = json.dumps(json.loads(resp.data) | {"errors": errors}).encode()


class LazyMaintenance:
    """Starts the maintenance once the cluster has an image, or this server has files."""

    def __init__(self, server: ServerContext, directory: Path) -> None:
        self._server = server
        self._directory = directory

    async def run(self) -> None:
        """Run until cancelled."""
        while not (self._server.reader.list(PUSHED_IMAGES.qualified) or self._directory.exists()):
            await housekeeping(self._server.clock).sleep(CHECK_SECONDS)
        maintenance = await _build(self._server, self._directory, "maintenance:Maintenance")
        await maintenance.run()


def build_routes(server: ServerContext) -> Mapping[str, object] | None:
    """Return the routes, if the server has a place for blobs."""
    if server.data_dir is None:
        return None
    routes = LazyRoutes(server, server.data_dir / DIRECTORY)
    return {"/v2": routes, LIST_PATH: ImportList(server), "/v2/{path:path}": routes}


def build_maintenance(server: ServerContext) -> LazyMaintenance | None:
    """Return the controller, if the server has a place for blobs."""
    return None if server.data_dir is None else LazyMaintenance(server, server.data_dir / DIRECTORY)
