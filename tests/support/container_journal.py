"""Follows the calls that a simulated node makes to its runtime."""

from windlass.plugin.interfaces.runtime import ExecResult


class Journal:
    """What happened to containers, in order, with the time of it."""

    def __init__(self, node):
        self.entries = []
        self.node = node
        self.exec_seconds = {}
        self.exec_codes = {}
        self._start, self._stop = node.runtime.start_container, node.runtime.stop_container
        node.runtime.start_container = self.start
        node.runtime.stop_container = self.stop
        node.runtime.exec_sync = self.exec_sync

    async def _name(self, container_id):
        return (await self.node.runtime.container_status(container_id)).name

    def note(self, what, name):
        self.entries.append((what, name, self.node.clock.monotonic()))

    async def start(self, container_id):
        await self._start(container_id)
        self.note("start", await self._name(container_id))

    async def stop(self, container_id, timeout_seconds):
        name = await self._name(container_id)
        self.note("stop", f"{name} {timeout_seconds:g}")
        await self._stop(container_id, timeout_seconds)
        self.note("stopped", name)

    async def exec_sync(self, container_id, command, *, timeout_seconds, max_output_bytes=16384):
        self.note("exec", command[0])
        await self.node.clock.sleep(self.exec_seconds.get(command[0], 0))
        return ExecResult(self.exec_codes.get(command[0], 0), b"secret output")

    def order(self, *kinds):
        return [name.split()[0] for what, name, _ in self.entries if what in kinds]

    def of(self, what):
        return [(name, at) for kind, name, at in self.entries if kind == what]
