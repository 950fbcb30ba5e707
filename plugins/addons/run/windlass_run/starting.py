"""Takes a run from its command line to its exit code."""

import sys
import tempfile
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from pathlib import Path

import click

from windlass import ConfigError, ForbiddenError, NotFoundError, Obj
from windlass.apis.resources import JOBS
from windlass.client import Client
from windlass.commands import Scope
from windlass.plugin.hostfs.files import staging_directory
from windlass_images.public import Program
from windlass_run import fallback, output, retention
from windlass_run.launched_sessions import LaunchedSession, session_of
from windlass_run.launching import TOOLS, Launch, Storage, with_launcher
from windlass_run.options import Options
from windlass_run.preparation import Preparation
from windlass_run.probing import lacks_tools
from windlass_run.programs import Package, Report, package
from windlass_run.reminders import remind
from windlass_run.sessions import Session
from windlass_run.streams.inputs import Input, may_have_data
from windlass_run.streams.printing import are_merged
from windlass_run.submission import submit
from windlass_run.workdir.places import places_of
from windlass_run.workdir.records import Record, record_path

STDIN = 0


class _NoLauncherError(Exception):
    """The run must be submitted without a launcher. Its program has not started."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NewRun:
    """`objects` returns the run's objects without a launcher. `trials` are the numbers of an array's trials."""

    scope: Scope
    program: Program
    options: Options
    objects: Callable[[Package, Options], list[Obj]]
    trials: Sequence[int]
    is_shell: bool
    is_detached: bool
    is_dry_run: bool
    wants_launcher: bool
    allows_missing_results: bool
    allows_no_claim: bool
    report: Report

    def run(self) -> int:
        """Submit the run, follow it unless it is detached, and return the exit code. Raises WindlassError."""
        session = self.scope.run_light(self._start)
        return session.finish() if session else 0

    async def _start(self, client: Client) -> Session | None:
        if not self.is_dry_run and (self.is_detached or not self.wants_launcher) and may_have_data(STDIN):
            self.report("warning: standard input is not passed on with --detach or --no-launcher")
        if self.wants_launcher:
            try:
                with ExitStack() as stack:
                    return await self._start_with_launcher(client, stack)
            except _NoLauncherError as error:
                self.report(fallback.warning(str(error)))
        return await self._start_without_launcher(client)

    async def _start_with_launcher(self, client: Client, stack: ExitStack) -> Session | None:
        if not (self.program.command or self.is_shell):
            raise _NoLauncherError("you have named no command")
        places = places_of(self.program, self.options)
        is_followed = not (self.is_detached or self.is_dry_run or self.is_shell)
        scratch = tempfile.TemporaryDirectory(prefix="windlass-run-", dir=staging_directory())
        directory = Path(stack.enter_context(scratch))
        preparation = Preparation(
            self.program,
            self.options,
            places,
            self.trials,
            is_followed,
            directory,
            self.report,
            self.allows_missing_results,
        )
        objects = self.objects(
            await preparation.package(client, self.scope.namespace), replace(self.options, output="")
        )
        pods = objects[0]["spec"]["completions"]
        # A claim among printed manifests would have no owner, and stay forever.
        has_template = pods > 1 or (self.is_dry_run and not self.options.outputs)
        size = await preparation.claim_size(client, self.scope.namespace)
        launch = preparation.launch(Storage.CLAIM_FOR_EACH_POD if has_template else Storage.CLAIM, size)
        is_uploaded = bool(self.options.image) and launch.has_large_seeds
        if not is_uploaded:
            scratch.cleanup()  # now, since this process may be killed
        if self.is_shell:
            launch = replace(launch, streams="terminal")
        elif is_followed and are_merged():
            launch = replace(launch, streams="merged")
        if self.is_dry_run:
            _print(with_launcher(objects, replace(launch, checks_image=True), self.options))
            return None
        if self.is_detached and self.options.image:
            launch = await _after_probe(client, objects[0], launch)
        elif is_followed:  # this process may be gone by the time that the pod starts
            launch = replace(launch, checks_image=True)
        await remind(client, self.scope.namespace, places[0].local, self.report)
        needs_claim = self.is_detached or not self.allows_no_claim
        launch = await preparation.checked(client, self.scope.namespace, launch, pods, needs_claim=needs_claim)
        stdin = None
        if is_followed and sys.stdin:
            stdin = Input(STDIN, stack.enter_context(tempfile.TemporaryFile(dir=staging_directory())))  # noqa: SIM115
            launch = replace(launch, input=stdin.kind())
        job = await _submit_with_launcher(client, with_launcher(objects, launch, self.options))
        record = Record(job)
        record.begin(places, preparation.seeds.sent)
        if not record.is_stored():
            self.report(f"warning: cannot write to {record_path(job).parent}; set XDG_STATE_HOME")
            self.report("hint: until then, a later fetch replaces no file, and a later run gets no ignored result")
        session = LaunchedSession(self.scope, job, record, reporter=self.report)
        session.relay.input = None if launch.input == "none" else stdin
        session.relay.seeds = preparation.seeds if is_uploaded else None
        return await self._follow_launched(client, job, session)

    async def _follow_launched(self, client: Client, job: Obj, session: LaunchedSession) -> Session | None:
        """Like `_follow`, but handle an image that turns out not to run the launcher."""
        followed = await self._follow(client, job, session)
        if session.has_lost_launcher:
            job = await client.get(JOBS, job["metadata"]["name"], self.scope.namespace)
            return await self._stay_attached(client, job, session_of(self.scope, job, None, self.report))
        if session.launcher_failure():
            with suppress(NotFoundError):
                await client.delete(
                    JOBS, job["metadata"]["name"], self.scope.namespace, propagation_policy="Background"
                )
            raise _NoLauncherError(session.launcher_failure())
        return followed

    async def _start_without_launcher(self, client: Client) -> Session | None:
        outputs = places_of(self.program, self.options)[1:]
        if len(outputs) > 1:
            raise ConfigError("a run without the launcher has only one output; use subdirectories of one directory")
        packaged = await package(client, self.scope.namespace, self.program, self.options, self.report)
        objects = self.objects(packaged, self.options)
        if self.is_dry_run:
            _print(objects)
            return None
        job = await submit(client, objects)
        directory = outputs[0].local if outputs else None
        if directory:
            output.remember_directory(job, directory)
        return await self._follow(client, job, Session(self.scope, job, directory, self.report))

    async def _follow(self, client: Client, job: Obj, session: Session) -> Session | None:
        """Return the session once the run has finished or its shell is ready, or None for a detached run."""
        if self.is_detached:
            click.echo(job["metadata"]["name"])
            self.report(f"hint: follow it with `{session.command('attach')}`{_retention_note(job)}")
            return None
        self.report(f"submitted {job['metadata']['name']}")
        return await self._stay_attached(client, job, session)

    async def _stay_attached(self, client: Client, job: Obj, session: Session) -> Session:
        try:
            await session.follow(client, cancels=True)
        except Exception:  # as when the token is revoked, or the disk is full
            period = _retention_note(job)
            self.report(f"hint: unless it was deleted, the run goes on; see `{session.command('attach')}`{period}")
            raise
        return session


def _retention_note(job: Obj) -> str:
    return f"; its files stay {retention.period_of(job)}" if retention.is_unfetched(job) else ""


async def _after_probe(client: Client, job: Obj, launch: Launch) -> Launch:
    is_lacking = await lacks_tools(client, job)
    if is_lacking:
        raise _NoLauncherError(f"its image lacks /bin/sh or one of: {TOOLS}")
    return replace(launch, checks_image=is_lacking is None)


async def _submit_with_launcher(client: Client, objects: Sequence[Obj]) -> Obj:
    try:
        return await submit(client, objects)
    except ForbiddenError as error:
        if error.message.startswith("configmaps"):
            raise _NoLauncherError(error.message) from error
        raise


def _print(objects: Sequence[Obj]) -> None:
    from windlass.documents import to_yaml  # noqa: PLC0415 - PyYAML is slow to import

    click.echo("---\n".join(map(to_yaml, objects)), nl=False)
