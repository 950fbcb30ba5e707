"""Find sops' ciphertext in manifests, so that it is not stored in place of a password."""

import base64
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from windlass.apimachinery.parsing.manifests import split_manifests
from windlass.apimachinery.parsing.yamlparse import Budget
from windlass.config.text import KEEP_ENCRYPTED, is_encrypted, may_have_ciphertext
from windlass.errors import BadRequestError

KEEP_HINT = f'if the application decrypts it, give the object the annotation {KEEP_ENCRYPTED}: "true"'


def stays_encrypted(obj: Any) -> bool:
    """Return whether an object is meant to be stored with its ciphertext, for an operator or an application."""
    if not isinstance(obj, dict):
        return False
    annotations = _member(obj.get("metadata"), "annotations")
    return str(obj.get("kind")).endswith("SopsSecret") or _member(annotations, KEEP_ENCRYPTED) == "true"


def find_ciphertext(name: str, content: bytes, budget: Budget) -> str:
    """Return the place of the first ciphertext that a manifest file should not have, or ''. Raises TooLargeError."""
    try:
        manifests = split_manifests(content, budget, name) if may_have_ciphertext(content) else []
    except BadRequestError:  # the caller reports that when it parses the file
        return ""
    for manifest in manifests:
        if stays_encrypted(manifest.obj):
            continue
        for field, text in _strings(manifest.obj, ""):
            if is_encrypted(decoded(text)):
                return f"{manifest.locate(field)}: {field.removeprefix('.')[:200]}"
    return ""


def decoded(text: str) -> bytes:
    """Return the bytes that a value of base64 stands for, or else the value."""
    with suppress(ValueError):
        return base64.b64decode("".join(text.split()), validate=True)
    return text.encode(errors="replace")


def _member(value: Any, key: str) -> Any:
    return value.get(key) if isinstance(value, Mapping) else None


def _strings(value: Any, field: str) -> Iterator[tuple[str, str]]:
    if isinstance(value, str):
        yield field, value
    elif isinstance(value, dict):
        for key, member in value.items():
            yield from _strings(member, f"{field}.{key}")
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _strings(item, f"{field}[{index}]")
