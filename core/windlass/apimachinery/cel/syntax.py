"""Parse expressions by the cel-spec grammar, with optional selection (`a.?b`, `a[?0]`)."""

import re
from dataclasses import dataclass
from typing import Any, NamedTuple

from windlass.apimachinery.cel.errors import CompileError

MAX_LENGTH = 64 * 1024
MAX_DEPTH = 60
_TOKEN = re.compile(
    r"""(?P<space>(?:[ \t\r\n\f]|//[^\n]*)+)
      | (?P<float>\d+\.\d+(?:[eE][+-]?\d+)?|\d+[eE][+-]?\d+|\.\d+(?:[eE][+-]?\d+)?)
      | (?P<int>0x[0-9a-fA-F]+|\d+)(?P<unsigned>[uU])?
      | (?P<prefix>[rRbB]{0,2})(?P<string>\"\"\"(?s:.*?)(?<!\\)\"\"\"|'''(?s:.*?)(?<!\\)'''|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*')
      | (?P<name>[A-Za-z_][A-Za-z0-9_]*)
      | (?P<sign>&&|\|\||==|!=|<=|>=|[-+*/%!<>?:.,(){}\[\]])""",
    re.VERBOSE,
)
_ESCAPE = re.compile(r"\\(?:x([0-9a-fA-F]{2})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8})|([0-3][0-7]{2})|(.))", re.DOTALL)
_LETTERS = {"n": "\n", "t": "\t", "r": "\r", "a": "\a", "b": "\b", "f": "\f", "v": "\v"}
_CONSTANTS = {"true": True, "false": False, "null": None}
BINARY = ({"||"}, {"&&"}, {"==", "!=", "<", "<=", ">", ">=", "in"}, {"+", "-"}, {"*", "/", "%"})
"""The binary operators, from the lowest precedence to the highest."""


@dataclass(frozen=True, slots=True)
class Node:
    """A part of an expression. `kind`: literal, name, select, index, call, list, map.

    `value`: the literal, or the name of what is selected or called. `parts`: of a select or index the operand first; of a
    call its target first (None for a plain function); of a map keys and values in turn. `optional`: `.?` or `[?`.
    """

    kind: str
    at: int
    value: Any = None
    parts: tuple["Node | None", ...] = ()
    optional: bool = False


class _Token(NamedTuple):
    kind: str
    text: str
    value: Any
    at: int


def parse(source: str) -> Node:
    """Parse an expression. Raises CompileError."""
    if len(source) > MAX_LENGTH:
        raise CompileError("", 0, f"the expression is longer than {MAX_LENGTH} characters")
    return _Parser(source).whole()


def _tokens(source: str) -> list[_Token]:
    found, position = [], 0
    while position < len(source):
        matched = _TOKEN.match(source, position)
        if matched is None:
            raise CompileError(source, position, f"Syntax error: token recognition error at: '{source[position]}'")
        token = _token(matched)
        if token is not None:
            found.append(token)
        position = matched.end()
    return [*found, _Token("end", "<EOF>", None, len(source))]


def _token(matched: re.Match[str]) -> _Token | None:
    text, at = matched.group(), matched.start()
    if matched["space"]:
        return None
    if matched["float"]:
        return _Token("literal", text, float(text), at)
    if matched["int"]:
        return _Token("literal", text, int(matched["int"], 0 if "x" in text else 10), at)
    if matched["string"]:
        return _Token("literal", text, _unquoted(matched["prefix"].lower(), matched["string"]), at)
    return _Token("name" if matched["name"] else "sign", text, None, at)


def _unquoted(prefix: str, quoted: str) -> str | bytes:
    marks = 3 if quoted[:3] in ('"""', "'''") else 1
    text = quoted[marks:-marks]
    if "r" not in prefix:
        text = _ESCAPE.sub(_unescaped, text)
    return text.encode() if "b" in prefix else text


def _unescaped(matched: re.Match[str]) -> str:
    code = matched[1] or matched[2] or matched[3]
    if code:
        return chr(int(code, 16))
    return chr(int(matched[4], 8)) if matched[4] else _LETTERS.get(matched[5], matched[5])


class _Parser:
    """Recursive descent over the tokens."""

    def __init__(self, source: str) -> None:
        self._source = source
        self._tokens = _tokens(source)
        self._next = 0
        self._depth = 0

    def whole(self) -> Node:
        node = self._expression()
        if self._token.kind != "end":
            raise self._unexpected()
        return node

    @property
    def _token(self) -> _Token:
        return self._tokens[self._next]

    def _unexpected(self) -> CompileError:
        return CompileError(self._source, self._token.at, f"Syntax error: mismatched input '{self._token.text}'")

    def _take(self, text: str) -> bool:
        if self._token.text == text and self._token.kind != "literal":
            self._next += 1
            return True
        return False

    def _expect(self, text: str) -> None:
        if not self._take(text):
            raise self._unexpected()

    def _expression(self) -> Node:
        self._depth += 1
        if self._depth > MAX_DEPTH:
            raise CompileError(self._source, self._token.at, "the expression is nested too deeply")
        node, at = self._binary(0), self._token.at
        if self._take("?"):
            then = self._binary(0)
            self._expect(":")
            node = Node("call", at, "?:", (None, node, then, self._expression()))
        self._depth -= 1
        return node

    def _binary(self, level: int) -> Node:
        if level == len(BINARY):
            return self._unary()
        node = self._binary(level + 1)
        while self._token.text in BINARY[level] and self._token.kind != "literal":
            token = self._token
            self._next += 1
            node = Node("call", token.at, token.text, (None, node, self._binary(level + 1)))
        return node

    def _unary(self) -> Node:
        token = self._token
        if token.kind == "sign" and token.text in ("!", "-"):
            self._next += 1
            self._depth += 1
            if self._depth > MAX_DEPTH:
                raise CompileError(self._source, token.at, "the expression is nested too deeply")
            operand = self._unary()
            self._depth -= 1
            if token.text == "-" and operand.kind == "literal" and type(operand.value) in (int, float):
                return Node("literal", token.at, -operand.value)
            return Node("call", token.at, f"{token.text}_", (None, operand))
        return self._member(self._primary())

    def _member(self, node: Node) -> Node:
        while True:
            at = self._token.at
            if self._take("."):
                optional = self._take("?")
                name = self._name()
                if not optional and self._take("("):
                    node = Node("call", at, name, (node, *self._list(")")))
                else:
                    node = Node("select", at, name, (node,), optional)
            elif self._take("["):
                optional = self._take("?")
                node = Node("index", at, None, (node, self._expression()), optional)
                self._expect("]")
            else:
                return node

    def _name(self) -> str:
        token = self._token
        if token.kind != "name":
            raise self._unexpected()
        self._next += 1
        return token.text

    def _primary(self) -> Node:
        token = self._token
        if token.kind == "literal":
            self._next += 1
            return Node("literal", token.at, token.value)
        if self._take("("):
            node = self._expression()
            self._expect(")")
            return node
        if self._take("["):
            return Node("list", token.at, None, tuple(self._list("]")))
        if self._take("{"):
            return Node("map", token.at, None, tuple(self._entries()))
        self._take(".")
        name = self._name()
        if name in _CONSTANTS:
            return Node("literal", token.at, _CONSTANTS[name])
        return (
            Node("call", token.at, name, (None, *self._list(")"))) if self._take("(") else Node("name", token.at, name)
        )

    def _list(self, end: str) -> list[Node]:
        items: list[Node] = []
        while not self._take(end):
            if items:
                self._expect(",")
                if self._take(end):
                    break
            items.append(self._expression())
        return items

    def _entries(self) -> list[Node]:
        parts: list[Node] = []
        while not self._take("}"):
            if parts:
                self._expect(",")
                if self._take("}"):
                    break
            parts.append(self._expression())
            self._expect(":")
            parts.append(self._expression())
        return parts
