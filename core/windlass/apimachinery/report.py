"""Collect the errors and unknown fields of a decoding. Paths become text only when there is something to report."""

from typing import Any

from windlass.apimachinery.field_errors import TYPE_INVALID
from windlass.errors import FieldError, TooLargeError

MAX_FINDINGS = 100
MAX_DEFAULT_BYTES = 1536 * 1024
"""The most that defaults may add to an object, as JSON. No store accepts a larger object."""

Node = tuple[Any, Any] | None
"""A path in the object: (parent's path, step). A step is a field name, a list index, or `(key,)` in a free map."""

DROP: Any = object()
"""What a decoder returns for a value that cannot be kept; its field is then left out."""

_JSON_TYPES = {dict: "object", list: "array", str: "string", bool: "bool", int: "number", float: "number"}


def path_of(node: Node) -> str:
    """Format a path as `spec.containers[0].image`. The root is the empty string."""
    steps: list[str] = []
    while node is not None:
        node, step = node
        if isinstance(step, str):
            steps.append(f".{step}")
        else:
            steps.append(f"[{step[0] if isinstance(step, tuple) else step}]")
    return "".join(reversed(steps)).removeprefix(".")


class Report:
    """Collects unknown fields and errors, at most MAX_FINDINGS of each. `root` is the name of the decoded type.

    `trusted` is a part of the input that comes from the store. An `often_equal` field with that value is only copied.
    `is_partial` marks an applied configuration, for which a schema's hooks do not run.
    `free_default_bytes` is what defaults may still add.
    """

    __slots__ = ("errors", "free_default_bytes", "is_partial", "root", "trusted", "unknown")

    def __init__(self, root: str) -> None:
        self.root = root
        self.trusted: Any = None
        self.is_partial = False
        self.free_default_bytes: float = MAX_DEFAULT_BYTES
        self.errors: list[FieldError] = []
        self.unknown: list[str] = []

    def count_default(self, size: int) -> None:
        """Count a default before it is copied. Raises 413: a list of empty items multiplies its size."""
        self.free_default_bytes -= size
        if self.free_default_bytes < 0:
            raise TooLargeError(
                f"{self.root or 'the object'} is too large: the defaults of its schema add more than "
                f"{MAX_DEFAULT_BYTES} bytes; use fewer list items or smaller defaults"
            )

    def add_unknown(self, node: Node) -> None:
        """Record a field that no schema declares."""
        if len(self.unknown) < MAX_FINDINGS:
            self.unknown.append(path_of(node))

    def add(self, error: FieldError) -> None:
        """Record an error."""
        if len(self.errors) < MAX_FINDINGS:
            self.errors.append(error)

    def mistyped(self, value: Any, node: Node, wanted: str) -> Any:
        """Record a value of the wrong JSON type, with the message of Kubernetes' decoder, and return DROP."""
        found = _JSON_TYPES.get(type(value), "null")
        if found == "number" and (wanted.startswith("int") or wanted == "intstr"):
            found = f"number {str(value)[:40]}"
        path = path_of(node)
        where = f"Go struct field {self.root}.{path}" if path else "Go value"
        self.add(FieldError(path, f"json: cannot unmarshal {found} into {where} of type {wanted}", TYPE_INVALID))
        return DROP

    def unreadable(self, node: Node, message: str) -> Any:
        """Record a string that cannot be parsed as its field's type, and return DROP."""
        self.add(FieldError(path_of(node), message, TYPE_INVALID))
        return DROP
