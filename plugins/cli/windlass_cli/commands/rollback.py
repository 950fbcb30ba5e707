"""`windlass rollback`."""

from collections.abc import Sequence
from functools import partial

import click

from windlass import WindlassError
from windlass.cli.questions import confirm, is_interactive
from windlass.cli.terminal import report
from windlass.cli.toolkit.command import dry_run_option
from windlass.client.access.waiting import BlockingClock
from windlass.client.manifests import ObjectResult, ReleaseOptions, roll_back
from windlass.client.rollout import wait_until_ready
from windlass.commands import Scope, Seconds, scoped_command, show_results
from windlass_cli.release_history import failed_since, find_one, numbered, previous_release

WITHOUT_CHANGE = ("unchanged", "skipped", "kept", "absent")


@scoped_command()
@click.argument("arguments", nargs=-1, metavar="[NAME] [NUMBER]")
@click.option("--yes", "-y", is_flag=True, help="Do not ask for confirmation on a terminal.")
@dry_run_option
@click.option("--secrets", is_flag=True, help="Also restore the Secrets that have changed since.")
@click.option("--force-conflicts", is_flag=True, help="Take over fields that another field manager owns.")
@click.option("--wait", is_flag=True, help="Wait until the workloads are available.")
@click.option("--timeout", type=Seconds(), default="10m", show_default=True, help="How long to wait.")
def rollback(  # noqa: PLR0913 - one per option
    scope: Scope,
    arguments: Sequence[str],
    *,
    yes: bool,
    dry_run: bool,
    secrets: bool,
    force_conflicts: bool,
    wait: bool,
    timeout: float,
) -> None:
    """Return an application to an earlier release.

    The default is the last successful release before the current one. NAME is optional in a Compose project's
    directory, and if the namespace has one application. Data stays as it is, and no Job or hook runs. The files are
    not changed, so the next `windlass apply` rolls forward again.
    """
    name, number = _parse(arguments)
    application, records = find_one(scope, name)
    target = previous_release(application, records) if number is None else numbered(application, records, number)
    goal = f"release {target['spec']['number']} of {application.name}"
    request = partial(
        roll_back,
        name=target["metadata"]["name"],
        namespace=application.namespace,
        force=force_conflicts,
        restores_secrets=secrets,
    )
    run = scope.connection.run_without_loop
    plan = run(partial(request, dry_run=True))
    if number is None:  # a failed release may have become healthy later, so the user can expect it
        for failed in failed_since(records, target["spec"]["number"]):
            click.echo(
                f"Skipping the failed release {failed}. To use it, run `windlass rollback {application} {failed}`."
            )
    click.echo(f"Plan to return to {goal}, in namespace {application.namespace}:")
    show_results([result for result in plan if result.action != "unchanged"], dry_run=True)
    changes = [f"{result.label} {result.action}" for result in plan if result.action not in WITHOUT_CHANGE]
    if not changes and number is None and any(result.action == "kept" and result.kind == "Secret" for result in plan):
        raise WindlassError(
            f"nothing was changed, because {goal} differs only in Secrets; restore them with --secrets, "
            f"or name an earlier release of `windlass releases {application}`"
        )
    if not changes:
        click.echo("No object would change.")
    if dry_run:
        return
    if changes and not yes and is_interactive():
        confirm(f"Return to {goal}?", details="\n".join(changes), err=False)
    options = ReleaseOptions(records_readiness=wait, timeout_seconds=timeout, report=report)
    results = run(partial(request, release=options))
    show_results(_unplanned(results, plan))
    if any(result.action not in WITHOUT_CHANGE for result in results):
        click.echo(f"Rolled back to {goal}.")
    if wait:
        run(partial(wait_until_ready, results=results, timeout_seconds=timeout, report=report, clock=BlockingClock()))


def _parse(arguments: Sequence[str]) -> tuple[str, int | None]:
    match arguments:
        case []:
            return "", None
        case [number] if number.isdecimal():
            return "", int(number)
        case [name] if name:
            return name, None
        case [name, number] if name and number.isdecimal():
            return name, int(number)
    raise click.UsageError("give an application's name, a release's number, or both, as in `windlass rollback shop 3`")


def _unplanned(results: Sequence[ObjectResult], plan: Sequence[ObjectResult]) -> list[ObjectResult]:
    planned = {(result.label, result.namespace, result.action) for result in plan}
    return [result for result in results if (result.label, result.namespace, result.action) not in planned]
