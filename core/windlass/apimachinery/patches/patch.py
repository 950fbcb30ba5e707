"""JSON Patch (RFC 6902) and JSON Merge Patch (RFC 7386), atomic and with size limits.

Kubernetes' JSON Patch is more lenient than the RFC, and clients rely on that, so a conforming library does not fit. An
absent member of an object counts as null for `replace`, `test` and `copy`. A negative index counts from the end of a
list.
"""

import re
from collections.abc import Mapping
from typing import Any

import orjson

from windlass.apimachinery.meta import deep_copy_json
from windlass.apimachinery.parsing.jsonparse import MAX_DEPTH
from windlass.errors import BadRequestError, InvalidError, TooLargeError

JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
# kube-apiserver's limit.
MAX_OPERATIONS = 10_000
MAX_RESULT_BYTES = 3 * 1024 * 1024
MAX_COPIED_BYTES = MAX_RESULT_BYTES
"""The limit for all `copy` operations of one patch. It stops exponential growth and repeated copying early."""

_TEXTS = ("op", "path", "from")
_INDEX = re.compile(r"[+-]?[0-9]{1,18}")
_REJECTED = "the server rejected our request due to an error in our request"


def patch_types(*, custom: bool = False) -> tuple[str, ...]:
    """Return the supported patch media types. Custom resources have no merge keys, and so no strategic merge patch."""
    return (JSON_PATCH, MERGE_PATCH, *(() if custom else (STRATEGIC_PATCH,)), APPLY_PATCH)


def apply_json_patch(original: Mapping[str, Any], operations: Any, *, tests_are_conditions: bool = False) -> Any:
    """Apply a JSON Patch to a copy and return it; `original` and `operations` stay as they are.

    With `tests_are_conditions`, a failed `test` returns an unchanged copy.

    Raises TooLargeError above MAX_OPERATIONS, MAX_COPIED_BYTES or MAX_RESULT_BYTES, BadRequestError if the patch is
    not a list of objects, InvalidError for an operation that is malformed or fails.
    """
    if not isinstance(operations, list):
        raise BadRequestError("a JSON patch must be an array of operations")
    if len(operations) > MAX_OPERATIONS:
        raise TooLargeError(
            f"The allowed maximum operations in a JSON patch is {MAX_OPERATIONS}, got {len(operations)}"
        )
    document = _Document(deep_copy_json(original))
    for index, operation in enumerate(deep_copy_json(operations)):
        if not isinstance(operation, dict) or not all(isinstance(operation.get(key), str | None) for key in _TEXTS):
            raise BadRequestError(
                f"operation {index} of the JSON patch must be an object with string op, path and from"
            )
        try:
            document.apply(operation)
        except _OperationError as error:
            if tests_are_conditions and isinstance(error, _FailedTestError):
                return deep_copy_json(original)
            raise InvalidError(f"{_REJECTED}: operation {index} of the JSON patch: {error}") from None
    if len(_encode(document.root)) > MAX_RESULT_BYTES:
        raise TooLargeError(f"the result of the JSON patch exceeds {MAX_RESULT_BYTES} bytes")
    return document.root


class _OperationError(Exception):
    """An operation is malformed or cannot be applied to the document."""


class _FailedTestError(_OperationError):
    """A `test` operation found another value."""


class _Document:
    """A JSON value that operations change in place."""

    def __init__(self, root: Any) -> None:
        self.root = root
        self._copied_bytes = 0

    def apply(self, operation: dict[str, Any]) -> None:
        name = operation.get("op")
        path = _pointer(operation, "path")
        value = operation.get("value")
        if name == "add":
            self._add(path, value)
        elif name == "remove":
            self._remove(path)
        elif name == "replace" and not path:
            self.root = value
        elif name == "replace":
            parent, key = self._locate(path)
            parent[key] = value
        elif name == "move":
            self._add(path, self._remove(_pointer(operation, "from")))
        elif name == "copy":
            self._add(path, self._copy(_pointer(operation, "from")))
        elif name != "test":
            raise _OperationError(f"unknown op {name!r:.200}: use add, remove, replace, move, copy or test")
        elif _encode(self._get(path), orjson.OPT_SORT_KEYS) != _encode(value, orjson.OPT_SORT_KEYS):
            raise _FailedTestError(f"testing path {path} value failed")

    def _locate(self, path: str, *, inserting: bool = False) -> tuple[Any, Any]:
        """Return the object or list that contains a path, and the key or index in it."""
        parts = [part.replace("~1", "/").replace("~0", "~") for part in path.split("/")[1:]]
        if not parts:
            raise _OperationError(f"the path {path!r:.200} must start with a slash")
        parent = self.root
        for part in parts[:-1]:
            parent = _member(parent, _key(parent, part, path))
        return parent, _key(parent, parts[-1], path, inserting=inserting)

    def _get(self, path: str) -> Any:
        return _member(*self._locate(path)) if path else self.root

    def _add(self, path: str, value: Any) -> None:
        parent, key = self._locate(path, inserting=True)
        if isinstance(parent, list):
            parent.insert(key, value)
        else:
            parent[key] = value

    def _remove(self, path: str) -> Any:
        parent, key = self._locate(path)
        if isinstance(parent, dict) and key not in parent:
            raise _OperationError(f"the path {path:.200} does not exist")
        return parent.pop(key)

    def _copy(self, path: str) -> Any:
        encoded = _encode(_member(*self._locate(path)))
        self._copied_bytes += len(encoded)
        if self._copied_bytes > MAX_COPIED_BYTES:
            raise TooLargeError(f"the copy operations of the JSON patch copy more than {MAX_COPIED_BYTES} bytes")
        return orjson.loads(encoded)


def _pointer(operation: dict[str, Any], name: str) -> str:
    path = operation.get(name)
    if not isinstance(path, str):
        raise _OperationError(f"{name} is required")
    return path


def _key(parent: Any, part: str, path: str, *, inserting: bool = False) -> str | int:
    if isinstance(parent, dict):
        return part
    if not isinstance(parent, list):
        raise _OperationError(f"the parent of {path:.200} does not exist, or is neither an object nor a list")
    places = len(parent) + 1 if inserting else len(parent)
    if part == "-" and inserting:
        return len(parent)
    if not _INDEX.fullmatch(part) or not -places <= int(part) < places:
        raise _OperationError(f"{path:.200}: {part!r:.200} is not an index of a list of {len(parent)} items")
    return int(part) % places


def _member(parent: Any, key: str | int) -> Any:
    return parent.get(key) if isinstance(parent, dict) else parent[key]


def _encode(value: Any, option: int = 0) -> bytes:
    try:
        return orjson.dumps(value, option=option)
    except orjson.JSONEncodeError, RecursionError:
        raise TooLargeError(f"the JSON patch nests its result deeper than {MAX_DEPTH} levels") from None


def apply_merge_patch(original: Any, patch: Any) -> Any:
    """Return `original` with a merge patch applied. Raises TooLargeError for deep nesting.

    Neither is changed, and the result shares parts with both.
    """
    return _merge(original, patch, 0)


def _merge(original: Any, patch: Any, depth: int) -> Any:
    if depth > MAX_DEPTH:
        raise TooLargeError(f"the merge patch nests deeper than {MAX_DEPTH} levels")
    if not isinstance(patch, dict):
        return patch
    merged = dict(original) if isinstance(original, dict) else {}
    for key, value in patch.items():
        if value is None:
            merged.pop(key, None)
        else:
            merged[key] = _merge(merged.get(key), value, depth + 1)
    return merged
