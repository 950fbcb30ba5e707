"""`windlass scale`."""

from collections.abc import Sequence

import click

from windlass import Obj, WindlassError
from windlass.cli.kubectl.spelling import dry_run_note
from windlass.cli.toolkit.command import dry_run_option, naming_file_options, selector_option
from windlass.cli.toolkit.completion import completer
from windlass.cli.toolkit.selection import select_named
from windlass.commands import Scope, Target, scoped_command
from windlass_cli.toolkit.each import for_each

FIELD_MANAGER = "windlass-scale"
"""`windlass apply` takes fields back from this manager without a conflict."""


@scoped_command()
@click.argument(
    "arguments",
    nargs=-1,
    metavar="KIND NAME... | KIND/NAME...",
    shell_complete=completer(lambda kind: "scale" in kind.subresources),
)
@naming_file_options
@click.option("--replicas", type=click.IntRange(0), required=True, help="Number of pods.")
@click.option("--current-replicas", type=click.IntRange(0), help="Scale only if this is the number now.")
@selector_option
@click.option("--all", "everything", is_flag=True, help="Scale every object of the kind in the namespace.")
@dry_run_option
def scale(  # noqa: PLR0913 - one per option
    *,
    scope: Scope,
    arguments: Sequence[str],
    paths: Sequence[str],
    replicas: int,
    current_replicas: int | None,
    selector: str,
    everything: bool,
    dry_run: bool,
) -> None:
    """Set the number of pods of a workload.

    The next `windlass apply` restores the number in the manifest, if it has one.
    """

    def scale_one(target: Target) -> None:
        if "scale" not in target.kind.subresources:
            raise WindlassError(f"{target.label} cannot be scaled: a {target.kind.kind} has no replicas")
        path = scope.path(target, "scale")
        patch: Obj = {"spec": {"replicas": replicas}}
        if current_replicas is not None:
            current = scope.read(path)
            found = current.get("spec", {}).get("replicas", 0)
            if found != current_replicas:
                raise WindlassError(f"{target.label} has {found} replicas, not {current_replicas}")
            patch["metadata"] = {"resourceVersion": current["metadata"]["resourceVersion"]}
        scope.patch(path, patch, FIELD_MANAGER, dry_run=dry_run)
        click.echo(f"{target.label} scaled{dry_run_note(dry_run=dry_run)}")

    for_each(select_named(scope, arguments, selector, everything=everything, paths=paths), scale_one)
