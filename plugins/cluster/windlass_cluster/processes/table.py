"""The process table of a cluster that can be upgraded, and whose servers may share a process.

A shared process is recorded as `apiserver`, which is all that the supervisor knows of it. Commands
see a record for each of its servers, all with the same pid. Stopping any of them stops the process, and leaves an
ordinary record for each.
"""

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import replace

from windlass.cli.local.processes import table
from windlass.cli.local.processes.records import SINGLE_PROCESS_MODULE, ProcessRecord
from windlass.config.cluster_plugins import NODE_VARIABLE
from windlass.config.interpreter import OWN_PYTHON

SERVER = [*table.RUN_MODULE, "windlass.cli"]
# Without the columns that tracebacks underline, the loaded code takes 2.5 MB less.
SINGLE_PROCESS = [OWN_PYTHON, "-X", "no_debug_ranges", "-P", "-m", SINGLE_PROCESS_MODULE]
SHARED = "apiserver"
GUESTS = ("manager", "hostagent")


class ProcessTable(table.ProcessTable):
    """Starts the supervisor under the name that a running supervisor's shell has."""

    SUPERVISOR_MODULE = "windlass_cluster.processes.supervisor"

    def start_together(self, commands: Sequence[Sequence[str]], environment: Mapping[str, str]) -> None:
        """Start the commands of stopped servers as one process. Raises WindlassError."""
        servers = [command[len(SERVER) :] for command in commands]
        for name, *_ in servers[1:]:
            self.stop(name, 0)  # the supervisor must not restart it on its own
        shared = [*SINGLE_PROCESS, str(self.log_dir.absolute()), *map(shlex.join, servers)]
        self.start(SHARED, shared, environment)

    def sharing(self) -> dict[str, ProcessRecord]:
        """Return a record for each server of the shared process, running or not. Empty if there is no such process."""
        shared = super().get(SHARED)
        if shared is None or SINGLE_PROCESS_MODULE not in shared.command:
            return {}
        found = {}
        for server in shared.command[shared.command.index(SINGLE_PROCESS_MODULE) + 2 :]:
            words = shlex.split(server)
            name = words[0]
            variables = shared.variables if name == "hostagent" else {**shared.variables, NODE_VARIABLE: ""}
            own = self._read(name)
            if own is None or not own.running or own.pid == shared.pid:
                found[name] = replace(shared, name=name, command=[*SERVER, *words], variables=variables)
        return found

    def get(self, name: str) -> ProcessRecord | None:
        """Return the record of that name, running or not."""
        guest = self.sharing().get(name) if name in GUESTS else None
        return guest or super().get(name)

    def all(self) -> list[ProcessRecord]:
        """Return every record, by name."""
        found = {record.name: record for record in super().all()}
        found |= {name: record for name, record in self.sharing().items() if name in GUESTS}
        return [found[name] for name in sorted(found)]

    def supervised(self) -> set[str]:
        """Return the names of the processes that start again after an exit."""
        kept = super().supervised()
        return kept | self.sharing().keys() if SHARED in kept else kept

    def keep_running(self, *names: str) -> None:
        """Have the supervisor restart these processes whenever they exit; by default, all that have a record."""
        sharing = self.sharing()
        names = names or tuple(record.name for record in self.all())
        super().keep_running(*dict.fromkeys(SHARED if name in sharing else name for name in names))

    def exit_reason(self, name: str) -> str:
        """Describe how a stopped process exited."""
        reason = super().exit_reason(name)
        sharing = self.sharing()
        if name not in sharing:
            return reason
        return f"{reason} (any of {', '.join(sharing)} may be the cause, because they share the process)"

    def end(self, name: str, grace_seconds: float) -> None:
        """Stop a recorded process and keep its record, which shows that `down` has something to clean up."""
        sharing = self.sharing()
        if name not in sharing:
            super().end(name, grace_seconds)
            return
        super().end(SHARED, grace_seconds)
        for record in sharing.values():
            self.save(record)
