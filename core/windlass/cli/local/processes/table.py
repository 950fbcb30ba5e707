"""Start and stop processes through the supervisor."""

import os
import time
import weakref
from collections.abc import Mapping, Sequence

from windlass.cli.local.processes.control import REVISION, SOCKET, Control
from windlass.cli.local.processes.location import record_location
from windlass.cli.local.processes.records import ProcessRecord, Records, clean_environment, spawn
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import WindlassError
from windlass.serving import oom

SUPERVISOR = "supervisor"
RUN_MODULE = (OWN_PYTHON, "-P", "-m")
RESTART_LOOP = """
resume=
until "$@" $resume; do
    [ -S "$0" ] || exit 1
    [ -z "$resume" ] || sleep 1
    resume=--resume
done
"""
"""A shell is the supervisor's parent, and starts it again after a crash, which leaves its socket `$0` behind."""
START_SECONDS = 120.0
POLL_SECONDS = 0.02


class ProcessTable(Records):
    """The processes of one data directory, as a command sees them."""

    SUPERVISOR_MODULE = "windlass.cli.local.processes.supervisor"
    """Later releases must keep this name: a running supervisor's shell has it."""
    _control: Control | None = None

    def start(self, name: str, command: Sequence[str], environment: Mapping[str, str] | None = None) -> ProcessRecord:
        """Start a command unless it runs. It is not restarted until `keep_running`. Raises WindlassError."""
        known = self.get(name)
        if known is None or not known.running:
            record_location(self.run_dir)
            self._supervisor().request(
                "start", name=name, command=command, variables=environment or {}, environment=clean_environment({})
            )
        record = self.get(name)
        if record is None:
            raise WindlassError(f"{name} was stopped by another command while it started")
        return record

    def keep_running(self, *names: str) -> None:
        """Have the supervisor restart these processes whenever they exit; by default, all that have a record."""
        names = names or tuple(record.name for record in self.all())
        for name in names:
            self.mark_kept(name)
        self._supervisor().request("keep", names=names, environment=clean_environment({}))

    def supervised(self) -> set[str]:
        """Return the names of the processes that start again after an exit."""
        return set(self.kept())

    def release(self, name: str) -> None:
        """Stop restarting a process."""
        (self.run_dir / f"{name}.kept").unlink(missing_ok=True)
        if control := self._connected():
            control.request("release", name=name)

    def end(self, name: str, grace_seconds: float) -> None:
        """Stop a recorded process and keep its record, which shows that `down` has something to clean up."""
        self.release(name)
        if record := self.get(name):
            record.stop(grace_seconds)

    def stop(self, name: str, grace_seconds: float) -> None:
        """Stop a recorded process and delete its record."""
        self.end(name, grace_seconds)
        (self.run_dir / f"{name}.json").unlink(missing_ok=True)

    def exit_reason(self, name: str) -> str:
        """Describe how a stopped process exited."""
        if control := self._connected():
            control.request("ping")  # the supervisor handles exits before requests
        record = self.get(name)
        return record.last_exit if record and record.last_exit else "exited"

    def supervisor_pid(self) -> int | None:
        """Return the supervisor's process id; None if none runs."""
        control = self._connected()
        return control.pid if control else None

    def require_replaceable_supervisor(self) -> None:
        """Raise WindlassError for one of revision 1. Its `up --foreground` would exit with it, and stop a container."""
        control = self._connected()
        if control and control.revision == 1:
            raise WindlassError(
                f"the supervisor (pid {control.pid}) is more than one release behind; run `systemctl restart "
                "windlass`, or without a unit `windlass down --keep-pods` and `windlass up`"
            )

    def replace_supervisor(self) -> None:
        """Start a supervisor from the installed code, which adopts the processes. Raises WindlassError."""
        self.disconnect()
        control = self._connected()
        if control and control.pid:
            control.terminate()
            self.disconnect()
        self._supervisor().request("keep", names=self.kept(), environment=clean_environment({}))

    def disconnect(self) -> None:
        """Let the supervisor exit once it has no process to restart."""
        if self._control is not None:
            self._control.close()
            self._control = None

    def _connected(self) -> Control | None:
        if self._control is None:
            control = Control.connect(self.run_dir)
            if control:
                self._control = control
                weakref.finalize(self, control.close)
        return self._control

    def _supervisor(self) -> Control:
        """Connect to the supervisor, and start it first if none runs or it has a lower revision."""
        control = self._connected()
        if control is None:
            return self._start_supervisor()
        self.require_replaceable_supervisor()
        if control.revision < REVISION:
            control.kill()
            self.disconnect()
            control = self._start_supervisor()
            control.request("keep", names=self.kept(), environment=clean_environment({}))
        return control

    def _start_supervisor(self) -> Control:
        run_dir = self.run_dir.resolve()
        log_dir = self.log_dir.resolve()
        command = [
            "/bin/sh",
            "-c",
            RESTART_LOOP,
            str(run_dir / SOCKET),
            *RUN_MODULE,
            self.SUPERVISOR_MODULE,
            str(run_dir),
            str(log_dir),
        ]
        log = self.log_path(SUPERVISOR)
        deadline = time.monotonic() + START_SECONDS
        pid = 0
        while (control := self._connected()) is None:
            with oom.protected():
                pid = pid or spawn(command, clean_environment({}), log)
            exited, status = os.waitpid(pid, os.WNOHANG)
            if status or time.monotonic() > deadline:
                raise WindlassError(f"the supervisor did not start; see {log}")
            if exited:  # another supervisor had the lock while it started or exited
                pid = 0
            time.sleep(POLL_SECONDS)
        return control
