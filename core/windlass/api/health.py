"""`/livez`, `/readyz` and `/healthz`."""

import asyncio
from collections.abc import Awaitable, Callable

import falcon.asgi

from windlass.api.http.paths import PAGE_NOT_FOUND
from windlass.api.http.request import ApiRequest
from windlass.api.store_status import StoreStatus
from windlass.errors import NotFoundError, WindlassError
from windlass.logs import get_logger
from windlass.plugin.interfaces.authn import ADMIN_GROUP
from windlass.store.cache.watchcache import WatchCache

Check = Callable[[], Awaitable[None]]
PATHS = ("/livez", "/readyz", "/healthz")
log = get_logger(__name__)


class Health:
    """Liveness does not depend on the store. Readiness requires a round trip to it and a synced cache.

    The endpoints need no credentials, so only administrators get reasons and warnings, which name hosts and objects.
    """

    def __init__(self, store: StoreStatus, cache: WatchCache, timeout_seconds: float) -> None:
        self._store = store
        self._timeout_seconds = timeout_seconds
        ready: dict[str, Check] = {"ping": _ping, "store": store.check, "watch-cache-sync": cache.wait_synced}
        self._checks: dict[str, dict[str, Check]] = {"/livez": {"ping": _ping}, "/readyz": ready, "/healthz": ready}

    async def on_get(self, req: ApiRequest, resp: falcon.asgi.Response, only: str = "") -> None:
        """Run all checks of an endpoint, or a single one (`/readyz/store`)."""
        root = req.path.split("/")[1]
        checks = self._checks[f"/{root}"]
        if only and only not in checks:
            raise NotFoundError(PAGE_NOT_FOUND)
        excluded = set(req.values("exclude"))
        is_admin = ADMIN_GROUP in req.context.user.groups
        lines = []
        failed = False
        for name, check in checks.items():
            if name in excluded or (only and name != only):
                continue
            reason = await self._run(root, name, check)
            failed = failed or bool(reason)
            shown = reason if is_admin else "see the server's log"
            lines.append(f"[-]{name} failed: {shown}" if reason else f"[+]{name} ok")
        if is_admin and "store" in checks and not only:
            lines += [f"[!]{warning}" for warning in self._store.warnings()]
            lines += [f"[i]{note}" for note in self._store.notes()]
        summary = f"{root} check {'failed' if failed else 'passed'}"
        resp.text = "\n".join([*lines, summary, ""]) if failed or req.values("verbose") else "ok"
        resp.status = 500 if failed else 200
        resp.content_type = falcon.MEDIA_TEXT
        resp.set_header("x-content-type-options", "nosniff")

    async def _run(self, root: str, name: str, check: Check) -> str:
        """Return why the check failed, or ''."""
        try:
            async with asyncio.timeout(self._timeout_seconds):
                await check()
        except (WindlassError, TimeoutError) as error:
            log.warning("health_check_failed", endpoint=root, check=name, error=f"{type(error).__name__}: {error}")
            timed_out = isinstance(error, TimeoutError)
            return f"timed out after {self._timeout_seconds:g} s" if timed_out else str(error) or type(error).__name__
        return ""


async def _ping() -> None:
    """Pass unconditionally."""
