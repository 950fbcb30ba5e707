"""Administration with kazoo's own client: create a tree, and inspect a server. The functions block.

Requests of the API never come here; see decision 0007.
"""

import logging
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException, NoAuthError, NodeExistsError
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.security import OPEN_ACL_UNSAFE, make_acl, make_digest_acl

from windlass.errors import StoreUnavailableError, UnusableStoreError
from windlass.store.zookeeper.layout import SHARDS, Paths, encode_offset
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.store.zookeeper.tls import TlsHandler, tls_context

SHARED_PARENT = make_acl("world", "anyone", read=True, create=True)
"""Other clusters may create their own roots beside ours, but not delete or read it."""
_QUIET = logging.getLogger(__name__)
"""kazoo logs every attempt to connect. The caller reports the outcome."""
_QUIET.disabled = True


@contextmanager
def session(hosts: str, credentials: str, settings: ZooKeeperSettings) -> Iterator[KazooClient]:
    """Yield a connected client. Raises StoreUnavailableError, also for kazoo's errors in the block."""
    user, _, password = credentials.partition(":")
    tls = tls_context(settings)
    client = KazooClient(
        hosts,
        timeout=settings.session_timeout_seconds,
        # Without a deadline, a call would wait for ever for a server that has gone away.
        connection_retry={"max_tries": -1, "max_delay": 1, "deadline": settings.commit_timeout_seconds},
        auth_data=[("digest", credentials)] if user else None,
        default_acl=[make_digest_acl(user, password, all=True)] if user else OPEN_ACL_UNSAFE,
        use_ssl=tls is not None,
        handler=TlsHandler(tls) if tls else None,
        logger=_QUIET,
    )
    try:
        client.start(settings.commit_timeout_seconds)
        yield client
    except (KazooException, KazooTimeoutError, OSError) as error:
        raise StoreUnavailableError(f"ZooKeeper at {hosts}: {str(error) or type(error).__name__}") from error
    finally:
        client.stop()
        client.close()


def create_tree(paths: Paths, hosts: str, credentials: str, settings: ZooKeeperSettings) -> None:
    """Create the znodes that are missing. Other API servers may do so at the same time."""
    with session(hosts, credentials, settings) as client:
        _create_root(client, paths.root)
        # The first segment of the log comes last: its existence shows that the tree is complete.
        empty = (*map(paths.shard, SHARDS), paths.blobs, paths.log, paths.segment(0))
        nodes = {paths.objects: encode_offset(0), **dict.fromkeys(empty, b"")}
        transaction = client.transaction()
        for path, value in nodes.items():
            transaction.create(path, value)
        if any(isinstance(result, Exception) for result in transaction.commit()):
            for path, value in nodes.items():
                with suppress(NodeExistsError):
                    client.create(path, value)


def _create_root(client: KazooClient, root: str) -> None:
    path = ""
    for name in root.strip("/").split("/"):
        parent = path or "/"
        path = f"{path}/{name}"
        try:
            client.create(path, acl=client.default_acl if path == root else [*client.default_acl, SHARED_PARENT])
        except NodeExistsError:
            continue
        except NoAuthError:  # also for a znode that exists
            if not _may_exist(client, path):
                raise UnusableStoreError(
                    f"ZooKeeper does not allow these credentials to create {path}. Choose another path, or have the "
                    f"owner of {parent} add `world:anyone:cr` to its ACL"
                ) from None


def _may_exist(client: KazooClient, path: str) -> bool:
    try:
        return client.exists(path) is not None
    except NoAuthError:
        return True


def describe_server(server: str, settings: ZooKeeperSettings) -> str:
    """Return a server's version and role.

    Raises StoreUnavailableError if it accepts no session, as without a quorum.
    """
    with session(server, "", settings) as client:
        # Over TLS, kazoo's `command` verifies the port number as the host name. A server can also have `srvr` disabled.
        text = "" if client.use_ssl else client.command(b"srvr")
    found = re.search(r"version: ([\d.]+).*^Mode: (\w+)", text, re.DOTALL | re.MULTILINE)
    return f"{found[1]}, {found[2]}" if found else "serving"
