"""Checks that the process runtime can pull images. `doctor` contacts only the servers that the configuration names."""

import asyncio
import os
import shutil
import ssl
from collections.abc import Iterator

from yarl import URL

from windlass import PrerequisitesContext
from windlass.aio import within
from windlass.clock import SystemClock
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_oci.registries import credentials
from windlass_oci.registries.checks import CHECK, check_settings
from windlass_oci.registries.errors import RegistryError
from windlass_oci.registries.settings import Endpoint, RegistrySettings
from windlass_oci.registries.transport import Network, Transport

PROBE_SECONDS = 5.0
"""Half of the time that a plugin's checks have by default."""


def check_pulls(context: PrerequisitesContext) -> Iterator[Finding]:
    """Check the settings, and for `doctor` also the system's CAs, Docker's logins and the configured servers."""
    settings = RegistrySettings.from_config(context.image_registries, os.environ)
    yield from check_settings(settings)
    if context.thorough:
        yield from _check_system_cas()
        yield from _check_logins()
        yield from asyncio.run(_probe_all(Network(settings, SystemClock())))


def _check_system_cas() -> Iterator[Finding]:
    paths = ssl.get_default_verify_paths()
    if not paths.cafile and not (paths.capath and os.listdir(paths.capath)):  # noqa: PTH208 - a string
        detail = "this machine trusts no public CA, so pulls from public registries will fail"
        yield Finding(Level.WARNING, CHECK, detail, install_hint("ca-certificates"))


def _check_logins() -> Iterator[Finding]:
    path = credentials.config_path()
    try:
        config = credentials.read_config()
        helpers = {config.get("credsStore"), *(config.get("credHelpers") or {}).values()}
    except credentials.UNREADABLE as error:
        yield Finding(Level.WARNING, CHECK, f"pulls ignore the logins in {path}: {error}", "correct or remove the file")
        return
    for program in sorted(f"docker-credential-{helper}" for helper in helpers if helper):
        if shutil.which(program) is None:
            detail = f"{path} keeps logins in {program}, which is not installed"
            yield Finding(Level.WARNING, CHECK, detail, "install it, or use `imagePullSecrets`")


async def _probe_all(network: Network) -> list[Finding]:
    settings = network.settings
    endpoints = [endpoint for name in settings.registries for endpoint in settings.endpoints(name)]
    mirrors = {endpoint.host: endpoint for endpoint in endpoints if endpoint.is_mirror}
    # A registry that has only mirrors may be unreachable on purpose.
    registries = [settings.endpoints(name)[-1] for name in (*settings.ca_files, *settings.plain_http)]
    by_host = {endpoint.host: endpoint for endpoint in registries} | mirrors
    return await asyncio.gather(*(_probe(network, endpoint) for endpoint in by_host.values()))


async def _probe(network: Network, endpoint: Endpoint) -> Finding:
    async def request() -> None:
        async with Transport.opened(network, endpoint.ca_file) as transport:
            url = URL(endpoint.api_url).with_path("/v2/")
            async with transport.request("GET", url, {}) as response:
                if response.status >= 400 and response.status != 401:
                    raise await transport.error_of(response)

    try:
        await within(network.clock, PROBE_SECONDS, request())
    except (RegistryError, TimeoutError) as error:
        detail = f"pulls from {endpoint.host} may fail: {error}"
        return Finding(Level.WARNING, CHECK, detail, "check the server and the setting `registries`")
    return Finding(Level.OK, CHECK, f"{endpoint.host} responds")
