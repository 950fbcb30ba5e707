"""Parse all annotations of one Ingress."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace

from windlass import ObjView
from windlass_network.ingress.annotations import traffic
from windlass_network.ingress.annotations.access import read_access, read_limits
from windlass_network.ingress.annotations.reader import Reader
from windlass_network.ingress.model import Access, Affinity, Cors, Limits, Problem, Proxy, Redirect

WEIGHT = re.compile(r"0*(100|[0-9]{1,2})")
REWRITE_TARGET = re.compile(r"(?=/|\$|https?://)(\$[1-9]|[^$\s])+")
"""A path or URL in which `$` starts a capture group's number. nginx would expand any other `$` as a variable."""


@dataclass(frozen=True, slots=True)
class Settings:
    """What the annotations of an Ingress specify. `passwords` is the content of the file that `access` names."""

    access: Access
    passwords: bytes
    limits: Limits
    proxy: Proxy
    protocol: str
    cors: Cors | None
    affinity: Affinity | None
    redirect: Redirect | None
    app_root: Redirect | None
    aliases: tuple[str, ...]
    www_redirect: bool
    use_regex: bool
    rewrite_target: str
    ssl_redirect: bool
    force_ssl_redirect: bool
    canary: bool
    canary_weight: int

    def is_https_only(self, *, wants_tls: bool) -> bool:
        """Return whether plain HTTP is redirected. `wants_tls` means that the host has a TLS entry."""
        return self.force_ssl_redirect or (wants_tls and self.ssl_redirect)


def parse_annotations(ingress: ObjView, secrets: Mapping[str, ObjView]) -> tuple[Settings, list[Problem]]:
    """Return the settings of an Ingress, and a problem for each annotation that does not take effect."""
    reader = Reader(ingress)
    access, passwords = read_access(reader, secrets)
    errors = len(reader.problems)
    use_regex = reader.boolean("use-regex", restricts=True)
    rewrite_target = _rewrite_target(reader)
    if len(reader.problems) > errors:
        use_regex = True  # the paths to close were still written as regular expressions
    settings = Settings(
        access=access,
        passwords=passwords,
        limits=read_limits(reader),
        proxy=traffic.read_proxy(reader),
        protocol=reader.choice("backend-protocol", "HTTP", "HTTPS", "GRPC", "GRPCS").lower(),
        cors=traffic.read_cors(reader),
        affinity=traffic.read_affinity(reader),
        redirect=traffic.read_redirect(reader),
        app_root=traffic.read_app_root(reader),
        aliases=traffic.read_aliases(reader),
        www_redirect=reader.boolean("from-to-www-redirect"),
        use_regex=use_regex,
        rewrite_target=rewrite_target,
        ssl_redirect=reader.boolean("ssl-redirect", default=True),
        force_ssl_redirect=reader.boolean("force-ssl-redirect", restricts=True),
        canary=reader.boolean("canary", restricts=True),
        canary_weight=int(reader.text("canary-weight", WEIGHT, "a percentage from 0 to 100", "0")),
    )
    reader.report_unread()
    return replace(settings, access=Access(closed=True)) if reader.closed else settings, reader.problems


def _rewrite_target(reader: Reader) -> str:
    value = reader.take("rewrite-target")
    if not value or (REWRITE_TARGET.fullmatch(value) and value.isprintable()):
        return value
    reader.close(f"rewrite-target: {value[:100]!r} is not a path or URL whose only variables are $1 to $9")
    return ""
