"""A fake ZooKeeper connection, for testing commits without a server."""

import asyncio
from types import SimpleNamespace

from kazoo.exceptions import BadVersionError, ConnectionLoss, NodeExistsError, NoNodeError, RolledBackError
from kazoo.protocol.serialization import (
    CheckVersion,
    Create,
    Delete,
    Exists,
    GetChildren,
    GetData,
    SetData,
    Sync,
    Transaction,
)

from windlass.store.encryption import Cipher
from windlass.store.zookeeper.changelog import ChangeLog
from windlass.store.zookeeper.commits import Committer
from windlass.store.zookeeper.layout import Paths, decode_entry
from windlass.store.zookeeper.reply import Reply
from windlass.store.zookeeper.versions import Versions

PATHS = Paths("/t")
SEGMENT_ENTRIES = 16
GUARD_SECONDS = 30
PERSISTENT, SEQUENTIAL = 0, 2
ANY_VERSION = -1


class RefusedError(Exception):
    """An operation of a multi() that fails it."""


class Tree:
    """A server with one client: takes requests in order, answers a few turns later. Stands for the connection."""

    acl, cipher = (), Cipher("")

    def __init__(self):
        self.nodes = {PATHS.segment(0): SimpleNamespace(data=b"", version=0, czxid=1, mzxid=1, pzxid=1, entries=0)}
        self.zxid = 1
        self.refused = self.listed = 0
        self.is_cut = False

    def send(self, request):
        future = asyncio.get_running_loop().create_future()
        answer = Reply(None, 0, ConnectionLoss()) if self.is_cut else self._answer(request)
        self._later(4, future, answer)
        return future

    def _later(self, turns, future, answer):
        if turns:
            asyncio.get_running_loop().call_soon(self._later, turns - 1, future, answer)
        elif not future.done():
            future.set_result(answer)

    async def replies(self, requests):
        return [await future for future in [self.send(request) for request in requests]]

    async def call(self, request):
        return (await self.replies([request]))[0].get()

    async def wait_connected(self):
        self.is_cut = False

    def _answer(self, request):
        node = self.nodes.get(request.path) if hasattr(request, "path") else None
        if isinstance(request, Transaction):
            return Reply(self._commit(request.operations), self.zxid, None)
        if isinstance(request, GetChildren):
            self.listed += 1
            names = [path.removeprefix(f"{PATHS.log}/") for path in self.nodes if path.startswith(PATHS.log)]
            return Reply([name for name in names if "/" not in name], self.zxid, None)
        if isinstance(request, Create):
            return Reply(self._apply(request), self.zxid, None)
        if isinstance(request, Delete):
            assert request.version in {ANY_VERSION, node.version}
            del self.nodes[request.path]
            return Reply(True, self.zxid, None)
        if isinstance(request, Sync | Exists):
            return Reply(node, self.zxid, None)
        assert isinstance(request, GetData)
        return Reply((node.data, node), self.zxid, None) if node else Reply(None, self.zxid, NoNodeError())

    def _commit(self, operations):
        before = dict(self.nodes)
        results = []
        self.zxid += 1
        for place, operation in enumerate(operations):
            try:
                results.append(self._apply(operation))
            except RefusedError as refusal:
                self.nodes = before
                self.refused += 1
                return [refusal.args[0] if n == place else RolledBackError() for n in range(len(operations))]
        return results

    def _apply(self, operation):
        path, node = operation.path, self.nodes.get(operation.path)
        if isinstance(operation, Create):
            assert operation.flags in {PERSISTENT, SEQUENTIAL}
            if operation.flags == SEQUENTIAL:
                parent = self.nodes[path.rstrip("/")]
                path, parent.entries, parent.pzxid = f"{path}{parent.entries:010d}", parent.entries + 1, self.zxid
            elif node is not None:
                raise RefusedError(NodeExistsError())
            at = dict.fromkeys(("czxid", "mzxid", "pzxid"), self.zxid)
            self.nodes[path] = SimpleNamespace(data=operation.data, version=0, entries=0, **at)
            return path
        if node is None:
            raise RefusedError(NoNodeError())
        if node.version != operation.version:
            raise RefusedError(BadVersionError())
        if isinstance(operation, SetData):
            changed = {"data": operation.data, "version": node.version + 1, "mzxid": self.zxid}
            self.nodes[path] = SimpleNamespace(**{**vars(node), **changed})
        else:
            assert isinstance(operation, CheckVersion)
        return True

    def entries(self):
        """Return the revisions of the log by key, in the log's order."""
        paths = sorted(path for path in self.nodes if path.startswith(PATHS.log) and path.count("/") == 4)
        return {decode_entry(self.nodes[path].data).key: self.nodes[path].czxid for path in paths}

    def segments(self):
        return [
            self.nodes[path].version
            for path in sorted(self.nodes)
            if path.startswith(PATHS.log) and path.count("/") == 3
        ]


def committer(tree, **options):
    change_log = ChangeLog(tree, PATHS)
    versions = Versions(tree, change_log, PATHS)
    defaults = {"timeout_seconds": GUARD_SECONDS, "on_roll": lambda: None, "on_commit": lambda *_: None}
    return Committer(tree, change_log, versions, PATHS, segment_entries=SEGMENT_ENTRIES, **defaults | options)
