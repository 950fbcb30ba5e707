"""Calls Garage's administration API in the servers' pods."""

import hashlib
from base64 import b64decode
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Any

import aiohttp

from windlass import Obj, WindlassError
from windlass.apis.resources import PODS, SECRETS
from windlass.client import Client
from windlass.objects import is_being_deleted
from windlass_garage.manifests import SECRET_KEY
from windlass_garage.names import ADMIN_PORT, LABEL, NAME, RPC_TIMEOUT_SECONDS, SYSTEM

TIMEOUT = aiohttp.ClientTimeout(total=RPC_TIMEOUT_SECONDS + 5, connect=2)


class GarageError(WindlassError):
    """A server did not respond, or has rejected a call. `code` is Garage's, or ''."""

    def __init__(self, message: str, code: str = "") -> None:
        super().__init__(message)
        self.code = code


@dataclass(frozen=True, slots=True)
class Admin:
    """The API of the server in one pod."""

    pod: Obj
    rpc_secret: str = field(repr=False)

    @property
    def host(self) -> str:
        """The pod's address, as part of a URL."""
        return bracketed(self.pod["status"]["podIP"])

    async def call(self, endpoint: str, body: Any = None, **query: str) -> Any:
        """GET an endpoint, or POST a body to it. Raises GarageError."""
        # After a reboot, another pod may have this address before the API shows it. It learns no token that works.
        text = f"{self.pod['metadata']['uid']} {self.pod['status']['podIP']} {self.rpc_secret}"
        headers = {"Authorization": f"Bearer {hashlib.sha256(text.encode()).hexdigest()}"}
        method = "GET" if body is None else "POST"
        url = f"http://{self.host}:{ADMIN_PORT}/v2/{endpoint}"
        subject = f"Garage on {self.pod['spec']['nodeName']}: {endpoint}"
        try:
            async with aiohttp.request(
                method, url, params=query, json=body, headers=headers, timeout=TIMEOUT, allow_redirects=False
            ) as response:
                result = await response.json(content_type=None)
        except (aiohttp.ClientError, TimeoutError, ValueError) as error:
            raise GarageError(f"{subject}: {str(error) or 'timed out'}") from error
        if response.status != HTTPStatus.OK:
            raise GarageError(f"{subject}: {result['message']}", result["code"])
        return result

    async def call_local(self, endpoint: str, body: Any = None) -> Any:
        """Call an endpoint that could address several servers, for this server. Raises GarageError."""
        result = await self.call(endpoint, body, node="self")
        if result["error"]:
            raise GarageError(f"Garage on {self.pod['spec']['nodeName']}: {endpoint}: {result['error']}")
        return next(iter(result["success"].values()))


def bracketed(address: str) -> str:
    """Return an IP address as it is written before a port."""
    return f"[{address}]" if ":" in address else address


async def find_admins(client: Client) -> list[Admin]:
    """Return the API of each server that has an address. Raises ApiError."""
    secret = await client.get(SECRETS, NAME, SYSTEM)
    rpc_secret = b64decode(secret["data"][SECRET_KEY]).decode()
    pods = (await client.list(PODS, SYSTEM, label_selector=f"{LABEL}={NAME}"))["items"]
    return [Admin(pod, rpc_secret) for pod in pods if pod["status"].get("podIP") and not is_being_deleted(pod)]
