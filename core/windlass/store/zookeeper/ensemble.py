"""The ZooKeeper implementation of `Store`: puts the parts together."""

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import aclosing
from dataclasses import replace

from kazoo.exceptions import KazooException
from kazoo.protocol.serialization import Delete, SetData

from windlass.errors import StoreUnavailableError
from windlass.logs import get_logger
from windlass.store.interface import Change, Guard, Page, Progress, Stored
from windlass.store.zookeeper.changelog import ChangeLog
from windlass.store.zookeeper.commits import Committer
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.follower import Follower
from windlass.store.zookeeper.layout import VALUE_BYTES, EntryNode, Paths, encode_offset
from windlass.store.zookeeper.listing import Lister
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.store.zookeeper.tree import open_tree
from windlass.store.zookeeper.trimming import Trimmer
from windlass.store.zookeeper.versions import Versions

DEFAULT_ROOT = "windlass"
log = get_logger(__name__)


class _Parts:
    """The components of an open store. They are created again each time it is opened."""

    def __init__(self, hosts: str, root: str, credentials: str, settings: ZooKeeperSettings) -> None:
        paths = Paths(root)
        self.paths = paths
        self.connection = Connection(hosts, credentials, settings)
        self.log = ChangeLog(self.connection, paths)
        self.versions = Versions(self.connection, self.log, paths)
        self.lister = Lister(self.connection, self.log, paths)
        self.trimmer = Trimmer(self.connection, self.log, paths)
        self.trim_is_due = asyncio.Event()
        self.has_rolled = False
        self.followers: set[Follower] = set()
        self.committer = Committer(
            self.connection,
            self.log,
            self.versions,
            paths,
            timeout_seconds=settings.commit_timeout_seconds,
            segment_entries=settings.segment_entries,
            on_roll=self.note_roll,
            on_commit=self.note_commit,
        )

    def note_roll(self) -> None:
        """Have the log trimmed, because a segment is full."""
        self.has_rolled = True
        self.trim_is_due.set()

    def note_commit(self, segment: int, sequence: int, entry: EntryNode, revision: int) -> None:
        """Pass a local commit to the followers, so that they do not have to read it back, and to the trimmer."""
        for follower in self.followers:
            follower.offer(segment, sequence, entry, revision)
        self.trimmer.large_entries.note(segment, sequence, entry)
        if self.trimmer.large_entries.has_excess:
            self.trim_is_due.set()


class ZooKeeperStore:
    """A store in an ensemble. Reads and commits wait while it elects a leader; `ping` does not.

    `hosts`: `host:port,.../root`. `credentials`: `user:password` of the digest scheme, the owner of every znode;
    '' leaves the tree open to every client.
    """

    max_value_bytes = VALUE_BYTES

    def __init__(
        self,
        hosts: str,
        credentials: str,
        session_seconds: float | None = None,
        settings: ZooKeeperSettings | None = None,
    ) -> None:
        servers, _, root = hosts.partition("/")
        self._hosts = servers
        self._root = f"/{root.strip('/') or DEFAULT_ROOT}"
        self._credentials = credentials
        self._settings = settings or ZooKeeperSettings()
        if session_seconds is not None:
            self._settings = replace(self._settings, session_timeout_seconds=session_seconds)
        self._parts: _Parts | None = None
        self._connecting: Connection | None = None
        self._trim_task: asyncio.Task[None] | None = None

    @property
    def known_revision(self) -> int | None:
        """See `Store.known_revision`: other servers commit to the ensemble, too."""
        return None

    async def start(self) -> None:
        """Connect and create the tree. Raises StoreUnavailableError."""
        if self._parts is not None:
            return
        parts = _Parts(self._hosts, self._root, self._credentials, self._settings)
        self._connecting = parts.connection
        try:
            await parts.connection.open()
            parts.connection.offset = await open_tree(
                parts.connection, parts.paths, self._hosts, self._credentials, self._settings
            )
            await parts.log.open()
        except KazooException as error:
            await parts.connection.close()
            raise StoreUnavailableError(f"ZooKeeper could not open {self._root}: {type(error).__name__}") from error
        except BaseException:
            await parts.connection.close()
            raise
        self._connecting = None
        if not self._credentials:
            log.warning(
                "zookeeper_without_credentials",
                hint="any client that can reach the ensemble can read and write the cluster's data",
            )
        self._parts = parts
        self._trim_task = asyncio.create_task(self._trim_when_due(parts))

    async def close(self) -> None:
        """End watches and the session."""
        parts = self._parts
        self._parts = None
        if parts is None:
            return
        if self._trim_task is not None:
            self._trim_task.cancel()
            await asyncio.wait((self._trim_task,))
        for follower in parts.followers:
            follower.stop()
        await parts.connection.close()

    async def create(self, key: str, value: bytes, *, guard: Guard | None = None) -> int:
        """See `Store.create`."""
        parts = self._open()
        return await parts.connection.across_elections(parts.committer.create, key, value, guard)

    async def update(self, key: str, value: bytes, *, revision: int, guard: Guard | None = None) -> int:
        """See `Store.update`."""
        parts = self._open()
        return await parts.connection.across_elections(parts.committer.update, key, value, revision, guard)

    async def delete(self, key: str, *, revision: int, guard: Guard | None = None) -> int:
        """See `Store.delete`."""
        parts = self._open()
        return await parts.connection.across_elections(parts.committer.delete, key, revision, guard)

    async def get(self, key: str) -> Stored | None:
        """See `Store.get`."""
        parts = self._open()
        return await parts.connection.across_elections(parts.lister.get, key)

    async def list(self, prefix: str, *, limit: int = 0, after: str = "") -> Page:
        """See `Store.list`."""
        parts = self._open()
        return await parts.connection.across_elections(parts.lister.page, prefix, limit, after)

    async def watch(self, since: int) -> AsyncIterator[Change | Progress]:
        """See `Store.watch`."""
        parts = self._open()
        follower = Follower(parts.connection, parts.log, parts.paths, parts.versions.note_entry)
        parts.followers.add(follower)
        try:
            async with aclosing(follower.follow(since)) as items:
                async for item in items:
                    yield item
        finally:
            parts.followers.discard(follower)

    async def barrier(self) -> int:
        """See `Store.barrier`."""
        parts = self._open()
        revision = await parts.connection.across_elections(parts.log.barrier)
        for follower in parts.followers:
            follower.expect(revision)
        return revision

    async def compact(self, keep: int) -> None:
        """Drop whole log segments, as many as leave at least `keep` changes and the two newest segments."""
        await self._open().trimmer.trim(keep)

    async def advance(self, revision: int) -> None:
        """See `Store.advance`. ZooKeeper assigns the zxids, so this raises the offset that is added to them."""
        parts = self._open()
        missing = revision - await parts.log.barrier()
        if missing <= 0:
            return
        offset = parts.connection.offset + missing
        await parts.connection.call(SetData(parts.paths.objects, encode_offset(offset), -1))
        await self.close()  # the cached revisions have the old offset
        await self.start()

    async def ping(self) -> None:
        """See `Store.ping`: a barrier goes through the leader."""
        connection = self._connecting if self._parts is None else self._parts.connection
        if connection is not None and not connection.connected:
            raise connection.unreachable()
        try:
            await self._open().log.barrier()
        except KazooException as error:
            raise StoreUnavailableError(
                f"cannot read the ZooKeeper tree {self._root}: {type(error).__name__}"
            ) from error

    @property
    def unreadable_keys(self) -> Collection[str]:
        """See `SkipsUnreadable`."""
        return () if self._parts is None else self._parts.lister.unreadable.keys()

    async def discard_unreadable(self) -> None:
        """See `SkipsUnreadable`."""
        parts = self._open()
        while parts.lister.unreadable:
            await parts.connection.call(Delete(parts.lister.unreadable.popitem()[1], -1))

    def _open(self) -> _Parts:
        if self._parts is None:
            raise StoreUnavailableError("the ZooKeeper store is not open")
        return self._parts

    async def _trim_when_due(self, parts: _Parts) -> None:
        while True:
            await parts.trim_is_due.wait()
            parts.trim_is_due.clear()
            try:
                if parts.has_rolled:
                    parts.has_rolled = False
                    await parts.trimmer.trim(self._settings.keep_changes)
                await parts.trimmer.trim_large_values()
            except (StoreUnavailableError, KazooException) as error:
                log.warning("zookeeper_log_not_trimmed", reason=str(error) or type(error).__name__)
