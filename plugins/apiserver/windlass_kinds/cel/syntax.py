"""Parse expressions by the cel-spec grammar, with optional values (`a.?b`, `a[?0]`, `[?a]`)."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, TypeVar

from windlass.caches import bounded_cache
from windlass_kinds.cel.errors import CompileError
from windlass_kinds.cel.library import MESSAGES, overloads_of
from windlass_kinds.cel.tokens import Token, tokenize
from windlass_kinds.cel.values import MAX_INT, MIN_INT, TYPE_NAMES

T = TypeVar("T")
MAX_LENGTH = 100_000
MAX_DEPTH = 100
"""Each level takes several frames of Python's stack."""
RESERVED = frozenset(
    {
        "true",
        "false",
        "null",
        "in",
        "as",
        "break",
        "const",
        "continue",
        "else",
        "for",
        "function",
        "if",
        "import",
        "let",
        "loop",
        "package",
        "namespace",
        "return",
        "var",
        "void",
        "while",
    }
)
_PRECEDENCE = {
    sign: level
    for level, signs in enumerate(("||", "&&", "== != < <= > >= in", "+ -", "* / %"))
    for sign in signs.split()
}
_MACROS: dict[str, dict[int, int]] = {
    **{name: {2: 1, 3: 2} for name in ("all", "exists", "exists_one", "existsOne")},
    **{name: {3: 2, 4: 2} for name in ("transformList", "transformMap", "transformMapEntry")},
    **{name: {2: 1} for name in ("filter", "optMap", "optFlatMap", "sortBy")},
    "map": {2: 1, 3: 1},
}
"""For each macro, the number of its variables by the number of its arguments."""


@dataclass(slots=True, eq=False)
class Node:
    """A part of an expression. It is never changed.

    | kind | value | parts |
    |---|---|---|
    | literal, name | the value or name | |
    | select, optional_select, has | the field | the operand |
    | call, method | the function, or an operator such as `_+_` | the arguments; the target of a method is the first |
    | list, map | | the items; keys and values in turn |
    | construct | the name of the type | the names of fields, as literals, and values in turn |
    | entry | | an optional item or value, as in `[?a]` |
    | loop, bind | the macro | the range or the bound value, an optional filter, and the body |
    """

    kind: str
    at: int
    value: Any = None
    parts: tuple[Node, ...] = ()
    variables: tuple[str, ...] = ()
    """Those that a macro declares."""
    flaw: str = ""
    """Why this is only accepted in a stored expression."""


def parse(source: str) -> Node:
    """Parse an expression. Raises CompileError."""
    if len(source) > MAX_LENGTH:
        raise CompileError("", 0, f"the expression is longer than {MAX_LENGTH} characters")
    return _parse_short(source) if len(source) < 1000 else _Parser(source).whole()


@bounded_cache(256, expansion=100)
def _parse_short(source: str) -> Node:
    """Parse with a cache: generated CRDs repeat their rules in every version, and wherever a type is used."""
    return _Parser(source).whole()


def _dotted_name(node: Node) -> str:
    if node.kind == "select" and node.parts[0].kind in ("name", "select"):
        return f"{_dotted_name(node.parts[0])}.{node.value}"
    return node.value if node.kind == "name" else ""


def _balanced(sign: str, terms: list[Node], positions: list[int]) -> Node:
    """Join the terms of `&&` or `||` in a balanced tree, so that a long chain is not nested deeply."""
    if len(terms) == 1:
        return terms[0]
    half = (len(terms) + 1) // 2
    sides = _balanced(sign, terms[:half], positions[: half - 1]), _balanced(sign, terms[half:], positions[half:])
    return Node("call", positions[half - 1], f"_{sign}_", sides)


class _Parser:
    """Recursive descent over the tokens."""

    def __init__(self, source: str) -> None:
        self._source = source
        self._tokens = tokenize(source)[::-1]
        self._token = self._tokens.pop()
        self._depth = 0

    def whole(self) -> Node:
        node = self._expression()
        if self._token.kind != "end":
            raise self._unexpected()
        return node

    def _unexpected(self) -> CompileError:
        return CompileError(self._source, self._token.at, f"Syntax error: mismatched input '{self._token.text}'")

    def _next(self) -> Token:
        token = self._token
        self._token = self._tokens.pop()
        return token

    def _take(self, text: str) -> bool:
        return self._token.text == text and bool(self._next())

    def _expect(self, text: str) -> None:
        if not self._take(text):
            raise self._unexpected()

    def _identifier(self) -> Token:
        if self._token.kind != "name":
            raise self._unexpected()
        return self._next()

    def _expression(self) -> Node:
        self._depth += 1
        if self._depth > MAX_DEPTH:
            raise CompileError(self._source, self._token.at, "the expression is nested too deeply")
        node = self._binary(0)
        at = self._token.at
        if self._take("?"):
            then = self._binary(0)
            self._expect(":")
            node = Node("call", at, "_?_:_", (node, then, self._expression()))
        self._depth -= 1
        return node

    def _binary(self, lowest: int) -> Node:
        node = self._unary()
        while _PRECEDENCE.get(self._token.text, -1) >= lowest:
            sign = self._token.text
            level = _PRECEDENCE[sign]
            terms = [node]
            positions: list[int] = []
            while self._token.text == sign and (not positions or sign in ("&&", "||")):
                positions.append(self._next().at)
                terms.append(self._binary(level + 1))
            node = (
                Node("call", positions[0], "@in", tuple(terms)) if sign == "in" else _balanced(sign, terms, positions)
            )
        return node

    def _unary(self) -> Node:
        first = self._token
        count = 0
        while first.text in ("!", "-") and self._token.text == first.text and not self._is_at_negative_number():
            self._next()
            count += 1
        node = self._member(self._primary())
        return Node("call", first.at, f"{first.text}_", (node,)) if count % 2 else node

    def _is_at_negative_number(self) -> bool:
        return self._token.text == "-" and type(self._tokens[-1].value) in (int, float)

    def _member(self, node: Node) -> Node:
        while True:
            at = self._token.at
            if self._take("."):
                node = self._selection(node, at)
            elif self._take("["):
                node = Node("call", at, "_[?_]" if self._take("?") else "_[_]", (node, self._expression()))
                self._expect("]")
            elif self._token.text == "{" and _dotted_name(node):
                node = self._construction(_dotted_name(node))
            else:
                return node

    def _construction(self, type_name: str) -> Node:
        at = self._next().at
        parts: list[Node] = []
        for key, value in self._sequence("}", self._entry):
            if key.kind != "name":
                raise CompileError(self._source, key.at, "Syntax error: a field name must be an identifier")
            parts += [Node("literal", key.at, key.value), value]
        return Node("construct", at, type_name, tuple(parts))

    def _selection(self, operand: Node, at: int) -> Node:
        is_optional = self._take("?")
        name = self._identifier().text
        flaw = "Syntax error: mismatched input 'in'" if name == "in" else ""
        if is_optional:
            return Node("optional_select", at, name, (operand,), flaw=flaw)
        if self._token.text == "(":
            return self._method(operand, name)
        node = Node("select", at, name, (operand,), flaw=flaw)
        dotted = _dotted_name(node) if name[0].isupper() else ""
        if dotted in MESSAGES and self._token.text == "{":
            return self._message(dotted)
        return Node("name", at, dotted) if dotted in TYPE_NAMES else node

    def _method(self, target: Node, name: str) -> Node:
        at, arguments, flaw = self._arguments()
        qualified = f"{target.value}.{name}" if target.kind == "name" else ""
        if overloads_of(qualified, len(arguments), is_method=False):
            return Node("call", at, qualified, arguments, flaw=flaw)
        if qualified == "cel.bind" and len(arguments) == 3:
            return Node("bind", at, name, arguments[1:], self._variables(arguments[:1]), flaw)
        count = _MACROS.get(name, {}).get(len(arguments))
        if count is None:
            return Node("method", at, name, (target, *arguments), flaw=flaw)
        if (name, count) == ("existsOne", 1):
            flaw = "undeclared reference to 'existsOne' with one variable: use exists_one"
        flaw = flaw or arguments[0].flaw or arguments[count - 1].flaw
        return Node("loop", at, name, (target, *arguments[count:]), self._variables(arguments[:count]), flaw)

    def _variables(self, arguments: tuple[Node, ...]) -> tuple[str, ...]:
        names: list[str] = []
        for argument in arguments:
            if argument.kind != "name":
                raise CompileError(self._source, argument.at, "argument must be a simple name")
            if argument.value in names:
                raise CompileError(self._source, argument.at, f"duplicate variable name: {argument.value}")
            names.append(argument.value)
        return tuple(names)

    def _message(self, name: str) -> Node:
        """Parse a message such as `google.protobuf.Duration{seconds: 1}`, as a call with each field as an argument."""
        at = self._next().at
        fields = {field: Node("literal", at, default) for field, default in MESSAGES[name].items()}
        for key, value in self._sequence("}", self._entry):
            if key.kind != "name" or key.value not in fields:
                raise CompileError(self._source, key.at, f"undefined field '{key.value}'")
            fields[key.value] = value
        return Node("call", at, f"{name}{{}}", tuple(fields.values()))

    def _primary(self) -> Node:
        at = self._token.at
        if self._token.kind == "literal" or self._is_at_negative_number():
            value = -self._token.value if self._take("-") else self._token.value
            is_too_large = type(value) is int and not MIN_INT <= value <= MAX_INT
            return Node("literal", at, value, flaw=self._next().flaw or ("invalid int literal" if is_too_large else ""))
        if self._take("("):
            node = self._expression()
            self._expect(")")
            return node
        if self._take("["):
            return Node("list", at, None, tuple(self._sequence("]", self._item)))
        if self._take("{"):
            return Node("map", at, None, tuple(part for entry in self._sequence("}", self._entry) for part in entry))
        self._take(".")
        name = self._identifier().text
        if self._token.text != "(":
            return Node(
                "name",
                at,
                name,
                flaw=f"reserved identifier: {name}" if name in RESERVED or name == "__result__" else "",
            )
        at, arguments, flaw = self._arguments()
        if name != "has" or len(arguments) != 1:
            return Node("call", at, name, arguments, flaw=flaw)
        if arguments[0].kind not in ("select", "optional_select"):
            raise CompileError(self._source, arguments[0].at, "invalid argument to has() macro")
        flaw = flaw if arguments[0].kind == "select" else "invalid argument to has() macro"
        return Node("has", at, arguments[0].value, arguments[0].parts, flaw=flaw)

    def _arguments(self) -> tuple[int, tuple[Node, ...], str]:
        """Return the position of the parenthesis, the arguments, and the flaw of a trailing comma."""
        at = self._next().at
        arguments: list[Node] = []
        while not self._take(")"):
            if arguments:
                self._expect(",")
                if self._take(")"):
                    return at, tuple(arguments), "Syntax error: mismatched input ')'"
            arguments.append(self._expression())
        return at, tuple(arguments), ""

    def _sequence(self, end: str, element: Callable[[], T]) -> list[T]:
        elements: list[T] = []
        if self._take(","):
            self._expect(end)
            return elements
        while not self._take(end):
            elements.append(element())
            if self._token.text != end:
                self._expect(",")
        return elements

    def _item(self) -> Node:
        at = self._token.at
        return Node("entry", at, None, (self._expression(),)) if self._take("?") else self._expression()

    def _entry(self) -> tuple[Node, Node]:
        is_optional = self._take("?")
        key = self._expression()
        self._expect(":")
        value = self._expression()
        return key, Node("entry", value.at, None, (value,)) if is_optional else value
