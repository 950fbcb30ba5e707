"""Reject the files that sops has encrypted. The server has none of its users' keys, and never runs sops."""

from collections.abc import Iterable

from windlass.apimachinery.parsing.ciphertext import KEEP_HINT, find_ciphertext
from windlass.apimachinery.parsing.yamlparse import Budget
from windlass.config.text import is_encrypted
from windlass.errors import BadRequestError
from windlass.plugin.converting import is_manifest


def reject_encrypted(files: Iterable[tuple[str, bytes]], budget: Budget, *, is_deletion: bool) -> None:
    """Raise BadRequestError for ciphertext that is not meant to be stored. A deletion stores nothing."""
    for name, content in () if is_deletion else files:
        place = _place_of_ciphertext(name, content, budget)
        if place:
            raise BadRequestError(
                f"{place}: encrypted with sops, which the server cannot decrypt; nothing was changed. "
                f"Use `windlass apply -f FILE`, or send the output of `sops decrypt FILE`; {KEEP_HINT}"
            )


def _place_of_ciphertext(name: str, content: bytes, budget: Budget) -> str:
    if is_encrypted(content) and not is_manifest(content):
        return name or "the body"
    return find_ciphertext(name, content, budget)
