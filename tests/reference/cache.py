"""The reference's answers on disk, by release. The reference is started only when one is missing."""

import sqlite3
import zlib

import orjson

from tests.reference import servers
from tests.reference.session import Session
from windlass.version import KUBERNETES_LEVEL, KUBERNETES_RELEASE


def _versioned(key):
    return f"{KUBERNETES_RELEASE} {key}"


class CachedReference:
    def __init__(self, path, kubeconfig, stack):
        path.parent.mkdir(parents=True, exist_ok=True)
        self._database = sqlite3.connect(path, timeout=60)
        stack.callback(self._database.close)
        self._database.execute("CREATE TABLE IF NOT EXISTS answers (key TEXT PRIMARY KEY, value BLOB)")
        self._kubeconfig, self._stack, self._session = kubeconfig, stack, None

    def _read(self, key):
        row = self._database.execute("SELECT value FROM answers WHERE key = ?", (_versioned(key),)).fetchone()
        return row and orjson.loads(zlib.decompress(row[0]))

    def _write(self, values):
        rows = [(_versioned(key), zlib.compress(orjson.dumps(value), 1)) for key, value in values.items()]
        with self._database:
            self._database.executemany("INSERT OR REPLACE INTO answers VALUES (?, ?)", rows)

    async def _connected(self):
        if self._session is None:
            session = Session(
                await self._stack.enter_async_context(servers.reference(self._kubeconfig)), is_reference=True
            )
            version = (await session.call("GET", "/version"))[1].get("gitVersion", "unknown")
            if not version.startswith(f"v{KUBERNETES_LEVEL}."):
                raise SystemExit(f"the reference must be Kubernetes {KUBERNETES_LEVEL}, but its version is {version}")
            self._session = await session.prepare()
        return self._session

    async def document(self, path):
        if self._read(path) is None:
            code, body = await (await self._connected()).call("GET", path)
            assert code == 200, body
            self._write({path: body})
        return self._read(path)

    async def answers(self, kind, resource, cases):
        """Return the answers by id. On an existing server, cases that would store an intrusive object have none."""
        prefix = f"{zlib.crc32(orjson.dumps(kind.definition)):x}/" if kind.definition else ""
        found = {case.id: answer for case in cases if (answer := self._read(prefix + case.id))}
        missing = [case for case in cases if case.id not in found]
        if self._kubeconfig and kind.intrusive:
            missing = [case for case in missing if not case.stored]
        if missing:
            fetched = await (await self._connected()).answers(kind, resource, missing)
            self._write({prefix + key: answer for key, answer in fetched.items()})
            found |= fetched
        return found
