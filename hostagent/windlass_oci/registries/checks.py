"""Checks of the setting `registries`, for `windlass up` and `doctor`. They send no request to a registry."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.tls import client_context, is_loopback
from windlass_oci.registries.settings import DOCKER_HUB, RegistrySettings

CHECK = "registries"
DOCKER_CERTS = Path("/etc/docker/certs.d")


def check_settings(settings: RegistrySettings) -> Iterator[Finding]:
    """Check the settings for a runtime that applies them, and list what is in effect."""
    for host, path in settings.ca_files.items():
        try:
            client_context(ca_file=path)
        except OSError as error:
            detail = f"pulls from {host} will fail, because the CA file {path} cannot be loaded: {error.strerror}"
            yield Finding(Level.WARNING, CHECK, detail, "correct `registries.ca_files`")
    in_effect = {
        "mirrors for": settings.mirrors,
        "private CAs for": settings.ca_files,
        "plain HTTP for": settings.plain_http,
        "the proxy": sorted({url.partition("://")[2].rpartition("@")[2] for url in settings.proxies.values()}),
    }
    if summary := "; ".join(f"{what} {', '.join(hosts)}" for what, hosts in in_effect.items() if hosts):
        yield Finding(Level.OK, CHECK, f"pulls use {summary}")


def check_docker(settings: RegistrySettings, info: Mapping[str, Any], certs: Path = DOCKER_CERTS) -> Iterator[Finding]:
    """Report each setting that the Docker daemon lacks, given its `docker info`.

    Windlass never configures that daemon.
    """
    for what, fix in _missing_in_docker(settings, info, certs):
        yield Finding(Level.WARNING, CHECK, f"Docker ignores the setting `registries`, and lacks {what}", fix)


def _missing_in_docker(settings: RegistrySettings, info: Mapping[str, Any], certs: Path) -> Iterator[tuple[str, str]]:
    daemon = info.get("RegistryConfig") or {}
    known = {url.rstrip("/") for url in daemon.get("Mirrors") or ()}
    for registry, urls in settings.mirrors.items():
        if registry != DOCKER_HUB:
            yield f"the mirrors of {registry}", "daemon.json has mirrors only for Docker Hub; use another runtime"
        elif missing := [url for url in urls if url.rstrip("/") not in known]:
            yield f"the mirror {missing[0]}", "add it to `registry-mirrors` in /etc/docker/daemon.json"
    for host, path in settings.ca_files.items():
        if not any((certs / host).glob("*.crt")):
            yield f"the CA of {host}", f"copy {path} to {certs / host}/ca.crt"
    for host in settings.plain_http:
        is_secure = (daemon.get("IndexConfigs") or {}).get(host, {}).get("Secure", True)
        if is_secure and not is_loopback(urlsplit(f"//{host}").hostname or ""):
            yield f"plain HTTP for {host}", "add it to `insecure-registries` in /etc/docker/daemon.json"
    if settings.proxies and not (info.get("HttpsProxy") or info.get("HttpProxy")):
        yield "a proxy", "set `proxies` in /etc/docker/daemon.json"
