"""The agent's setting `registries`, as the runtimes use it: which URLs serve a registry, and through which proxy. Pure.

A path in a mirror's URL is put before the repository's name, as Harbor's proxy projects expect. A mirror gets the
node's `docker login` for its own host. A registry on `localhost` may use plain HTTP without a setting, and is never
reached through the proxy.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import ip_address, ip_network
from typing import Any, Self
from urllib.parse import urlsplit

from windlass.tls import is_loopback

DOCKER_HUB = "docker.io"
DOCKER_HUB_API = "registry-1.docker.io"
DOCKER_HUB_NAMES = (DOCKER_HUB, "index.docker.io", DOCKER_HUB_API)


def canonical(registry: str) -> str:
    """Return the name under which a registry's settings and credentials are kept. Docker Hub has several."""
    return DOCKER_HUB if registry.lower() in DOCKER_HUB_NAMES else registry.lower()


@dataclass(frozen=True, slots=True)
class Endpoint:
    """A server for a registry's images. `api_url` ends in `/v2`, or in the path below it that a mirror was given."""

    api_url: str
    ca_file: str = ""
    is_mirror: bool = False

    @property
    def host(self) -> str:
        """The `HOST` or `HOST:PORT` of the server."""
        return urlsplit(self.api_url).netloc


@dataclass(frozen=True, slots=True)
class RegistrySettings:
    """The node's settings. Keys are `HOST` or `HOST:PORT`, except that `proxies` has the URL schemes."""

    mirrors: Mapping[str, Sequence[str]] = field(default_factory=dict)
    ca_files: Mapping[str, str] = field(default_factory=dict)
    plain_http: Sequence[str] = ()
    proxies: Mapping[str, str] = field(default_factory=dict)
    no_proxy: Sequence[str] = ()

    @classmethod
    def from_config(cls, section: Mapping[str, Any], environ: Mapping[str, str]) -> Self:
        """Read the agent's setting `registries`. The environment has the defaults for the proxy."""

        def variable(name: str) -> str:
            return environ.get(name.upper()) or environ.get(name, "")

        proxies = {scheme: section.get("proxy", variable(f"{scheme}_proxy")) for scheme in ("http", "https")}
        return cls(
            mirrors={canonical(registry): urls for registry, urls in section.get("mirrors", {}).items()},
            ca_files={canonical(host): path for host, path in section.get("ca_files", {}).items()},
            plain_http=[canonical(host) for host in section.get("plain_http", ())],
            proxies={scheme: url if "://" in url else f"http://{url}" for scheme, url in proxies.items() if url},
            no_proxy=section.get("no_proxy", variable("no_proxy").replace(",", " ").split()),
        )

    @property
    def registries(self) -> list[str]:
        """The hosts that have a setting of their own."""
        return sorted({*self.mirrors, *self.ca_files, *self.plain_http})

    def endpoints(self, registry: str) -> list[Endpoint]:
        """Return the servers to try, in order: the mirrors, and last the registry itself."""
        registry = canonical(registry)
        scheme = "http" if registry in self.plain_http else "https"
        host = DOCKER_HUB_API if registry == DOCKER_HUB else registry
        own = Endpoint(f"{scheme}://{host}/v2", self.ca_files.get(registry, ""))
        return [*map(self._mirror, self.mirrors.get(registry, ())), own]

    def _mirror(self, url: str) -> Endpoint:
        parts = urlsplit(url.rstrip("/"))
        # A path is a prefix of the repositories, as in Harbor's proxy projects, unless it locates `/v2` itself.
        path = parts.path if "v2" in parts.path.split("/") else f"/v2{parts.path}"
        ca_file = self.ca_files.get(canonical(parts.netloc), "")
        return Endpoint(f"{parts.scheme}://{parts.netloc}{path}", ca_file, is_mirror=True)

    def proxy_for(self, url: str) -> str | None:
        """Return the proxy for a URL, or None to connect directly."""
        parts = urlsplit(url)
        host = parts.hostname or ""
        port = parts.port or (443 if parts.scheme == "https" else 80)
        is_direct = is_loopback(host) or any(_matches(entry.lower(), host, port) for entry in self.no_proxy)
        return None if is_direct else self.proxies.get(parts.scheme)

    def proxy_environment(self) -> dict[str, str]:
        """Return the proxy as the variables that a daemon such as containerd reads.

        Empty ones override inherited ones.
        """
        values = {f"{scheme}_proxy": self.proxies.get(scheme, "") for scheme in ("http", "https")}
        values["no_proxy"] = ",".join(self.no_proxy)
        return values | {name.upper(): value for name, value in values.items()}


def _matches(entry: str, host: str, port: int) -> bool:
    """Match an entry of NO_PROXY as Go does, so that all runtimes agree. A leading dot matches only subdomains."""
    entry = entry.removesuffix(f":{port}").strip("[]")
    try:
        return ip_address(host) in ip_network(entry, strict=False)
    except ValueError:
        return entry in ("*", host) or host.endswith(f".{entry.lstrip('*.')}")
