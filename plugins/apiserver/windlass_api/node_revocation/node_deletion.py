"""Write the record that revokes a Node's certificates, before the Node is deleted; see `windlass.auth.revocation`."""

from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from datetime import datetime, timedelta

import orjson

from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import ObjView
from windlass.apiserver.context import Server
from windlass.auth.revocation import ISSUE_TIME, NODE_KEY_PREFIX, PREFIX, time_in_effect
from windlass.clock import parse_rfc3339, rfc3339
from windlass.errors import GuardError, KeyExistsError, RevisionMismatchError
from windlass.registry.backend import Backend
from windlass.registry.commit import PendingWrite
from windlass.store.interface import Guard
from windlass_api.certificates.api_hosts import is_control_plane
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

JOIN_DURATION = timedelta(minutes=1)
"""A joining machine's certificate is issued at most this long after its Node was created."""


class NodeDeletion:
    """The commit wrapper of Nodes. It needs no rollback, because the record has no effect while its Node exists."""

    def applies_to(self, kind: KindDefinition) -> bool:
        """Return whether the kind is Node."""
        return kind.resource.qualified == "nodes"

    def wrap(self, write: PendingWrite) -> AbstractAsyncContextManager[None] | None:
        """Record a removal from the store, and skip every other write."""
        if write.new is not None or write.old is None or write.dry_run:
            return None
        return _recorded(write.backend, write.old)


@asynccontextmanager
async def _recorded(backend: Backend, node: ObjView) -> AsyncIterator[None]:
    await record_deletion(backend, node, int(node["metadata"]["resourceVersion"]))
    yield


def deletion_time(now: datetime, node: ObjView, latest: datetime | None) -> datetime:
    """Return the time to record. The certificates that were issued before it are revoked. Pure.

    `latest` is the date of the name's previous deletion or newest certificate, whichever is later.
    """
    if JOIN_KEY not in annotations_of(node):
        return now
    created = parse_rfc3339(node["metadata"]["creationTimestamp"])
    joined = max(created, latest or created)
    if joined > now + JOIN_DURATION:  # the clock was set back
        return joined + JOIN_DURATION
    if is_control_plane(node):  # it may issue itself the next certificate within this second
        return now
    # Certificates have whole seconds, so include this one. The next join dates its certificate after the record.
    return max(now, joined) + timedelta(seconds=1)


async def record_deletion(backend: Backend, node: ObjView, revision: int) -> None:
    """Record that a Node is about to be deleted. Raises RevisionMismatchError unless it is at `revision`."""
    name = node["metadata"]["name"]
    uid = node["metadata"]["uid"]
    stored = await backend.store.get(PREFIX + name)
    before = orjson.loads(stored.value) if stored else {}
    previous = time_in_effect(before, uid) if before else None
    issued = parse_rfc3339(before[ISSUE_TIME]) if ISSUE_TIME in before else None
    latest = max(filter(None, (previous, issued)), default=None)
    record = {
        "metadata": {"name": name},
        "nodeUID": uid,
        "deletionTime": rfc3339(deletion_time(backend.clock.now(), node, latest)),
    }
    if previous is not None:
        record["previousDeletionTime"] = rfc3339(previous)
    if issued is not None:
        record[ISSUE_TIME] = rfc3339(issued)
    # The Node may be from an outdated cache, and its record would revoke the certificate of the Node that replaced it.
    guard = Guard(NODE_KEY_PREFIX + name, revision)
    try:
        if stored is None:
            await backend.store.create(PREFIX + name, orjson.dumps(record), guard=guard)
        else:
            await backend.store.update(PREFIX + name, orjson.dumps(record), revision=stored.revision, guard=guard)
    except (GuardError, KeyExistsError) as error:
        raise RevisionMismatchError(f"node {name} was changed or deleted by another request") from error


def build(_server: Server) -> NodeDeletion:
    """Return the wrapper."""
    return NodeDeletion()
