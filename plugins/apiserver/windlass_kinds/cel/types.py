"""CEL's static types."""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cache
from typing import Any


@dataclass(frozen=True, slots=True)
class Type:
    """A type, such as `list(int)`. Types are equal if their names and parameters are."""

    name: str
    parameters: tuple[Type, ...] = ()
    fields: Mapping[str, Type] | None = field(default=None, compare=False)
    """The fields of an object, by the identifier that selects them."""
    max_size: int = field(default=0, compare=False)
    """The most characters or items that a value can have, for cost estimates."""
    min_bytes: int = field(default=2, compare=False)
    """The length of the shortest value in JSON, which limits how many values fit in a request."""
    read: Callable[[Any], Any] | None = field(default=None, compare=False)
    """Converts a JSON value to the CEL value. None if they are the same."""

    def __str__(self) -> str:
        return f"{self.name}({', '.join(map(str, self.parameters))})" if self.parameters else self.name

    @property
    def is_variable(self) -> bool:
        """Whether this stands for a type that is inferred, as `T` does in `list(T)`."""
        return self.name[0].isupper() and self.fields is None

    @property
    def is_dynamic(self) -> bool:
        """Whether the type is only known at run time."""
        return self.name in ("dyn", "any")


DYN, BOOL, INT, STRING, NULL = map(Type, ("dyn", "bool", "int", "string", "null"))


def list_of(item: Type) -> Type:
    """Return the type of a list."""
    return Type("list", (item,))


def map_of(key: Type, value: Type) -> Type:
    """Return the type of a map."""
    return Type("map", (key, value))


def optional_of(value: Type) -> Type:
    """Return the type of an optional value."""
    return Type("optional_type", (value,))


def object_of(name: str, /, **fields: Type | str) -> Type:
    """Return the type of an object."""
    typed = {
        key: parse_types(declared)[0] if isinstance(declared, str) else declared for key, declared in fields.items()
    }
    return Type(name, fields=typed)


@cache
def parse_types(text: str) -> tuple[Type, ...]:
    """Parse types that are separated by commas, such as `int, map(K, list(V))`."""
    levels: list[list[Type]] = [[]]
    for part in re.findall(r"[\w.]+|[()]", text):
        if part == "(":
            levels.append([])
        elif part == ")":
            parameters = tuple(levels.pop())
            levels[-1][-1] = Type(levels[-1][-1].name, parameters)
        else:
            levels[-1].append(Type(part))
    return tuple(levels[0])
