"""Download images from registries. Everything is verified against its digest."""

import asyncio
import os
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from windlass.clock import SystemClock
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.pulls import is_rate_limit
from windlass_oci.registries.checks import DOCKER_CERTS
from windlass_oci.registries.credentials import node_credentials
from windlass_oci.registries.errors import RegistryError
from windlass_oci.registries.reference import Reference
from windlass_oci.registries.repository import Download, RemoteImage, Repository, resolve_image
from windlass_oci.registries.settings import RegistrySettings
from windlass_oci.registries.transport import Network

__all__ = ["Download", "RegistryError", "RemoteImage", "open_repository", "resolve_image"]

_NODE_ADVICE = {
    "`registries.ca_files`": f"{DOCKER_CERTS}/HOST/ca.crt or $SSL_CERT_FILE",
    "a registry without TLS belongs in `registries.plain_http`": "without TLS, use `docker pull` or an archive",
}
"""The client's errors refer to a node's settings, which a user's command does not read."""


@asynccontextmanager
async def open_repository(image: str) -> AsyncIterator[Repository]:
    """Connect with the user's `docker login`, Docker's CA for the registry and the proxy variables.

    Raises WindlassError.

    The result has `async resolve(machine)`, which returns a `RemoteImage`, and `async download(Download)`.
    Its `async current_digest()` returns the image's digest or '', and does not count as a pull.
    """
    reference = Reference.parse(image)
    settings = await asyncio.to_thread(_settings_for, reference.registry)
    (endpoint,) = settings.endpoints(reference.registry)
    login = await in_own_thread(node_credentials, endpoint.host)
    try:
        async with Repository.opened(Network(settings, SystemClock()), endpoint, reference, login) as repository:
            yield repository
    except RegistryError as error:
        message = re.sub("|".join(_NODE_ADVICE), lambda found: _NODE_ADVICE[found[0]], str(error))
        if is_rate_limit(message):
            message += f"; the registry limits pulls: run `docker login {reference.registry}`, or try again later"
        raise RegistryError(message) from error


def _settings_for(registry: str) -> RegistrySettings:
    ca_file = Path(DOCKER_CERTS, registry, "ca.crt")
    ca_files = {registry: str(ca_file)} if os.access(ca_file, os.R_OK) else {}
    return RegistrySettings.from_config({"ca_files": ca_files}, os.environ)
