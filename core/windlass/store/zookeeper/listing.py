"""Reads objects by prefix: the names of all shards, then values in windows of pipelined reads."""

from collections import OrderedDict
from collections.abc import Sequence

from kazoo.exceptions import NoNodeError
from kazoo.protocol.serialization import GetChildren, GetData, Sync

from windlass.logs import get_logger
from windlass.store.encryption import UndecryptableError
from windlass.store.interface import Page, Stored
from windlass.store.pages import PAGE_BYTES
from windlass.store.zookeeper.changelog import ChangeLog
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.layout import SHARDS, MalformedZnodeError, Paths, decode_name, decode_object
from windlass.store.zookeeper.reply import Reply

WINDOW = 256
CONTINUATIONS = 8
log = get_logger(__name__)


class Lister:
    """Lists the objects in pages.

    The names are read once per listing. Later pages use the names and the revision of the first page.
    """

    def __init__(self, connection: Connection, change_log: ChangeLog, paths: Paths) -> None:
        self._connection = connection
        self._log = change_log
        self._paths = paths
        self._continuations: OrderedDict[tuple[str, str], tuple[int, list[str]]] = OrderedDict()
        self.unreadable: dict[str, str] = {}
        """The znode of each key whose latest read failed."""

    async def page(self, prefix: str, limit: int, after: str) -> Page:
        """See `Store.list`."""
        known = self._continuations.pop((prefix, after), None)
        revision, keys = known if known is not None else await self._names(prefix, after)
        items: list[Stored] = []
        position = 0
        size_bytes = 0
        while position < len(keys) and not (limit and (len(items) >= limit or size_bytes >= PAGE_BYTES)):
            count = min(WINDOW, limit - len(items)) if limit else WINDOW
            window = keys[position : position + count]
            position += len(window)
            found = await self._read(window)
            size_bytes += sum(len(stored.value) for stored in found)
            items += found
        rest = keys[position:]
        if rest and items:
            self._continuations[prefix, items[-1].key] = (revision, rest)
            while len(self._continuations) > CONTINUATIONS:
                self._continuations.popitem(last=False)
        return Page(items, revision, bool(rest))

    async def get(self, key: str) -> Stored | None:
        """See `Store.get`."""
        path = self._paths.object(key)
        _, reply = await self._connection.replies([Sync(path), GetData(path, None)])
        return await self._decode(key, reply)

    async def _decode(self, key: str, reply: Reply) -> Stored | None:
        """Convert a GetData reply to a stored object. Return None for a missing znode, a tombstone or unknown data."""
        if isinstance(reply.error, NoNodeError):
            self.unreadable.pop(key, None)
            return None
        data, stat = reply.get()
        self.unreadable.pop(key, None)
        try:
            node = decode_object(data)
            if node.deleted:
                return None
            value = node.value
            if node.blob:
                value, _ = await self._connection.call(GetData(self._paths.blob(node.blob), None))
            value = self._connection.cipher.decrypt(key, value)
        except (MalformedZnodeError, UndecryptableError, NoNodeError) as error:
            if isinstance(error, NoNodeError):  # the object may have been written again, and its old blob trimmed
                (again,) = await self._connection.replies([GetData(self._paths.object(key), None)])
                if again.error is not None or again.value[1].mzxid != stat.mzxid:
                    return await self._decode(key, again)
            self._skip(key, self._paths.object(key), error)
            return None
        return Stored(key, value, stat.mzxid, node.create_revision or stat.mzxid)

    async def _names(self, prefix: str, after: str) -> tuple[int, list[str]]:
        revision = await self._log.barrier()
        replies = await self._connection.replies([GetChildren(self._paths.shard(shard), None) for shard in SHARDS])
        keys: list[str] = []
        for shard, reply in zip(SHARDS, replies, strict=True):
            for name in reply.get():
                try:
                    key = decode_name(name)
                except MalformedZnodeError as error:
                    self._skip(f"{shard}/{name}", f"{self._paths.shard(shard)}/{name}", error)
                    continue
                if key.startswith(prefix) and key > after:
                    keys.append(key)
        keys.sort()
        return revision, keys

    async def _read(self, keys: Sequence[str]) -> list[Stored]:
        replies = await self._connection.replies([GetData(self._paths.object(key), None) for key in keys])
        found = [await self._decode(key, reply) for key, reply in zip(keys, replies, strict=True)]
        return [stored for stored in found if stored is not None]

    def _skip(self, key: str, path: str, error: Exception) -> None:
        self.unreadable[key] = path
        log.warning("zookeeper_malformed_object", key=key, znode=path, error=str(error) or type(error).__name__)
