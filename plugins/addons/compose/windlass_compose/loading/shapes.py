"""The building blocks of the specification. A shape knows four things about the value of a key.

1. `read` checks a file's value and expands its short syntax. It lets any key be empty, since an override may do that.
2. `merge` applies an override to what was read before. It changes neither argument.
3. `check` rejects what is still empty or missing after the merge.
4. `render` adds defaults and omits zero values, as Compose's JSON does.
"""

import difflib
import json
import posixpath
import re
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, field
from typing import Any

from windlass_compose.loading.scalars import Timestamp
from windlass_compose.loading.session import InvalidKeyError, Keys, Session, blaming, dotted, shown
from windlass_compose.loading.values import expected

MAX_NAME_LENGTH = 255


@dataclass(frozen=True, slots=True)
class Context:
    """What reading a file needs."""

    session: Session
    directory: str

    def absolute(self, path: str) -> str:
        """Resolve a path against the file's directory. Without local files it stays as it is."""
        source = self.session.source
        if source.files is None or path.startswith("/"):
            return path
        home = source.variables.get("HOME")
        if home and path.startswith("~"):
            return clean_path(f"{home}/{path[1:]}")
        return clean_path(f"{self.directory}/{path}")

    def warn(self, keys: Keys, message: str) -> None:
        """Record a warning about a key."""
        self.session.warn(f"{dotted(keys)}: {message}")


def clean_path(path: str) -> str:
    """Remove `.`, `..` and repeated slashes."""
    return posixpath.normpath(re.sub("^/+", "/", path))


Expander = Callable[[Any, Keys, Context], Any]
"""Returns the long syntax of a value, or the value itself. Raises ValueError."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Shape:
    """Any value, as under an `x-` key."""

    expand: Expander | None = None
    nullable: bool = False
    keeps_zero: bool = False
    """Whether 0, false, '' and an empty collection differ from a missing key."""
    replaces: bool = False
    """Whether an override replaces the whole value."""

    def read(self, value: Any, keys: Keys, context: Context) -> Any:
        """Return the long form of a value. Raises InvalidKeyError."""
        if value is None:
            return None
        with blaming(keys):
            if self.expand:
                value = self.expand(value, keys, context)
            return self.convert(value, keys, context)

    def convert(self, value: Any, keys: Keys, context: Context) -> Any:
        """Check a value in long syntax and read its members. Raises ValueError."""
        if isinstance(value, dict):
            return {key: self.read(member, (*keys, key), context) for key, member in value.items()}
        if isinstance(value, list):
            return [self.read(item, keys, context) for item in value]
        return value.text if isinstance(value, Timestamp) else value

    def merge(self, earlier: Any, later: Any) -> Any:
        """Return the value that results from an override."""
        if self.replaces or earlier is None:
            return later
        return earlier if later is None else self.combine(earlier, later)

    def combine(self, earlier: Any, later: Any) -> Any:
        """Merge two values that are not empty."""
        if isinstance(earlier, dict) and isinstance(later, dict):
            return earlier | {key: self.member(key).merge(earlier.get(key), value) for key, value in later.items()}
        if isinstance(earlier, list) and isinstance(later, list):
            known = set(map(_content, earlier))
            return earlier + [item for item in later if _content(item) not in known]
        return later

    def member(self, key: str | int) -> Shape:  # noqa: ARG002
        """Return the shape of a member."""
        return ANYTHING

    def check(self, value: Any, keys: Keys) -> None:
        """Reject empty and missing keys. Raises InvalidKeyError."""
        if value is None and not self.nullable:
            raise InvalidKeyError(keys, "has no value; give it one or remove it")
        if isinstance(value, dict | list) and self is not ANYTHING:
            members = value.items() if isinstance(value, dict) else enumerate(value)
            for key, member in members:
                self.member(key).check(member, (*keys, key))

    def render(self, value: Any) -> Any:
        """Return a copy of a value for the model."""
        if isinstance(value, dict):
            return {key: self.member(key).render(member) for key, member in value.items()}
        if isinstance(value, list):
            return [self.member(0).render(item) for item in value]
        return value


ANYTHING = Shape(nullable=True, keeps_zero=True)


def _content(value: Any) -> Hashable:
    """Return a key for comparing list items. The tuple keeps the number 1 apart from the string "1"."""
    return value if isinstance(value, str) else (json.dumps(value, sort_keys=True),)


@dataclass(frozen=True, slots=True)
class Scalar(Shape):
    """A value that one function converts."""

    converter: Callable[[Any], Any]

    def convert(self, value: Any, keys: Keys, context: Context) -> Any:  # noqa: ARG002
        """Convert the value."""
        return self.converter(value)


@dataclass(frozen=True, slots=True)
class ListOf(Shape):
    """A list. An override appends the items that are new."""

    item: Shape
    identity: Callable[[Any], Hashable] | None = None
    """An item replaces an earlier one with the same identity."""
    rejects_repeats: bool = False

    def convert(self, value: Any, keys: Keys, context: Context) -> Any:
        """Read the items. One of them may expand to several, as a range of ports does."""
        if not isinstance(value, list):
            raise expected("a list, with `- ` before each item", value)
        items = []
        for index, written in enumerate(value):
            item = self.item.read(written, (*keys, index), context)
            if item is None:
                raise InvalidKeyError((*keys, index), "has no value; give it one or remove it")
            items += item if isinstance(item, list) else [item]
        if self.rejects_repeats and len(set(map(_content, items))) < len(items):
            raise ValueError("has the same item twice; remove one")
        return self._distinct(items)

    def combine(self, earlier: Any, later: Any) -> Any:
        """Append the later items."""
        return self._distinct(earlier + later) if self.identity else Shape.combine(self, earlier, later)

    def member(self, key: str | int) -> Shape:  # noqa: ARG002
        """Return the shape of the items."""
        return self.item

    def _distinct(self, items: list[Any]) -> list[Any]:
        return list({self.identity(item): item for item in items}.values()) if self.identity else items


@dataclass(frozen=True, slots=True)
class MapOf(Shape):
    """A mapping whose keys the user chooses."""

    value: Shape
    has_names: bool = False
    """Whether the keys name services or resources."""

    def convert(self, value: Any, keys: Keys, context: Context) -> Any:
        """Read the values."""
        if not isinstance(value, dict):
            raise expected("a mapping", value)
        for key in value:
            if self.has_names and not re.fullmatch("[a-zA-Z0-9._-]+", key):
                raise InvalidKeyError((*keys, key), "a name may have only letters, digits, `.`, `_` and `-`")
            if self.has_names and len(key) > MAX_NAME_LENGTH:
                raise InvalidKeyError((*keys, key), f"a name may have at most {MAX_NAME_LENGTH} characters; shorten it")
        return {key: self.value.read(member, (*keys, key), context) for key, member in value.items()}

    def member(self, key: str | int) -> Shape:  # noqa: ARG002
        """Return the shape of the values."""
        return self.value


class Listed(dict[str, Any]):
    """A mapping that Compose holds as a list of `NAME=value`. `!reset` cannot remove a single entry of it."""


class Assignments(MapOf):
    """A mapping that may be written as a list, and that a merge turns into one."""

    def convert(self, value: Any, keys: Keys, context: Context) -> Any:
        """Read the values."""
        if isinstance(value, dict) and not isinstance(value, Listed) and "" in value:
            raise ValueError("a name is empty; correct or remove it")
        converted = MapOf.convert(self, value, keys, context)
        return Listed(converted) if isinstance(value, Listed) else converted

    def combine(self, earlier: Any, later: Any) -> Any:
        """Merge by name."""
        return Listed(earlier | later)


@dataclass(frozen=True, slots=True)
class Record(Shape):
    """A mapping with fixed keys, and `x-` keys."""

    fields: Mapping[str, Shape]
    required: tuple[str, ...] = ()
    defaults: Mapping[str, Any] = field(default_factory=dict)
    finish: Callable[[dict[str, Any]], Any] | None = None
    """Turns the rendered mapping into its form in the model."""
    keeps_zero: bool = field(default=True, kw_only=True)

    def convert(self, value: Any, keys: Keys, context: Context) -> Any:
        """Read the fields."""
        if isinstance(value, list) and self.expand:
            return [self.convert(item, keys, context) for item in value]
        if not isinstance(value, dict):
            raise expected("a mapping", value)
        for key in value:
            if key not in self.fields and not key.startswith("x-"):
                raise InvalidKeyError((*keys, key), f"unknown key; {self._advice(key)}")
        return {key: self.member(key).read(member, (*keys, key), context) for key, member in value.items()}

    def read(self, value: Any, keys: Keys, context: Context) -> Any:
        """Return the long form of a value. Only short syntax may expand to a list."""
        if isinstance(value, list):
            raise InvalidKeyError(keys, str(expected("a mapping", value)))
        return Shape.read(self, value, keys, context)

    def member(self, key: str | int) -> Shape:
        """Return the shape of a field."""
        return self.fields.get(str(key), ANYTHING)

    def check(self, value: Any, keys: Keys) -> None:
        """Reject empty and missing fields."""
        Shape.check(self, value, keys)
        for key in self.required:
            if value is not None and key not in value:
                raise InvalidKeyError(keys, f"the key `{key}` is missing; add it")

    def render(self, value: Any) -> Any:
        """Return the fields that are not zero, with the defaults."""
        if value is None:
            return None
        rendered = {}
        for key, member in {**self.defaults, **value}.items():
            shape = self.member(key)
            is_zero = not member and (member is None or not shape.keeps_zero)
            if not is_zero or key in self.defaults or shape is ANYTHING:
                rendered[key] = shape.render(member)
        return self.finish(rendered) if self.finish else rendered

    def _advice(self, key: str) -> str:
        similar = difflib.get_close_matches(shown(key), self.fields, n=1)
        return f"did you mean `{similar[0]}`?" if similar else "check its indentation, or start it with `x-`"
