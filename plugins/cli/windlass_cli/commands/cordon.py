"""`windlass cordon` and `windlass uncordon`."""

from collections.abc import Callable, Sequence
from functools import partial

import click

from windlass.apis.resources import NODES
from windlass.cli.toolkit.command import selector_option
from windlass.cli.toolkit.selection import select_named
from windlass.client.messages import path_of
from windlass.commands import Scope, scoped_command
from windlass_cli.toolkit.completion import complete_nodes
from windlass_cli.toolkit.each import for_each

FIELD_MANAGER = "windlass-cordon"


def node_arguments(command: Callable[..., None]) -> Callable[..., None]:
    """Add the names of nodes, and `-l`."""
    return click.argument("names", nargs=-1, metavar="NODE...", shell_complete=complete_nodes)(selector_option(command))


@scoped_command()
@node_arguments
def cordon(scope: Scope, names: Sequence[str], selector: str) -> None:
    """Stop scheduling new pods on a node. Its pods keep running."""
    for_each(select_nodes(scope, names, selector), partial(set_cordon, scope, cordoned=True))


@scoped_command()
@node_arguments
def uncordon(scope: Scope, names: Sequence[str], selector: str) -> None:
    """Schedule pods on a node again, after `cordon` or `drain`."""
    for_each(select_nodes(scope, names, selector), partial(set_cordon, scope, cordoned=False))


def select_nodes(scope: Scope, names: Sequence[str], selector: str) -> list[str]:
    """Return the names of the nodes that `NODE`, `node/NODE` or a selector choose."""
    if not names and not selector:
        raise click.UsageError("name a node, or select nodes with -l")
    arguments = [name if "/" in name else f"nodes/{name}" for name in names]
    targets = select_named(scope, arguments or ["nodes"], selector, everything=False)
    if others := [target.label for target in targets if target.kind.resource != NODES]:
        raise click.UsageError(f"{others[0]} is not a node")
    return [target.name for target in targets]


def set_cordon(scope: Scope, name: str, *, cordoned: bool, dry_run: bool = False) -> None:
    """Cordon or uncordon a node, and report the result."""
    done = "cordoned" if cordoned else "uncordoned"
    if bool(scope.get(NODES, name).get("spec", {}).get("unschedulable")) == cordoned:
        done = f"already {done}"
    elif not dry_run:
        scope.patch(path_of(NODES, name=name), {"spec": {"unschedulable": cordoned or None}}, FIELD_MANAGER)
    click.echo(f"node/{name} {done}{' (dry run)' if dry_run else ''}")
