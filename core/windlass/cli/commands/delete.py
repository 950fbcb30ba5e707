"""`windlass delete`."""

import sys
from collections.abc import Sequence
from functools import partial

import click
import orjson

from windlass import NotFoundError, Obj
from windlass.cli.connection import Seconds
from windlass.cli.kubectl.spelling import dry_run_note
from windlass.cli.manifest_files import path_options
from windlass.cli.results import show_results
from windlass.cli.submission import read_submission, submission_options
from windlass.cli.terminal import is_terminal
from windlass.cli.toolkit.command import (
    all_namespaces_option,
    dry_run_option,
    field_selector_option,
    given_namespace,
    scoped_command,
    selector_option,
)
from windlass.cli.toolkit.completion import complete_targets
from windlass.cli.toolkit.scope import Scope
from windlass.cli.toolkit.selection import select_named, try_each
from windlass.cli.toolkit.sending import Sender, result_of
from windlass.cli.toolkit.targets import Target
from windlass.client.access.waiting import BlockingClock
from windlass.client.manifests import ObjectResult
from windlass.client.rollout import wait_until_deleted


@scoped_command()
@click.argument("arguments", nargs=-1, metavar="[KIND NAME... | KIND/NAME...]", shell_complete=complete_targets)
@path_options(required=False)
@submission_options
@click.option("--only-created", is_flag=True, help="With -f, keep what the files did not create, or share with others.")
@selector_option
@field_selector_option
@all_namespaces_option
@click.option("--all", "everything", is_flag=True, help="Delete every object of the kind in the namespace.")
@click.option("--ignore-not-found", is_flag=True, help="Succeed if a named object does not exist.")
@click.option("--grace-period", type=click.IntRange(-1), default=-1, help="Seconds to exit.  [default: the pod's]")
@click.option("--now", is_flag=True, help="The same as --grace-period=1.")
@click.option("--force", is_flag=True, help="Delete pods at once, although their containers may still be running.")
@click.option(
    "--cascade",
    type=click.Choice(["background", "foreground", "orphan"]),
    default="background",
    show_default=True,
    help="When to delete the objects that these own. With orphan, they are kept.",
)
@dry_run_option
@click.option("--yes", "-y", is_flag=True, help="Do not ask for confirmation on a terminal.")
@click.option("--wait/--no-wait", default=True, show_default=True, help="Wait until the objects no longer exist.")
@click.option("--timeout", type=Seconds(), default="10m", show_default=True, help="How long to wait.")
def delete(  # noqa: PLR0913 - one per option
    *,
    scope: Scope,
    arguments: Sequence[str],
    paths: Sequence[str],
    recursive: bool,
    only_created: bool,
    selector: str,
    field_selector: str,
    everything: bool,
    ignore_not_found: bool,
    grace_period: int,
    now: bool,
    force: bool,
    cascade: str,
    dry_run: bool,
    yes: bool,
    wait: bool,
    timeout: float,
) -> None:
    """Delete objects by name, by label, or as manifest files list them.

    With -f, an object that does not exist is not an error. The volumes of a Compose file are kept
    without --delete-data. On a terminal, it asks before it deletes the data of a claim that you have not named.
    """
    is_selecting = everything or bool(selector or field_selector)
    if paths and (arguments or is_selecting or not scope.namespace):
        raise click.UsageError("-f cannot be combined with names, selectors, --all or -A")
    options = _grace(grace_period, now=now, force=force)
    # The manifests endpoint has no options for deleting.
    uses_endpoint = bool(paths) and not options and cascade == "background"
    given = click.get_current_context().params
    if given["delete_data"] and not paths:
        raise click.UsageError("--delete-data needs -f; to delete a volume by name, delete its claim")
    if paths and not uses_endpoint and (given["delete_data"] or given["options"]):
        raise click.UsageError(
            "-O and --delete-data cannot be combined with --grace-period, --now, --force or --cascade"
        )
    if only_created and (not uses_endpoint or given["take_over"]):
        raise click.UsageError(
            "--only-created needs -f, and cannot be combined with --take-over, --grace-period, --now, "
            "--force or --cascade"
        )
    asks = is_terminal(sys.stdin) and not (yes or dry_run or given["delete_data"])
    if uses_endpoint:
        results = _delete_files(
            scope, paths, recursive=recursive, dry_run=dry_run, only_created=only_created, asks=asks
        )
        succeeded = True
    else:
        options |= {"propagationPolicy": cascade.capitalize(), "dryRun": ["All"] if dry_run else []}
        targets = select_named(scope, arguments, selector, field_selector, everything=everything, paths=paths)
        if asks:
            from windlass.cli.data_loss import confirm_loss  # noqa: PLC0415 - scripts start faster without it

            unnamed = (one for one in targets if paths or is_selecting or not one.kind.resource.namespaced)
            confirm_loss(scope, [(one.kind.resource, scope.of(one).namespace, one.name) for one in unnamed])
        results, succeeded = _delete_named(scope, targets, options, ignore_not_found or is_selecting or bool(paths))
    if wait and not dry_run:
        until_deleted = partial(wait_until_deleted, timeout_seconds=timeout, report=click.echo, clock=BlockingClock())
        scope.connection.run_without_loop(lambda client: until_deleted(client, results))
    sys.exit(0 if succeeded else 1)


def _grace(seconds: int, *, now: bool, force: bool) -> Obj:
    """Return the grace period as kubectl sends it. 0 does not wait for the node, so it takes --force."""
    if now and seconds >= 0:
        raise click.UsageError("--now cannot be combined with --grace-period")
    if now:
        return {"gracePeriodSeconds": 1}
    if force and seconds > 0:
        raise click.UsageError("--force cannot be combined with a --grace-period above 0")
    if force:
        click.echo("warning: --force does not wait for containers to exit; they may keep running", err=True)
        return {"gracePeriodSeconds": 0}
    return {} if seconds < 0 else {"gracePeriodSeconds": max(seconds, 1)}


def _delete_files(
    scope: Scope, paths: Sequence[str], *, recursive: bool, dry_run: bool, only_created: bool, asks: bool
) -> list[ObjectResult]:
    namespace = given_namespace()
    submission = read_submission(paths, recursive=recursive, namespace=namespace, is_deletion=True)

    def send(*, dry_run: bool) -> list[ObjectResult]:
        sender = Sender(submission, namespace, scope.namespace, dry_run=dry_run)
        return scope.connection.run_without_loop(partial(sender.delete, only_created=only_created))

    if asks:
        from windlass.cli.data_loss import confirm_loss, may_take_claims  # noqa: PLC0415 - as in `delete`

        planned = send(dry_run=True) if may_take_claims(submission.files) else ()
        deleted = (result for result in planned if result.action == "deleted")
        confirm_loss(scope, [(result.resource, result.namespace, result.name) for result in deleted])
    results = send(dry_run=dry_run)
    show_results(results, dry_run=dry_run)
    if not results:
        click.echo(f"nothing to delete in namespace {submission.namespace or scope.namespace}")
    return results


def _delete_named(
    scope: Scope,
    targets: Sequence[Target],
    options: Obj,
    may_be_absent: bool,  # noqa: FBT001
) -> tuple[list[ObjectResult], bool]:
    """Return the results for the deleted objects, and whether there was no error."""
    results = []

    def delete_one(target: Target) -> None:
        path = scope.path(target)
        try:
            response = scope.connection.run_without_loop(lambda client: client.raw("DELETE", path, body=options))
        except NotFoundError:
            if may_be_absent:
                return
            raise
        if "warning" in response.headers:
            from windlass.apimachinery.apply.batches import warnings_in  # noqa: PLC0415 - few responses have one

            for warning in warnings_in(response.headers):
                click.echo(f"warning: {warning}", err=True)
        deleted = orjson.loads(response.body)
        # The response is the object, or a Status. With the UID, a StatefulSet's next pod is not waited for.
        uid = deleted.get("metadata", {}).get("uid") or deleted.get("details", {}).get("uid", "")
        results.append(result_of(scope, target, uid, "deleted"))
        click.echo(f"{target.label} deleted{dry_run_note(dry_run=bool(options['dryRun']))}")

    return results, try_each(targets, delete_one)
