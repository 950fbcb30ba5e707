"""nginx's syntax."""

import hashlib
import re
from collections.abc import Iterable, Iterator
from functools import cache
from importlib import resources

URL_VARIABLES = {"scheme": "forwarded_proto", "http_host": "forwarded_host"}
"""In a user's URL these stand for what the client requested, even behind a trusted proxy."""


def quote(text: str) -> str:
    """Return printable text as one parameter. Some directives still expand `$` in it."""
    return f'"{escape(text)}"'


def escape(text: str) -> str:
    """Escape text for use between double quotes."""
    return text.replace("\\", "\\\\").replace('"', '\\"')


def quote_literal(text: str) -> str:
    """Return printable text as one parameter of a directive that expands variables."""
    return quote(text.replace("$", "${dollar}"))


def quote_url(url: str) -> str:
    """Return a URL as one parameter. Its variables must have been validated."""
    return quote(re.sub(r"\$(?:\{(\w+)\}|(\w+))", _variable, url))


def _variable(match: re.Match[str]) -> str:
    name = match[1] or match[2]
    return f"${{{URL_VARIABLES.get(name, name)}}}"


def block(head: str, lines: Iterable[str]) -> Iterator[str]:
    """Yield a block directive."""
    yield f"{head} {{"
    yield from (f"  {line}" for line in lines)
    yield "}"


@cache
def lua_source(name: str) -> tuple[str, ...]:
    """Return the lines of one of this package's Lua files, in a scope of their own."""
    return ("do", *resources.files(__package__).joinpath(name).read_text().splitlines(), "end")


def digest(*values: object) -> str:
    """Return a name for values, which is the same in every process."""
    return hashlib.sha256(repr(values).encode()).hexdigest()[:16]
