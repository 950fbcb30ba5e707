"""Parses a router's rule, in the syntax of Traefik 2 or 3."""

import ast
import re
from itertools import product
from typing import NamedTuple

from windlass_compose.names import SUBDOMAIN

MAX_LENGTH = 4000
MAX_MATCHES = 100
ANY_HOST = (".+", ".*", "^.+$", "^.*$", "{host:.+}", "{any:.+}")
_PATH = re.compile(r"/[\w/.~@:,=-]{0,200}", re.ASCII)
_TOKEN = re.compile(r"`([^`]*)`|\"([^\"\\]*)\"|&&|\|\||\s")


class RouterError(Exception):
    """Why a router cannot be translated, and what to do."""


class Match(NamedTuple):
    """The requests for one path of one host. An empty `host` stands for all hosts that nothing else names."""

    host: str = ""
    path: str = "/"
    is_exact: bool = False

    @property
    def has_path(self) -> bool:
        """Whether it matches only some paths."""
        return self.path != "/" or self.is_exact


def parse_rule(rule: str) -> list[Match]:
    """Return the alternatives of a rule. Raises RouterError."""
    if len(rule) > MAX_LENGTH:
        raise RouterError(f"its rule has more than {MAX_LENGTH} characters; split it")
    try:
        # With other quotes and operators, a rule is a Python expression. It is only parsed.
        tree = ast.parse(_TOKEN.sub(_as_python, rule).strip(), mode="eval")
        return list(dict.fromkeys(_matches(tree.body)))
    except SyntaxError, ValueError, RecursionError, MemoryError:
        raise RouterError("write its `rule` with only Host, Path, PathPrefix, && and ||") from None


def _as_python(token: re.Match[str]) -> str:
    if token.lastindex:  # a quoted string
        return repr(token[token.lastindex])
    return {"&&": " and ", "||": " or "}.get(token[0], " ")


def _matches(node: ast.expr) -> list[Match]:
    match node:
        case ast.BoolOp(ast.Or(), operands):
            return _limited([alternative for operand in operands for alternative in _matches(operand)])
        case ast.BoolOp(ast.And(), operands):
            found = [Match()]
            for operand in operands:
                found = _limited([_both(*pair) for pair in product(found, _matches(operand))])
            return found
        case ast.Call(ast.Name(matcher), [_, *_] as arguments, []):
            texts = [argument.value for argument in arguments if isinstance(argument, ast.Constant)]
            if len(texts) == len(arguments):
                return _limited([_match(matcher, str(text)) for text in texts])
    raise SyntaxError


def _limited(matches: list[Match]) -> list[Match]:
    if len(matches) > MAX_MATCHES:
        raise RouterError(f"its rule has more than {MAX_MATCHES} combinations of hosts and paths; split it")
    return matches


def _both(left: Match, right: Match) -> Match:
    """Return the match for `left && right`. Raises RouterError."""
    if (left.host and right.host) or (left.has_path and right.has_path):
        raise RouterError("its rule requires two hosts or two paths at once; join them with ||")
    with_path = right if right.has_path else left
    return with_path._replace(host=left.host or right.host)


def _match(matcher: str, text: str) -> Match:
    kind = matcher.lower()
    host = text.lower().removesuffix(".")
    if kind in ("host", "hostheader") and SUBDOMAIN.fullmatch(host) and not host.rpartition(".")[2].isdecimal():
        return Match(host)
    if kind in ("path", "pathprefix") and _PATH.fullmatch(text) and not re.search(r"//|/\.\.?(/|$)", text):
        return Match("", text, kind == "path")
    if kind == "hostregexp" and text in ANY_HOST:
        return Match()
    raise RouterError(f"the ingress cannot match {matcher}({text[:80]!r}); use DNS names and plain paths")
