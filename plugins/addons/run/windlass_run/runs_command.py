"""`windlass runs`, for the runs that were submitted."""

from collections import defaultdict
from contextlib import suppress
from functools import partial
from pathlib import Path
from textwrap import shorten

import click

from windlass import ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import JOBS, PERSISTENTVOLUMECLAIMS, PODS
from windlass.client import Client
from windlass.clock import parse_rfc3339
from windlass.commands import Columns, Scope, all_namespaces_option, scoped_command
from windlass.objects import annotations_of, labels_of
from windlass_run import names, results, retention, states
from windlass_run.launched_sessions import LaunchedSession, session_of
from windlass_run.launching import layout_of
from windlass_run.run_command import AttachingCommand
from windlass_run.sessions import Session, report
from windlass_run.submission import cancel
from windlass_run.workdir.places import check_directory
from windlass_run.workdir.records import Record

output_option = click.option(
    "--output",
    "directory",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Where its files go.  [default: as submitted from this machine, or else the run's name]",
)


class _Runs(click.Group):
    """A group whose default command is `list`."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        has_command = ctx.resilient_parsing or (args and (args[0] in ctx.help_option_names or args[0][:1] != "-"))
        return super().parse_args(ctx, args if has_command else ["list", *args])


@click.group(cls=_Runs)
def runs() -> None:
    """List runs, attach to them, fetch their output, and cancel or delete them."""


def _job(scope: Scope, name: str) -> Obj:
    name = name.removeprefix("job/")
    try:
        job = scope.get(JOBS, name)
    except NotFoundError:
        advice = f"`windlass runs` lists them. If it has been cleaned up, see `windlass logs job/{name}`"
        with suppress(ForbiddenError):
            for claim in scope.items(PERSISTENTVOLUMECLAIMS, names.LABEL):
                if labels_of(claim)[names.LABEL] == name and not claim["metadata"].get("ownerReferences"):
                    advice = f"its files are still in the claim {claim['metadata']['name']}, which --volume can mount"
        raise WindlassError(f"there is no run {name} in the namespace {scope.namespace}; {advice}") from None
    if labels_of(job).get(names.LABEL) != name:
        raise WindlassError(f"the Job {name} was not submitted by `windlass run`")
    return job


@scoped_command("list")
@all_namespaces_option
def list_runs(scope: Scope) -> None:
    """List the runs, the newest last. This is the default."""
    pods: dict[tuple[str, str], list[Obj]] = defaultdict(list)
    for pod in scope.items(PODS, names.LABEL):
        pods[pod["metadata"]["namespace"], labels_of(pod)[names.LABEL]].append(pod)
    rows = [["NAMESPACE", "NAME", "STATE", "SUBMITTED", "COMMAND", "DETAILS"]]
    for job in sorted(scope.items(JOBS, names.LABEL), key=lambda job: job["metadata"]["creationTimestamp"]):
        namespace = job["metadata"]["namespace"]
        name = job["metadata"]["name"]
        created = job["metadata"]["creationTimestamp"]
        state, details = results.state_of(job, pods[namespace, name])
        if states.is_finished(job) and retention.is_unfetched(job):
            expiry = retention.expiry_of(job)
            until = f"{expiry:%Y-%m-%d %H:%M}" if expiry else "fetched or deleted"
            details = "; ".join(filter(None, [details, f"not fetched, kept until {until}"]))
        command = shorten(annotations_of(job).get(names.COMMAND, ""), 40, placeholder=" ...")
        rows.append([namespace, name, state, f"{parse_rfc3339(created).astimezone():%Y-%m-%d %H:%M}", command, details])
    if len(rows) == 1:
        where = f"the namespace {scope.namespace}" if scope.namespace else "any namespace"
        report(f"no runs in {where}")
        return
    first_column = 1 if scope.namespace else 0
    for line in Columns().align(row[first_column:] for row in rows):
        click.echo(line.rstrip())


@scoped_command("attach", AttachingCommand)
@click.argument("name")
@output_option
def attach(scope: Scope, name: str, directory: Path | None) -> None:
    """Show a run's output from its start, fetch its files, and exit with its exit code.

    Ctrl-C only detaches.
    """
    job = _job(scope, name)
    if directory:
        _check(job, directory)
    session = _follow(scope, job, directory)
    if isinstance(session, LaunchedSession) and session.has_lost_launcher:
        session = _follow(scope, _job(scope, name), directory)
    click.get_current_context().exit(session.finish())


def _follow(scope: Scope, job: Obj, directory: Path | None) -> Session:
    session = session_of(scope, job, directory)
    try:
        session.print_earlier_output()
        scope.run_light(lambda client: session.follow(client, cancels=False))
    except KeyboardInterrupt:
        report(f"hint: the run goes on; `{session.command('cancel')}` stops it")
        raise
    return session


@scoped_command("fetch")
@click.argument("name")
@output_option
def fetch(scope: Scope, name: str, directory: Path | None) -> None:
    """Copy the files that a run has written so far."""
    job = _job(scope, name)
    _check(job, directory)
    session_of(scope, job, directory).fetch()
    if not states.is_finished(job):
        report("warning: the run has not finished, so a file may be incomplete")


def _check(job: Obj, directory: Path | None) -> None:
    if names.OUTPUT not in annotations_of(job) and not layout_of(job):
        raise WindlassError(f"{job['metadata']['name']} was submitted without --output, so it has no files")
    if directory:
        check_directory(directory)


@scoped_command("cancel")
@click.argument("runs", nargs=-1, required=True, metavar="NAME...")
def cancel_runs(scope: Scope, runs: tuple[str, ...]) -> None:
    """Stop runs. Their logs and files stay."""
    for job in [_job(scope, name) for name in runs]:
        is_cancelled = scope.run_light(lambda client, job=job: cancel(client, job))  # type: ignore[misc]
        click.echo(f"{job['metadata']['name']} {'cancelled' if is_cancelled else 'has already ended'}")


@scoped_command("delete")
@click.argument("runs", nargs=-1, required=True, metavar="NAME...")
@click.option("--force", is_flag=True, help="Also delete runs that have not finished, or are not fetched.")
def delete_runs(scope: Scope, runs: tuple[str, ...], *, force: bool) -> None:
    """Delete runs with their files in the cluster."""
    jobs = [_job(scope, name) for name in dict.fromkeys(runs)]
    if not force:
        for job in jobs:
            _check_dispensable(job)
    for job in jobs:
        scope.run_light(partial(_delete, job=job))
        Record(job).end()
        click.echo(f"{job['metadata']['name']} deleted")


def _check_dispensable(job: Obj) -> None:
    name = job["metadata"]["name"]
    if not states.is_finished(job):
        raise WindlassError(f"{name} has not finished; to delete it anyway, pass --force")
    if retention.is_unfetched(job):
        command = f"windlass runs fetch {name} -n {job['metadata']['namespace']}"
        raise WindlassError(f"the files of {name} were not fetched; run `{command}`, or pass --force to lose them")


async def _delete(client: Client, job: Obj) -> None:
    metadata = job["metadata"]
    with suppress(NotFoundError):
        await client.delete(
            JOBS, metadata["name"], metadata["namespace"], uid=metadata["uid"], propagation_policy="Background"
        )


for command in (list_runs, attach, fetch, cancel_runs, delete_runs):
    runs.add_command(command)
