"""Deleting a Node revokes the certificates that were issued to it until then.

The store keeps one record per deleted Node. A revoked certificate does not authenticate, and its open watches end. Its
agent recognizes the error's message, and removes its pods.

A commit changes one key, but an agent that could act between the deletion and the revocation would register its Node
again. So the record is written first, and takes effect when the Node with its UID is gone. A deletion that fails after
the record was written revokes nothing.

The record also has the date of the node's newest certificate, so that a deletion covers it after the clock was set
back.
"""

import ssl
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import orjson

from windlass.certificates import Validity
from windlass.clock import parse_rfc3339, rfc3339
from windlass.errors import KeyExistsError, RevisionMismatchError, UnauthorizedError
from windlass.plugin.interfaces.authn import NODE_PREFIX, UserInfo
from windlass.store.interface import Store

PREFIX = "windlass.dev/revokednodes/_/"
ISSUE_TIME = "issueTime"
NODE_KEY_PREFIX = "core/nodes/_/"
Lookup = Callable[[str], Any]
"""Returns the watch cache's entry for a key of the store, or None."""


def revoked_message(node: str) -> str:
    """Return the reason and the remedy for a rejected request."""
    return (
        f"the certificate of node {node} was revoked when its Node was deleted; "
        "run `windlass join` with a new token, or `windlass restart` on a control-plane machine"
    )


def time_in_effect(record: Mapping[str, Any], existing_uid: str | None) -> datetime | None:
    """Return the last deletion in a record that has happened, given the UID of the Node that has its name. Pure."""
    time = record.get("previousDeletionTime") if record["nodeUID"] == existing_uid else record["deletionTime"]
    return parse_rfc3339(time) if time else None


async def record_issue(store: Store, node: str, issued: datetime) -> None:
    """Record the date of a certificate before a node receives it. This revokes nothing."""
    key = PREFIX + node
    never = rfc3339(datetime.fromtimestamp(0, UTC))
    while True:
        stored = await store.get(key)
        empty = {"metadata": {"name": node}, "nodeUID": "", "deletionTime": never}
        record: dict[str, Any] = orjson.loads(stored.value) if stored else empty
        record[ISSUE_TIME] = max(record.get(ISSUE_TIME, never), rfc3339(issued))
        with suppress(KeyExistsError, RevisionMismatchError):  # another request has changed the record
            if stored is None:
                await store.create(key, orjson.dumps(record))
            else:
                await store.update(key, orjson.dumps(record), revision=stored.revision)
            return


def revocation_time(lookup: Lookup, node: str) -> datetime | None:
    """Return when a Node of that name was last deleted; None if none was."""
    record = lookup(PREFIX + node)
    if record is None:
        return None
    existing = lookup(NODE_KEY_PREFIX + node)
    return time_in_effect(record.bare, existing.bare["metadata"]["uid"] if existing else None)


def is_revoked(lookup: Lookup, node: str, issued: datetime) -> bool:
    """Return whether a Node of that name was deleted after a certificate was issued."""
    revoked = revocation_time(lookup, node)
    return revoked is not None and issued < revoked


def check_certificate(user: UserInfo, certificate: Mapping[str, Any], lookup: Lookup) -> None:
    """Raise 401 if a node's certificate is revoked."""
    node = user.name.removeprefix(NODE_PREFIX)
    if "notBefore" not in certificate or lookup(PREFIX + node) is None:
        return
    times = (ssl.cert_time_to_seconds(certificate[field]) for field in ("notBefore", "notAfter"))
    if is_revoked(lookup, node, Validity(*(datetime.fromtimestamp(timestamp, UTC) for timestamp in times)).issued):
        raise UnauthorizedError(revoked_message(node))
