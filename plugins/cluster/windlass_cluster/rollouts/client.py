"""What a command does: learn about the machines, upload files, start a rollout and follow it."""

import asyncio
import base64
import hashlib
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from uuid import uuid4

from windlass.apimachinery.meta import is_ready, labels_of
from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass.client.messages import path_of
from windlass.errors import AlreadyExistsError, ApiError, ConflictError, NotFoundError, WindlassError
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.model import Change, File, Phase, Plugin, Progress, Report, Rollout, RolloutError, State

MAX_FILE_BYTES = 64 << 20
MAX_STORED_BYTES = 128 << 20
"""Every API server keeps the stored files in memory."""
MAX_LOGGED_LENGTH = 500
POLL_SECONDS = 0.5
QUERY_SECONDS = 60.0
OUTAGE_SECONDS = 600.0
NOT_SERVED = (
    "the API server does not serve MachineRollouts; upgrade Windlass on each control plane, and do not block the "
    "plugin windlass-rollouts there"
)


@dataclass(frozen=True, slots=True)
class Machine:
    """A machine and the labels of each of its nodes. One that is not live has its last report, or an empty one."""

    report: Report
    is_live: bool
    labels: Mapping[str, Mapping[str, str]]
    unready_nodes: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        """The name of its node, or its host name if it has none or several."""
        return self.report.name


class Rollouts:
    """The rollouts of one cluster. Every method raises ForbiddenError unless the user is in `system:masters`."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def read(self) -> Rollout:
        """Return the latest rollout. Raises RolloutError if the API server does not serve them."""
        return wire.rollout_of(await self._stored())

    async def reports(self) -> list[Report]:
        """Return the machines' last reports. There are none before the first `query_machines`."""
        return [wire.report_of(obj) for obj in (await self._client.list(wire.REPORTS))["items"]]

    async def query_machines(self, timeout_seconds: float = QUERY_SECONDS) -> list[Machine]:
        """Have every machine report, and return them with the control planes first. Waits only for Ready nodes."""
        earlier = {report.name: report.beat for report in await self._reports_if_served()}
        # Any new value makes each machine write its report again, with a new `beat`.
        await self._update(lambda rollout: replace(rollout, survey=uuid4().hex))
        deadline = time.monotonic() + timeout_seconds
        while True:
            reports = await self.reports()
            nodes = await self._nodes()
            live = [report for report in reports if report.beat != earlier.get(report.name)]
            awaited = {name for name, node in nodes.items() if is_ready(node)}
            awaited -= {node for report in live for node in report.nodes}
            has_all = not awaited and any(report.is_control_plane for report in live)
            if has_all or time.monotonic() > deadline:
                return _machines(reports, live, nodes)
            await asyncio.sleep(POLL_SECONDS)

    async def upload(self, path: Path) -> File:
        """Store a file in the cluster. It is deleted some time after no rollout needs it. Raises RolloutError."""
        content = await asyncio.to_thread(path.read_bytes)
        if len(content) > MAX_FILE_BYTES:
            raise RolloutError(
                f"{path.name} has {len(content) >> 20} MiB, but the cluster stores at most {MAX_FILE_BYTES >> 20} MiB "
                "per file; install it from an index or a URL that every machine can reach"
            )
        file = File(path.name, hashlib.sha256(content).hexdigest(), len(content))
        for index, name in enumerate(wire.chunk_names(file)):
            data = base64.b64encode(content[index * wire.CHUNK_BYTES : (index + 1) * wire.CHUNK_BYTES]).decode()
            chunk = {"apiVersion": wire.CHUNKS.api_version, "kind": "FileChunk", "metadata": {"name": name}}
            with suppress(AlreadyExistsError):
                await self._client.create(wire.CHUNKS, {**chunk, "data": data})
        return file

    async def start(
        self, change: Change, machines: Sequence[Machine], *, after: Rollout, plugins: Sequence[Plugin] | None = None
    ) -> Rollout:
        """Start a rollout. `machines` are the result of `query_machines`, in the order of their turns.

        `plugins` is the whole new set; by default it stays as it is. `after` is the result of `read` that the change is
        based on. Raises RolloutError if another rollout is active, or has started since.
        """

        def started(current: Rollout) -> Rollout:
            check_idle(current)
            if current.id != after.id or after.is_active:
                raise RolloutError(
                    f"another command has changed the cluster meanwhile ({current.change.description}); "
                    "run this one again"
                )
            rollout = replace(
                current,
                id=uuid4().hex,
                change=change,
                plugins=current.installed if plugins is None else tuple(plugins),
                previous_plugins=current.installed,
                phase=Phase.CHECKING,
                turn="",
                machines=tuple(map(_first_progress, machines)),
                message="",
            )
            _check_size(rollout)
            return rollout

        # The audit log has the URI, but not the body, which contains the plugins' configuration.
        return await self._update(started, {"change": change.description[:MAX_LOGGED_LENGTH]})

    async def follow(self, rollout_id: str) -> AsyncIterator[Rollout]:
        """Yield a rollout whenever it changes, until it has finished. Waits while the API server is unavailable.

        Raises RolloutError if that takes too long, or if another rollout has replaced this one.
        """
        last = None
        deadline = time.monotonic() + OUTAGE_SECONDS
        while last is None or last.is_active:
            try:
                rollout = await self.read()
            except (WindlassError, OSError) as error:
                is_denied = isinstance(error, ApiError) and error.code in (401, 403)
                if is_denied or time.monotonic() > deadline:
                    raise RolloutError(f"cannot follow the rollout, which continues by itself: {error}") from error
            else:
                if rollout.id != rollout_id:
                    raise RolloutError("another rollout has replaced this one; see `windlass status`")
                deadline = time.monotonic() + OUTAGE_SECONDS
                if rollout != last:
                    last = rollout
                    yield rollout
                    continue
            await asyncio.sleep(POLL_SECONDS)

    async def cancel(self, reason: str) -> Rollout:
        """Make all machines return, if a rollout is active."""

        def cancelled(rollout: Rollout) -> Rollout:
            if not rollout.is_active or rollout.phase is Phase.RETURNING:
                return rollout
            return replace(rollout, phase=Phase.RETURNING, message=reason)

        return await self._update(cancelled)

    async def _stored(self) -> Obj:
        try:
            listed = await self._client.list(wire.ROLLOUTS)
        except NotFoundError as error:
            raise RolloutError(NOT_SERVED) from error
        return next(iter(listed["items"]), {})

    async def _reports_if_served(self) -> list[Report]:
        await self._stored()  # raises RolloutError if the kinds are not served
        return await self.reports()

    async def _nodes(self) -> dict[str, Obj]:
        with suppress(NotFoundError):  # a control plane can run without the kind
            return {node["metadata"]["name"]: node for node in (await self._client.list(NODES))["items"]}
        return {}

    async def _update(self, change: Callable[[Rollout], Rollout], params: Mapping[str, str] | None = None) -> Rollout:
        """Apply a change to the stored rollout, and retry after a conflict."""
        while True:
            stored = await self._stored()
            rollout = change(wire.rollout_of(stored))
            method = "PUT" if stored else "POST"
            name = wire.NAME if stored else ""
            body = wire.rollout_object(rollout, stored)
            with suppress(AlreadyExistsError, ConflictError):
                await self._client.raw(method, path_of(wire.ROLLOUTS, name=name), params=params, body=body)
                return rollout


def check_idle(rollout: Rollout) -> None:
    """Raise RolloutError if a rollout is active."""
    if rollout.is_active:
        raise RolloutError(
            f"another rollout is in progress ({rollout.change.description}); wait until `windlass status` shows that "
            "it has finished"
        )


def _check_size(rollout: Rollout) -> None:
    needed = replace(rollout, previous_plugins=()).files
    size = sum({file.sha256: file.size for file in needed if not file.url}.values())
    if size > MAX_STORED_BYTES:
        raise RolloutError(
            f"the files have {size >> 20} MiB together, but the cluster stores at most {MAX_STORED_BYTES >> 20} MiB; "
            "install large wheels from an index or a URL that every machine can reach"
        )


def _machines(reports: Sequence[Report], live: Sequence[Report], nodes: Mapping[str, Obj]) -> list[Machine]:
    # A machine that does not respond, and whose Nodes were all deleted, has left the cluster.
    known = [report for report in reports if report in live or not report.nodes or nodes.keys() & report.nodes]
    unreported = nodes.keys() - {node for report in known for node in report.nodes}
    known += [Report(name, nodes=(name,)) for name in unreported]
    known.sort(key=lambda report: (not report.is_control_plane, report.name))
    machines = []
    for report in known:
        labels = {name: labels_of(nodes[name]) for name in report.nodes if name in nodes}
        unready = tuple(name for name in labels if not is_ready(nodes[name]))
        machines.append(Machine(report, report in live, labels, unready))
    return machines


def _first_progress(machine: Machine) -> Progress:
    if machine.is_live:
        return Progress(machine.name)
    return Progress(machine.name, State.OFF, "it does not respond", machine.report.beat)
