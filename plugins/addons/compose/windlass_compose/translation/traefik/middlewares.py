"""Turns a router's middlewares into settings of the ingress."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from ipaddress import ip_network

from windlass_compose.translation.traefik.proxy import Options, items, sections
from windlass_compose.translation.traefik.rules import RouterError

CONVENIENCES = ("compress", "headers", "contenttype", "retry", "errors", "circuitbreaker", "buffering")
"""The middlewares that deny no client. Any other one that is not translated rejects its router."""
MAX_MIDDLEWARES = 50


@dataclass(slots=True)
class Effects:
    """What a list of middlewares does. `annotations` are those of ingress-nginx, without their prefix."""

    annotations: dict[str, str] = field(default_factory=dict)
    users: list[str] = field(default_factory=list)
    stripped: list[str] = field(default_factory=list)
    redirects: bool = False
    ignored: list[str] = field(default_factory=list, compare=False)

    @property
    def is_restricted(self) -> bool:
        """Whether a client can be denied."""
        return bool(self.users) or "allowlist-source-range" in self.annotations


def effects_of(names: Sequence[str], definitions: Mapping[str, Options]) -> Effects:
    """Return the effects of middlewares, which `definitions` has by name. Raises RouterError."""
    effects = Effects()
    pending = list(names)
    for _ in range(MAX_MIDDLEWARES):
        if not pending:
            return effects
        name = local_name(pending.pop(0))
        if name not in definitions:
            raise RouterError(
                f"its middleware {name} may restrict access, and is not defined in this project's labels; "
                "define it there, or remove it"
            )
        for kind, settings in sections(definitions[name]).items():
            if kind == "chain":
                pending[:0] = items(settings.get("middlewares", ""))
            elif kind in CONVENIENCES and "maxrequestbodybytes" not in settings:
                effects.ignored.append(name)
            elif not _add(effects, kind, settings):
                raise RouterError(
                    f"the ingress has no equivalent of its middleware {name} ({kind}: {', '.join(settings)}); "
                    "remove it, or write an Ingress for this service"
                )
    raise RouterError(f"it has more than {MAX_MIDDLEWARES} middlewares; remove the cycle from its chain")


def local_name(reference: str) -> str:
    """Return the name of a middleware or service without the provider, if that is the one for labels."""
    return reference.lower().removesuffix("@docker").removesuffix("@swarm")


def _add(effects: Effects, kind: str, settings: Options) -> bool:
    """Add the effect of one middleware, and return whether it has an equivalent."""
    if kind == "redirectscheme" and settings.get("scheme") == "https":
        effects.redirects = True
    elif kind == "stripprefix" and not effects.stripped:
        effects.stripped = [prefix.rstrip("/") for prefix in items(settings.get("prefixes", ""))]
    elif kind == "buffering" and settings["maxrequestbodybytes"].isdecimal():
        effects.annotations["proxy-body-size"] = settings["maxrequestbodybytes"]
    elif kind == "basicauth" and settings.keys() <= {"users", "realm", "removeheader"} and not effects.users:
        effects.users = items(settings.get("users", ""))
        effects.annotations |= {"auth-type": "basic", "auth-realm": settings.get("realm", "traefik")}
        if not effects.users or not all(all(user.partition(":")) and user.isprintable() for user in effects.users):
            raise RouterError("write the `users` of its basicauth as USER:HASH, separated by commas")
    elif kind in ("ipallowlist", "ipwhitelist") and settings.keys() == {"sourcerange"}:
        if "allowlist-source-range" in effects.annotations:
            return False
        effects.annotations["allowlist-source-range"] = _ranges(settings["sourcerange"])
    else:
        return False
    return True


def _ranges(text: str) -> str:
    try:
        return ",".join(str(ip_network(item, strict=False)) for item in items(text) or [""])
    except ValueError:
        raise RouterError("write its `sourcerange` as addresses or CIDR ranges, separated by commas") from None
