"""The responses of `/statusz` and `/flagz`, which the API server and the host agent both serve."""

import platform
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any

import orjson
from falcon.asgi import Request, Response

from windlass.clock import rfc3339
from windlass.version import KUBERNETES_LEVEL, KUBERNETES_VERSION

GROUP = "config.k8s.io"
VERSIONS = ("v1beta1", "v1alpha1")


def send_status(
    req: Request, resp: Response, component: str, *, started: datetime, uptime_seconds: float, paths: Sequence[str]
) -> None:
    """Respond with the versions, the uptime and some useful paths."""
    status = {
        "startTime": rfc3339(started),
        "uptimeSeconds": int(uptime_seconds),
        "goVersion": f"python{platform.python_version()}",
        "binaryVersion": KUBERNETES_VERSION.removeprefix("v"),
        "emulationVersion": KUBERNETES_LEVEL,
        "paths": paths,
    }
    _respond(req, resp, component, "Statusz", fields=status, lines=status)


def send_flags(req: Request, resp: Response, component: str, settings: Mapping[str, object]) -> None:
    """Respond with the settings."""
    flags = {name: _text(value) for name, value in settings.items()}
    _respond(req, resp, component, "Flagz", fields={"flags": flags}, lines=flags)


def _text(value: object) -> str:
    return ",".join(value) if isinstance(value, list | tuple) else str(value)


def _respond(
    req: Request, resp: Response, component: str, kind: str, *, fields: Mapping[str, Any], lines: Mapping[str, Any]
) -> None:
    """Send `fields` to a client that accepts the kind as JSON, and `lines` as text to any other."""
    for accepted in req.accept.replace(" ", "").split(","):
        for version in VERSIONS:
            media_type = f"application/json;g={GROUP};v={version};as={kind}"
            if set(media_type.split(";")) <= set(accepted.split(";")):
                header = {"kind": kind, "apiVersion": f"{GROUP}/{version}", "metadata": {"name": component}}
                resp.content_type = media_type
                resp.data = orjson.dumps({**header, **fields})
                return
    listed = "".join(f"{name}: {_text(value)}\n" for name, value in lines.items())
    resp.content_type = "text/plain; charset=utf-8"
    resp.text = f"{component} {kind.lower()}\n\n{listed}"
