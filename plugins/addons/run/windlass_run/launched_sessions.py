"""The session of a run that has a launcher."""

import asyncio
import signal
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path

from windlass import ForbiddenError, Obj, WindlassError
from windlass.aio import first
from windlass.apis.resources import PODS
from windlass.client import Client
from windlass.commands import Scope, is_disconnected
from windlass.objects import annotations_of, is_being_deleted
from windlass_run import fallback, names, output, retention, states
from windlass_run.launching import Layout, layout_of
from windlass_run.programs import Report
from windlass_run.relay import Relay
from windlass_run.results import Result
from windlass_run.sessions import Session, report
from windlass_run.streams.printing import are_merged
from windlass_run.submission import cancel
from windlass_run.watching import Watcher
from windlass_run.workdir.delivery import Delivery
from windlass_run.workdir.places import places_in
from windlass_run.workdir.records import Record

DISCONNECT_SECONDS = 0.5
"""sshd closes the streams one after the other."""


def session_of(scope: Scope, job: Obj, directory: Path | None, reporter: Report = report) -> Session:
    """Return the session of a run that was submitted earlier. Raises WindlassError."""
    if layout_of(job):
        return LaunchedSession(scope, job, Record(job), directory, reporter)
    if fallback.reason_of(job):
        reporter(fallback.warning(fallback.reason_of(job)))
        for place in Record(job).places[1:]:
            output.remember_directory(job, place.local)
    return Session(scope, job, directory, reporter)


class LaunchedSession(Session):
    """Reads the streams from the run's volumes, not the logs, and fetches every change to the working directory."""

    def __init__(
        self, scope: Scope, job: Obj, record: Record, directory: Path | None = None, reporter: Report = report
    ) -> None:
        super().__init__(scope, job, directory, reporter)
        layout = layout_of(job)
        assert layout is not None
        self._layout: Layout = layout
        self._record = record
        self._is_submitter = False
        own_directory = Path(Path(self._name).name).absolute()
        places = record.places
        # With another directory than the run's only output, all files go there instead of to the recorded places.
        if directory and (len(places) != 2 or places[1].local != directory.absolute()):
            places = []
        self._uses_recorded_places = bool(places)
        places = places or places_in((directory or own_directory).absolute(), layout.root, layout.outputs)
        self._delivery = Delivery(record, places, own_directory)
        self.relay = Relay(job, layout, self._delivery, reporter)

    def print_earlier_output(self) -> None:
        """Look up the run's pods. The relay prints each volume from its start."""
        self._find_pods()
        if self._layout.streams == "merged" and not are_merged():
            self._report("warning: standard error arrives on standard output, as both went to one place at the start")

    async def _follow(self, client: Client, watcher: Watcher, *, cancels: bool) -> None:
        self._is_submitter = cancels
        if self.is_shell:
            await super()._follow(client, watcher, cancels=cancels)
            return

        async def stop_at_closed_pipe() -> None:
            await self.relay.pipe_closed.wait()
            # A reader such as `head` leaves standard error open. A lost connection closes both.
            if not cancels or await asyncio.to_thread(is_disconnected, sys.stderr, DISCONNECT_SECONDS):
                raise BrokenPipeError
            await cancel(client, self._job)  # a local program would get SIGPIPE
            await asyncio.Event().wait()

        earlier = list(self._pods.values())
        try:
            await first(self.relay.follow(client, watcher, earlier), stop_at_closed_pipe())
        except* ForbiddenError:
            self._report("warning: you may not exec into the run's pods, so this is its log, and it gets no input")
            self.relay.prints = False
            await self._logs.follow(client, (), watcher.until)

    @property
    def has_lost_launcher(self) -> bool:
        """Whether the cluster has taken the launcher out meanwhile, so that the run needs another session."""
        return bool(fallback.reason_of(self._job))

    def launcher_failure(self) -> str:
        """Return why the launcher cannot work in the run's image, or ''. If so, no program has started."""
        reasons = [states.launcher_failure(pod) for pod in self._pods.values() if not is_being_deleted(pod)]
        return reasons[0] if reasons and all(reasons) else ""

    def _conclude(self, result: Result) -> int:
        pods = list(self._pods.values())
        failure = None
        if self._may_have_run():
            failure = self._collect(pods, all_attempts=False)
        if failure or names.DIRECTORY not in annotations_of(self._job):
            self._logs.print([] if self.is_shell else self.relay.unprinted(pods))
        if self.relay.pipe_closed.is_set():
            self._report(f"{self._name} {result.summary}, and the reader of its output has exited")
        else:
            self._report_result(result)
        # A user who may only read gets the exit code, and so does one who has the files already.
        is_excused = isinstance(failure, ForbiddenError) or not retention.is_unfetched(self._job)
        if failure and is_excused and not self._layout.outputs:
            self._report(f"warning: {self._explained(failure)}")
        else:
            self._report_delivery(failure)
        return states.KILLED_BY + signal.SIGPIPE if self.relay.pipe_closed.is_set() else result.code

    def _may_have_run(self) -> bool:
        """Return False if no program has started. A reader could fail for the same reason, such as a missing image."""
        if self.launcher_failure():
            return False
        return not self._is_submitter or self._was_seen_running

    def fetch(self) -> None:
        """Copy the changed files to this machine. Raises WindlassError."""
        self.relay.prints = False
        self._report_delivery(self._collect(self._scope.items(PODS, f"{names.LABEL}={self._name}"), all_attempts=True))
        if not (self._delivery.paths() or self._layout.outputs):
            self._report("the run has written no files")

    def _collect(self, pods: Sequence[Obj], *, all_attempts: bool) -> WindlassError | None:
        is_final = states.is_finished(self._job)
        try:
            self._scope.run_light(partial(self.relay.collect, pods=pods, is_final=is_final, all_attempts=all_attempts))
        except WindlassError as error:
            return error
        return None

    def _report_delivery(self, failure: WindlassError | None) -> None:
        for line in self._delivery.summary(is_complete=failure is None):
            self._report(line)
        if failure:
            raise self._explained(WindlassError(f"the output is incomplete: {failure}")) from failure
        if self.relay.skipped_claims:
            claim, *others = (skipped["metadata"]["name"] for skipped in self.relay.skipped_claims)
            kept = f"the earlier files stay in the claim {claim}" + (f" and {len(others)} more" if others else "")
            self._report("warning: an attempt could not get the directory of the one before it, and started afresh")
            self._report(f"hint: {kept}; while their node is up, `{self.command('fetch')}` gets them")
        elif self._record.places and states.is_finished(self._job):
            self._mark_fetched(self._delivery.paths())
            if self._uses_recorded_places:
                self._record.end()
