"""Declare functions by their signatures. The type checker and the evaluator use the same declarations.

declare("size(list(T)) -> int", len)

@overload("charAt(int) -> string", on="string")
def _char_at(text, index): ...
"""

import re
from collections.abc import Callable, Sequence
from enum import Enum, auto
from typing import Any, NamedTuple, NoReturn, TypeVar

from windlass_kinds.cel.errors import EvaluationError, no_overload
from windlass_kinds.cel.types import Type, parse_types
from windlass_kinds.cel.values import static_name

Function = TypeVar("Function", bound=Callable[..., Any])


class Use(Enum):
    """When an overload can be used."""

    ALWAYS = auto()
    DYNAMIC = auto()
    """The type checker does not know it, so a new expression can only reach it with a value of the type `dyn`."""
    LEGACY = auto()
    """Only in a stored expression with a type error."""


class Overload(NamedTuple):
    """One signature of a function. The target of a method is its first parameter."""

    name: str
    is_method: bool
    parameters: tuple[Type, ...]
    result: Type
    run: Callable[..., Any] | None
    """None if the compiler implements it."""
    is_generic: bool
    use: Use


FUNCTIONS: dict[str, list[Overload]] = {}


def declare(signature: str, run: Callable[..., Any] | None, *, on: str = "", use: Use = Use.ALWAYS) -> None:
    """Declare a function, or a method `on` a type. A capital letter is a type variable."""
    name, _, rest = signature.partition("(")
    parameters, _, result = rest.rpartition(") -> ")
    is_generic = re.search(r"\b[A-Z]\b", on + " " + rest) is not None
    types = parse_types(on) + parse_types(parameters)
    FUNCTIONS.setdefault(name, []).append(Overload(name, bool(on), types, parse_types(result)[0], run, is_generic, use))


def overload(*signatures: str, on: str = "") -> Callable[[Function], Function]:
    """Declare the decorated function under each of these signatures."""

    def register(run: Function) -> Function:
        for signature in signatures:
            declare(signature, run, on=on)
        return run

    return register


def overloads_of(name: str, count: int, *, is_method: bool) -> list[Overload]:
    """Return the overloads that take this many arguments, including the target."""
    return [
        candidate
        for candidate in FUNCTIONS.get(name, ())
        if candidate.is_method is is_method and len(candidate.parameters) == count
    ]


def succeeds(parse: Callable[..., Any]) -> Callable[..., bool]:
    """Return a function that reports whether `parse` accepts its arguments."""

    def predicate(*arguments: Any) -> bool:
        try:
            parse(*arguments)
        except EvaluationError:
            return False
        return True

    return predicate


class Dispatch(dict[tuple[type, ...], Callable[..., Any]]):
    """The implementation of a call for the classes of its arguments.

    If there is none, one that raises EvaluationError.
    """

    def __init__(self, name: str, overloads: Sequence[Overload]) -> None:
        super().__init__()
        self.name = name
        self._overloads = overloads

    def __missing__(self, classes: tuple[type, ...]) -> Callable[..., Any]:
        names = [static_name(kind) for kind in classes]
        for candidate in self._overloads:
            pairs = zip(candidate.parameters, names, strict=True)
            if candidate.run is not None and all(wanted.is_variable or wanted.name == name for wanted, name in pairs):
                self[classes] = candidate.run
                return candidate.run
        signature = f"{self.name}({', '.join(names)})"

        def fail(*_arguments: Any) -> NoReturn:
            raise no_overload(signature)

        self[classes] = fail  # a loop may repeat the call, and searching the overloads costs more than it is charged
        return fail
