"""Deletes owned namespaces at their end, and restores their missing guards and bindings.

Every API server does this. Its writes are conditional.
"""

from contextlib import suppress

from windlass import ApiError, ConflictError, NotFoundError, ObjView
from windlass.apis.resources import NAMESPACES, ROLEBINDINGS
from windlass.clock import Age, Ages, housekeeping
from windlass.logs import get_logger
from windlass.objects import annotations_of, is_being_deleted, parse_seconds
from windlass.plugin.apiserver import ServerContext
from windlass_users.patterns.guards import is_guarded, prepare
from windlass_users.patterns.records import TTL, owner_of, owns, pattern_user
from windlass_users.tokens import PREFIX

SYNC_SECONDS = 30.0
log = get_logger(__name__)


class PatternController:
    """The server controller. While no Namespace changes and none is owned, a round is one comparison."""

    def __init__(self, server: ServerContext) -> None:
        self._server = server
        self._ages = Ages(server.clock)
        self._seen = -1
        self._owned: set[str] = set()

    async def run(self) -> None:
        """Run until cancelled."""
        while True:
            clock = self._server.clock if self._owned else housekeeping(self._server.clock)
            await clock.sleep(SYNC_SECONDS)
            await self.sync()

    async def sync(self) -> None:
        """Check each owned namespace once."""
        reader = self._server.reader
        self._seen, changed = reader.changed("namespaces", self._seen)
        if changed is None:
            changed = [("", namespace["metadata"]["name"]) for namespace in reader.list("namespaces")]
        names = self._owned | {name for _, name in changed}
        self._owned = set()
        age = self._ages.of("creationTimestamp")
        for name in sorted(names):
            namespace = reader.get("namespaces", "", name)
            if namespace is None or not owner_of(namespace) or is_being_deleted(namespace):
                continue
            self._owned.add(name)
            try:
                await self._sync_one(namespace, age)
            except (ApiError, ValueError) as error:
                log.warning("namespace_not_synced", namespace=name, error=str(error))

    async def _sync_one(self, namespace: ObjView, age: Age) -> None:
        reader = self._server.reader
        metadata = namespace["metadata"]
        name = metadata["name"]
        ttl = annotations_of(namespace).get(TTL)
        if ttl and age(metadata["creationTimestamp"]) >= parse_seconds(ttl):
            with suppress(ConflictError, NotFoundError):  # its end has just been changed, or another server was faster
                await self._server.client.delete(NAMESPACES, name, resource_version=metadata["resourceVersion"])
                log.info("namespace_expired", namespace=name, ttl=ttl)
            return
        user = pattern_user(reader, owner_of(namespace))
        if user is None or not owns(user, namespace):
            return
        if not (is_guarded(reader, name) and reader.get(ROLEBINDINGS.qualified, name, PREFIX + user.name)):
            await prepare(self._server.client, user, name)
