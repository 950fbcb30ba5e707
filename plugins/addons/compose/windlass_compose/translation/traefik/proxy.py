"""Finds the Traefik container, and reads its entry points from its options and variables."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from windlass import Obj
from windlass_compose.translation.traefik.rules import RouterError

USUAL_PORTS = {"web": 80, "http": 80, "websecure": 443, "web-secure": 443, "https": 443}
_IMAGE = re.compile(r"(.*/)?traefik([:@][^/]*)?")
Options = Mapping[str, str]
"""Traefik's options or labels by their dotted name, in lower case as Traefik compares them."""


@dataclass(frozen=True, slots=True)
class EntryPoint:
    """What an entry point adds to its routers."""

    is_tls: bool
    has_resolver: bool = False
    redirects: bool = False
    middlewares: tuple[str, ...] = ()


def below(options: Options, prefix: str) -> dict[str, str]:
    """Return the options below a name, without it."""
    return {key.removeprefix(f"{prefix}."): text for key, text in options.items() if key.startswith(f"{prefix}.")}


def sections(options: Options) -> dict[str, dict[str, str]]:
    """Group options by the first part of their names."""
    found: dict[str, dict[str, str]] = {}
    for key, text in options.items():
        name, _, rest = key.partition(".")
        found.setdefault(name, {})[rest] = text
    return found


def items(text: str) -> list[str]:
    """Return the items of a list that commas separate."""
    return [item.strip() for item in text.split(",") if item.strip()]


def is_false(text: str | None) -> bool:
    """Return whether a value is one of Go's spellings of false."""
    return (text or "").lower() in ("false", "f", "0")


def has_tls(settings: Options) -> bool:
    """Return whether the settings of a router or an entry point turn TLS on."""
    return bool(below(settings, "tls")) or not is_false(settings.get("tls", "false"))


def check_tls_options(settings: Options) -> None:
    """Raise RouterError if settings name TLS options, which can require client certificates."""
    if settings.get("tls.options", "default") != "default":
        raise RouterError("`tls.options` may restrict access, and the ingress has no equivalent; remove them")


def options_of(source: Obj) -> dict[str, str]:
    """Return the static configuration in a service's variables and command."""
    variables = {name.lower().replace("_", "."): str(text) for name, text in (source.get("environment") or {}).items()}
    # With NUL between the words, one pattern finds `--name=value`, `--name value` and a bare `--name`.
    words = "\0".join(source.get("command") or ())
    flags = re.findall(r"(?:^|\0)--([^=\0]+)(?:(?:=|\0(?!--))([^\0]*))?", words)
    return below(variables, "traefik") | {name.lower(): text or "true" for name, text in flags}


def is_proxy(source: Obj) -> bool:
    """Return whether a service is a Traefik that reads the labels of containers."""
    has_socket = any(str(mount.get("source")).endswith("docker.sock") for mount in source.get("volumes") or ())
    providers = sections(below(options_of(source), "providers")).keys()
    return bool(_IMAGE.fullmatch(source.get("image") or "") and (has_socket or providers & {"docker", "swarm"}))


class Proxy:
    """The project's Traefik. Without one, or with a configuration file, entry points have their usual meaning."""

    def __init__(self, source: Obj) -> None:
        options = options_of(source)
        self._ports = source.get("ports") or ()
        self.entry_points = sections(below(options, "entrypoints"))
        self.exposes_all = not any(
            is_false(options.get(f"providers.{provider}.exposedbydefault")) for provider in ("docker", "swarm")
        )

    def entry_points_of(self, names: list[str]) -> list[EntryPoint]:
        """Return those of a router's entry points that the ingress replaces. No names mean all. Raises RouterError."""
        if not names and not self.entry_points:
            return [EntryPoint(is_tls=False)]
        entries = [self._entry_point(name, is_named=bool(names)) for name in names or self.entry_points]
        found = [entry for entry in entries if entry]
        if not found:
            raise RouterError(
                "the ingress is open to all on ports 80 and 443, which its entry points may not be; "
                "name `web` or `websecure` in `entrypoints`, or publish the service with `ports`"
            )
        return found

    def _entry_point(self, name: str, *, is_named: bool) -> EntryPoint | None:
        """Return an entry point if it is public on port 80 or 443. The ingress would expose any other."""
        settings = self.entry_points.get(name, {})
        host, _, number = settings.get("address", f":{USUAL_PORTS.get(name, 0)}").removesuffix("/tcp").rpartition(":")
        published = [entry for entry in self._ports if str(entry["target"]) == number]
        public = [entry for entry in published if entry.get("host_ip") in (None, "", "0.0.0.0", "::")]  # noqa: S104
        numbers = {number, *(str(entry.get("published")) for entry in public)}
        listens_everywhere = host in ("", "0.0.0.0", "[::]")  # noqa: S104
        if not listens_everywhere or (published and not public) or not numbers & {"80", "443"}:
            return None
        check_tls_options(below(settings, "http"))
        return EntryPoint(
            is_tls=has_tls(below(settings, "http")) or (is_named and "443" in numbers),
            has_resolver="http.tls.certresolver" in settings,
            redirects=bool(below(settings, "http.redirections")),
            middlewares=tuple(items(settings.get("http.middlewares", ""))),
        )
