"""Reads small files, and writes objects as JSON that `windlass apply` and kubectl read back unchanged.

Control characters are written as escapes of the format. The text is then safe on a terminal, and the output filter
has nothing to change.
"""

import json
import re
from pathlib import Path
from typing import Any

from windlass import Obj, WindlassError
from windlass.config.text import EncodingError, decode_text, read_start

MAX_BYTES = 2**20
"""What a Secret or a ConfigMap can hold."""
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
"""The annotation in which kubectl keeps a copy of the manifest. That of a Secret contains the values."""


def read_limited(path: str) -> bytes:
    """Return the content of a file or a pipe. Raises WindlassError."""
    try:
        content = read_start(Path(path), MAX_BYTES + 1)
    except OSError as error:
        raise WindlassError(f"{path}: {error.strerror}") from error
    if len(content) > MAX_BYTES:
        raise WindlassError(f"{path}: the file is larger than 1 MiB")
    return content


def read_limited_text(path: str) -> str:
    """Like `read_limited`, for a text file."""
    try:
        return decode_text(read_limited(path))
    except EncodingError as error:
        raise WindlassError(f"{path}: {error}") from None


def to_json(obj: Obj) -> str:
    """Return a JSON document with sorted keys."""
    from windlass.apimachinery.parsing.yamlwrite import escape_controls  # noqa: PLC0415 - tables need none

    return escape_controls(json.dumps(obj, indent=4, sort_keys=True, ensure_ascii=False)) + "\n"


def as_go_json(value: Any, **options: Any) -> str:
    """Return JSON as Go writes it, with the characters of HTML escaped. The options are those of `json.dumps`."""
    separators = (",", ": " if "indent" in options else ":")
    text = json.dumps(value, ensure_ascii=False, separators=separators, **options)
    return re.sub("[<>&\u2028\u2029]", lambda found: f"\\u{ord(found[0]):04x}", text)


def without_managed_fields(obj: Obj) -> Obj:
    """Return an object without the record of its fields' owners, which is often longer than the rest."""
    return {**obj, "metadata": {key: value for key, value in obj["metadata"].items() if key != "managedFields"}}
