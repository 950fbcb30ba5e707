"""Check the format version of the cluster's tree, and have it created if it is missing."""

import asyncio

from kazoo.exceptions import NoNodeError
from kazoo.protocol.serialization import GetChildren, GetData, Sync

from windlass.errors import UnusableStoreError
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.layout import FORMAT_VERSION, MalformedZnodeError, Paths, decode_offset, decode_version
from windlass.store.zookeeper.settings import ZooKeeperSettings


async def open_tree(
    connection: Connection, paths: Paths, hosts: str, credentials: str, settings: ZooKeeperSettings
) -> int:
    """Create what is missing, and return the revision offset. Raises StoreUnavailableError."""
    offset = await _read_offset(connection, paths)
    if offset is None or not await _has_log(connection, paths):
        from windlass.store.zookeeper.admin import create_tree  # noqa: PLC0415 - only the first start needs the client

        await asyncio.to_thread(create_tree, paths, hosts, credentials, settings)
        await connection.call(Sync(paths.log))  # the other session may have used another server
    return offset or 0


async def _read_offset(connection: Connection, paths: Paths) -> int | None:
    """Return None if the tree does not exist."""
    _, reply = await connection.replies([Sync(paths.objects), GetData(paths.objects, None)])
    if isinstance(reply.error, NoNodeError):
        return None
    data, _ = reply.get()
    try:
        version = decode_version(data)
        if version > FORMAT_VERSION:
            raise UnusableStoreError(
                f"the ZooKeeper tree {paths.root} has format version {version}, but this release of Windlass reads "
                f"only version {FORMAT_VERSION}. "
                "Upgrade Windlass, or restore a backup from this release into a new path"
            )
        return decode_offset(data)
    except MalformedZnodeError as error:
        raise UnusableStoreError(f"{paths.objects}: {error}. Restore a backup into a new path") from error


async def _has_log(connection: Connection, paths: Paths) -> bool:
    """Return whether the tree is complete: the first segment is created last."""
    (reply,) = await connection.replies([GetChildren(paths.log, None)])
    return not isinstance(reply.error, NoNodeError) and any(name.isdigit() for name in reply.get())
