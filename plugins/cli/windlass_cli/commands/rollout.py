"""`windlass rollout`."""

import functools
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import click

from windlass import Obj, WindlassError
from windlass.apimachinery.meta import annotations_of
from windlass.apis.rollout_gates import is_gated
from windlass.cli.kubectl.spelling import dry_run_note
from windlass.cli.toolkit.command import dry_run_option, naming_file_options, selector_option
from windlass.cli.toolkit.completion import completer
from windlass.cli.toolkit.kinds import Kind
from windlass.cli.toolkit.selection import select_named
from windlass.cli.toolkit.sending import result_of
from windlass.cli.toolkit.tables import Columns
from windlass.client.access.waiting import BlockingClock
from windlass.client.rollout import wait_until_ready
from windlass.client.rollout.progress import progress_of
from windlass.clock import SystemClock, rfc3339_micro
from windlass.commands import Scope, Target, scoped_command
from windlass_cli.describe.outline import outline
from windlass_cli.describe.pods import pod_template
from windlass_cli.revisions import GATE_FAILED, Revision, revisions_of
from windlass_cli.toolkit.each import for_each
from windlass_cli.toolkit.options import AppGroup, Timeout

FIELD_MANAGER = "windlass-rollout"
"""`windlass apply` takes fields back from this manager without a conflict."""
RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"


def _has_rollouts(kind: Kind) -> bool:
    return kind.key in ("deployment.apps", "statefulset.apps", "daemonset.apps")


def _for_workloads(action: Callable[..., None]) -> Callable[..., None]:
    """Add the arguments that select workloads, and call `action(scope, target, workload)` for each."""

    @click.argument(
        "arguments", nargs=-1, metavar="KIND [NAME]... | KIND/NAME...", shell_complete=completer(_has_rollouts)
    )
    @naming_file_options
    @selector_option
    @functools.wraps(action)
    def command(scope: Scope, arguments: Sequence[str], paths: Sequence[str], selector: str, **options: Any) -> None:
        def act(target: Target) -> None:
            if not _has_rollouts(target.kind):
                raise WindlassError(f"{target.label} has no rollouts; Deployments, StatefulSets and DaemonSets do")
            own = scope.of(target)
            action(own, target, own.get(target.kind.resource, target.name), **options)

        for_each(select_named(scope, arguments, selector, everything=True, paths=paths), act)

    return command


@scoped_command()
@_for_workloads
@click.option("--timeout", type=Timeout(), default="0", help="How long to wait.  [default: no limit]")
@click.option("-w", "--watch/--no-watch", default=True, show_default=True, help="Wait, or only print the progress.")
def status(scope: Scope, target: Target, workload: Obj, *, timeout: float, watch: bool) -> None:
    """Wait until a rollout is complete.

    Prints the cause if pods do not become ready, and exits with 1 if the rollout fails or times out.
    """
    if watch:
        _reject_paused(target, workload)
        result = result_of(scope, target, workload["metadata"]["uid"], "configured")
        wait = functools.partial(wait_until_ready, timeout_seconds=timeout, report=click.echo, clock=BlockingClock())
        scope.connection.run_without_loop(lambda client: wait(client, [result]))
    else:
        progress = progress_of(workload)
        if progress.failed:
            raise WindlassError(f"{target.label}: {progress.message}")
        if not progress.done:
            click.echo(f"{target.label}: {progress.message}")
            return
    click.echo(f'{target.kind.kind.lower()} "{target.name}" successfully rolled out')


@scoped_command()
@_for_workloads
@click.option("--revision", type=click.IntRange(0), default=0, help="Show the pod template of this revision.")
def history(scope: Scope, target: Target, workload: Obj, revision: int) -> None:
    """List the revisions of a workload."""
    revisions = revisions_of(scope, workload)
    if revision:
        lines = outline({"podTemplate": pod_template(_numbered(target, revisions, revision).template)})
        click.echo("\n".join([f"{target.label} with revision #{revision}", *lines]))
        return
    rows = [(entry.number, entry.change_cause, _images(entry.template)) for entry in revisions.values()]
    click.echo("\n".join([target.label, *Columns().align([("REVISION", "CHANGE-CAUSE", "IMAGES"), *rows])]))


@scoped_command()
@_for_workloads
@click.option("--to-revision", type=click.IntRange(0), default=0, help="Revision.  [default: the previous one]")
@dry_run_option
def undo(scope: Scope, target: Target, workload: Obj, *, to_revision: int, dry_run: bool) -> None:
    """Roll back to an earlier revision.

    The manifest is not changed, so the next `windlass apply` rolls forward again.
    The contents of volumes, Secrets and ConfigMaps are not rolled back.
    """
    _reject_paused(target, workload)
    revisions = revisions_of(scope, workload)
    # Right after a change, the controller may not have recorded the current template yet.
    earlier = [number for number, revision in revisions.items() if not revision.is_current(workload)]
    if not to_revision and not earlier:
        raise WindlassError(f"{target.label} has no earlier revision")
    revision = _numbered(target, revisions, to_revision or earlier[-1])
    if revision.is_current(workload) and not is_gated(workload):
        click.echo(f"{target.label} skipped rollback (current template already matches revision {revision.number})")
        return
    scope.patch(scope.path(target), revision.restoring_patch(workload), FIELD_MANAGER, "json-patch", dry_run=dry_run)
    click.echo(f"{target.label} rolled back{dry_run_note(dry_run=dry_run)}")
    _warn_about_node_files(target, revision)


def _warn_about_node_files(target: Target, revision: Revision) -> None:
    """Name the host paths, such as a Compose service's secret files. A revision does not have their contents."""
    volumes = revision.template["spec"].get("volumes") or ()
    paths = sorted({volume["hostPath"]["path"] for volume in volumes if volume.get("hostPath")})
    if paths:
        click.echo(f"warning: {target.label}: files on the node are not rolled back: {', '.join(paths)}", err=True)


@scoped_command()
@_for_workloads
def restart(scope: Scope, target: Target, workload: Obj) -> None:
    """Replace all pods, as in a rolling update."""
    _reject_paused(target, workload)
    annotations = {RESTARTED_AT: rfc3339_micro(SystemClock().now())}
    if is_gated(workload) and GATE_FAILED in annotations_of(workload):
        _drop_blocked_change(scope, target, workload)
    elif is_gated(workload):
        click.echo(f"note: {target.label} restarts when it is no longer {progress_of(workload).message}", err=True)
    scope.patch(scope.path(target), {"spec": {"template": {"metadata": {"annotations": annotations}}}}, FIELD_MANAGER)
    click.echo(f"{target.label} restarted")


def _drop_blocked_change(scope: Scope, target: Target, workload: Obj) -> None:
    """Return to the revision that runs. A restart would otherwise wait behind a gate that does not open."""
    cause = annotations_of(workload)[GATE_FAILED]
    revisions = revisions_of(scope, workload)
    if not revisions or workload["kind"] != "Deployment":
        raise WindlassError(f"{target.label} cannot restart: {cause}; fix that, and apply it again")
    running = revisions[max(revisions)]
    scope.patch(scope.path(target), running.restoring_patch(workload), FIELD_MANAGER, "json-patch")
    click.echo(f"note: {target.label} stays at revision {running.number} until the next apply: {cause}", err=True)


@scoped_command()
@_for_workloads
def pause(scope: Scope, target: Target, workload: Obj) -> None:
    """Stop a Deployment from rolling out changes."""
    _set_paused(scope, target, workload, paused=True)


@scoped_command()
@_for_workloads
def resume(scope: Scope, target: Target, workload: Obj) -> None:
    """Continue a paused Deployment's rollout."""
    _set_paused(scope, target, workload, paused=False)


rollout = AppGroup(
    "rollout",
    [status, history, undo, restart, pause, resume],
    help="Manage the rollouts of Deployments, StatefulSets and DaemonSets.",
)


def _set_paused(scope: Scope, target: Target, workload: Obj, *, paused: bool) -> None:
    if workload["kind"] != "Deployment":
        raise WindlassError(f"{target.label} cannot be paused or resumed; only Deployments can")
    if bool(workload["spec"].get("paused")) == paused:
        raise WindlassError(f"{target.label} is {'already' if paused else 'not'} paused")
    scope.patch(scope.path(target), {"spec": {"paused": paused or None}}, FIELD_MANAGER)
    click.echo(f"{target.label} {'paused' if paused else 'resumed'}")


def _reject_paused(target: Target, workload: Obj) -> None:
    if workload["spec"].get("paused"):
        raise WindlassError(f"{target.label} is paused; run `windlass rollout resume {target.label}` first")


def _numbered(target: Target, revisions: Mapping[int, Revision], number: int) -> Revision:
    if number not in revisions:
        raise WindlassError(f"{target.label} has no revision {number}, only {', '.join(map(str, revisions)) or 'none'}")
    return revisions[number]


def _images(template: Obj) -> str:
    return ",".join(container.get("image", "") for container in template["spec"]["containers"])
