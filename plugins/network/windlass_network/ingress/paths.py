"""Regular-expression paths: what they match, and the order in which nginx tries them. Pure."""

import re
from collections.abc import Iterable

from windlass_network.ingress.model import Location

LITERAL = re.compile(r"[^.^$*+?()\[\]{}|\\\s]*")
NAMED_GROUP = re.compile(r"\(\?(P?<[^=!]|')")
"""nginx turns a named group into a variable of the whole configuration, which other Ingresses would see."""
MAX_PATH_BYTES = 1000
"""nginx limits a parameter to 4096 bytes, and escaping makes a path up to four times as long."""


def validate_path(path: str, *, regex: bool) -> str:
    """Return why a path cannot be written into the configuration, or ''. Only nginx can check PCRE syntax."""
    if not path.startswith("/") or not path.isprintable():
        return "it must start with '/' and contain no control characters"
    if len(path.encode()) > MAX_PATH_BYTES:
        return f"it is longer than {MAX_PATH_BYTES} bytes"
    if regex and NAMED_GROUP.search(path):
        return "named capture groups are not supported"
    return ""


def pattern_of(path: str, *, exact: bool) -> str:
    """Return the regular expression for a path of an Ingress that uses them; '' if an exact match is enough."""
    if not exact:
        return f"^{path}"
    return "" if LITERAL.fullmatch(path) else f"^(?:{path})$"


def literal_prefix(path: str) -> str:
    """Return the text with which every match of a regular expression starts. The expression may be invalid."""
    match = LITERAL.match(path, 0, MAX_PATH_BYTES // 4)
    assert match is not None
    prefix = match.group()
    rest = path[match.end() :]
    if "|" in rest.partition("(")[0] or not prefix.isprintable():
        return "/"
    return (prefix[:-1] if rest.startswith(("?", "*", "{")) else prefix) or "/"


def in_matching_order(locations: Iterable[Location]) -> list[Location]:
    """Return the locations of a host that has regular expressions, for nginx to take the first match.

    The longest path comes first, as in ingress-nginx. That alone would let `/(.*)` take the requests of a restricted
    `/api`, so a restricted location also precedes every location whose literal prefix is more general.
    """
    ordered: list[Location] = []
    prefixes: list[str] = []
    for location in sorted(
        locations, key=lambda location: (-len(location.path), not location.access.is_restricted, location.path)
    ):
        prefix = (literal_prefix(location.path) if location.pattern else location.path).lower()
        position = len(ordered)
        if location.access.is_restricted:
            more_general = (at for at, other in enumerate(prefixes) if prefix.startswith(other) and other != prefix)
            position = next(more_general, position)
        ordered.insert(position, location)
        prefixes.insert(position, prefix)
    return ordered
