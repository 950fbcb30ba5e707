"""Finds the pods of a node whose mounted files will stop working with the old keys."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import jwt

from windlass_auth.service_accounts.tokens import CLAIMS, signer_of
from windlass_cluster.rotation.staging import Staging

DRIVERS = ("projected", "configmap", "secret")
"""The drivers of the volumes that the agent fills from the API."""


def stale_pods(agent_directory: Path, staging: Staging, token_key: str) -> list[str]:
    """Return the UIDs of the pods that have only the old CA, or a token that `token_key` did not sign."""
    old = _compact((staging.previous / "ca.crt").read_bytes())
    new = _compact(staging.authority)

    def is_stale(content: bytes) -> bool:
        compact = _compact(content)
        return (old in compact and new not in compact) or (bool(token_key) and _is_old_token(content, token_key))

    return sorted(pod.name for pod in agent_directory.glob("pods/*") if any(map(is_stale, _contents(pod))))


def _contents(pod: Path) -> Iterator[bytes]:
    for driver in DRIVERS:
        for volume in pod.glob(f"volumes/{driver}/*"):
            with suppress(FileNotFoundError):  # the agent has just replaced or removed the files
                yield from (path.read_bytes() for path in (volume / "..data").rglob("*") if path.is_file())


def _is_old_token(content: bytes, token_key: str) -> bool:
    """Only tokens that are bound to a pod count: no other is signed with the new key yet."""
    with suppress(jwt.InvalidTokenError, ValueError, TypeError, KeyError, RecursionError):
        token = content.decode()
        return "pod" in jwt.decode(token, options={"verify_signature": False})[CLAIMS] and signer_of(token) != token_key
    return False


def _compact(pem: bytes) -> bytes:
    return b"".join(pem.split())
