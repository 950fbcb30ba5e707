"""Parses WWW-Authenticate headers (RFC 9110). Pure."""

import re
from collections.abc import Iterable

_TOKEN = r"[\w!#$%&'*+.^`|~-]+"  # noqa: S105 - the grammar's term
_PART = re.compile(rf'({_TOKEN})(?:\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^,\s]*)))?')


def parse_challenges(headers: Iterable[str]) -> dict[str, dict[str, str]]:
    """Return the parameters of each scheme. The names of both are in lower case."""
    challenges: dict[str, dict[str, str]] = {}
    parameters: dict[str, str] = {}
    for part in _PART.finditer(",".join(headers)):
        name, in_quotes, bare = part.groups()
        if in_quotes is None and bare is None:
            parameters = challenges.setdefault(name.lower(), {})
        else:
            parameters.setdefault(name.lower(), bare if in_quotes is None else re.sub(r"\\(.)", r"\1", in_quotes))
    return challenges
