"""Split an expression into tokens, and decode its literals."""

import re
from math import isinf
from typing import Any, NamedTuple

from windlass_kinds.cel.errors import CompileError
from windlass_kinds.cel.values import MAX_UINT, Uint

_TOKEN = re.compile(
    r"""(?P<space>(?:[ \t\r\n\f]|//[^\n]*)+)
      | (?P<float>\d*\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+)
      | (?P<int>(?:0x[0-9a-fA-F]+|\d+)[uU]?)
      | (?P<raw>(?:[bB]?[rR]|[rR][bB])(?:\"\"\".*?\"\"\"|'''.*?'''|"[^"\n\r]*"|'[^'\n\r]*'))
      | (?P<string>[bB]?(?:\"\"\"(?:\\.|[^\\])*?\"\"\"|'''(?:\\.|[^\\])*?'''"""
    r"""|"(?:\\.|[^"\\\n\r])*"|'(?:\\.|[^'\\\n\r])*'))
      | (?P<name>[A-Za-z_][A-Za-z0-9_]*)
      | (?P<sign>&&|\|\||==|!=|<=|>=|[-+*/%!<>?:.,(){}\[\]])
      | (?P<other>.)""",
    re.VERBOSE | re.ASCII | re.DOTALL,
)
_ESCAPE = re.compile(r"\\([xX][0-9a-fA-F]{2}|u[0-9a-fA-F]{4}|U[0-9a-fA-F]{8}|[0-3][0-7]{2}|.)", re.DOTALL)
_LETTERS = dict(zip("abfnrtv\\'\"`?", "\a\b\f\n\r\t\v\\'\"`?", strict=True))
_CONSTANTS = {"true": True, "false": False, "null": None}
_MAX_DIGITS = 100
"""Longer numbers are out of range, and slow to convert."""


class Token(NamedTuple):
    """`kind` is literal, name, sign or end. `flaw` is why a literal is only accepted in a stored expression."""

    kind: str
    text: str
    at: int
    value: Any = None
    flaw: str = ""


def tokenize(source: str) -> list[Token]:
    """Return the tokens of an expression, and a last one of the kind `end`. Raises CompileError."""
    tokens = []
    for found in _TOKEN.finditer(source):
        kind = found.lastgroup or ""
        text = found[0]
        at = found.start()
        if kind == "other":
            raise CompileError(source, at, f"Syntax error: token recognition error at: '{text}'")
        if text in _CONSTANTS:
            tokens.append(Token("literal", text, at, _CONSTANTS[text]))
        elif kind in ("name", "sign"):
            tokens.append(Token(kind, text, at))
        elif kind != "space":
            tokens.append(Token("literal", text, at, *(_number if kind in ("int", "float") else _string)(kind, text)))
    return [*tokens, Token("end", "<EOF>", len(source))]


def _number(kind: str, text: str) -> tuple[int | float, str]:
    if kind == "float":
        return float(text), "invalid double literal" if isinf(float(text)) else ""
    value = int(text.rstrip("uU")[:_MAX_DIGITS], 16 if "x" in text else 10)
    if text[-1] in "uU":
        return Uint(value), "invalid uint literal" if value > MAX_UINT else ""
    return value, ""  # its range depends on a sign before it


def _string(kind: str, text: str) -> tuple[str | bytes, str]:
    quoted = text.lstrip("bBrR")
    prefix = text.removesuffix(quoted).lower()
    marks = 3 if quoted[:3] in ('"""', "'''") else 1
    body = re.sub("\r\n?", "\n", quoted[marks:-marks])
    is_bytes = "b" in prefix
    flaws = ["Syntax error: the prefix of raw bytes is 'br'"] if prefix == "rb" else []

    def unescaped(found: re.Match[str]) -> str:
        escape = found[1]
        if len(escape) > 1:
            code = int(escape, 8) if escape.isdecimal() else int(escape[1:], 16)
            if not (is_bytes and escape[0] in "uU") and code <= 0x10FFFF and not 0xD800 <= code <= 0xDFFF:
                return chr(code)
        elif escape in _LETTERS:
            return _LETTERS[escape]
        flaws.append(f"Syntax error: invalid escape sequence '{found[0]}'")
        return found[1]

    # In bytes, an escape stands for one byte, and so does each character of Latin-1.
    body = body.encode().decode("latin-1") if is_bytes else body
    body = body if kind == "raw" else _ESCAPE.sub(unescaped, body)
    return body.encode("latin-1") if is_bytes else body, flaws[0] if flaws else ""
