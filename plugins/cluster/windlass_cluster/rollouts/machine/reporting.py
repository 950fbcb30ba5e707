"""Keep a machine's report up to date. A thread repeats it while a step blocks, to show that the machine is alive."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from typing import Any
from uuid import uuid4

from windlass.cli.local.datadir import DataDir
from windlass_cluster.cluster import Cluster
from windlass_cluster.rollouts.machine.connection import OUTAGE_SECONDS, Connection, RequestError
from windlass_cluster.rollouts.model import Report

BEAT_SECONDS = 5.0


class Reporter:
    """Writes `report`. The lock keeps an older report from overtaking a newer one."""

    def __init__(self, cluster: Cluster, data_dir: DataDir) -> None:
        nodes = tuple(node for node, _ in cluster.identities())
        self.report = Report(cluster.node_name, nodes, is_control_plane=not cluster.joined)
        self._cluster = cluster
        self._data_dir = data_dir
        self._connection = Connection(cluster, data_dir)
        self._written: Report | None = None
        self._lock = threading.Lock()

    def update(self, **fields: Any) -> None:
        """Change fields of the report, without writing it."""
        self.report = replace(self.report, **fields)

    def flush(self, *, even_unchanged: bool = False) -> bool:
        """Write the report if it has changed. Return whether the API has it."""
        with self._lock, suppress(RequestError), closing(self._connection):
            report = self.report
            if even_unchanged or report != self._written:
                self._connection.write_report(replace(report, beat=uuid4().hex))
                self._written = report
        return self._written == self.report

    def write_through_own_server(self) -> None:
        """Prove that this control plane's API server accepts writes. Raises RequestError."""
        own = Connection(self._cluster, self._data_dir, [self._cluster.server])
        with self._lock, closing(own):
            own.write_report(replace(self.report, beat=uuid4().hex), OUTAGE_SECONDS)

    @contextmanager
    def beating(self) -> Iterator[None]:
        """Repeat the report until the block ends."""
        has_ended = threading.Event()

        def beat() -> None:
            while not has_ended.wait(BEAT_SECONDS):
                self.flush(even_unchanged=True)

        threading.Thread(target=beat, daemon=True).start()
        try:
            yield
        finally:
            has_ended.set()
