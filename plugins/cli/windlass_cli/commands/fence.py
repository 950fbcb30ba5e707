"""`windlass fence` and `windlass unfence`."""

from functools import partial

import click

from windlass import ApiError, ConflictError, WindlassError
from windlass.apis.resources import NODES
from windlass.cli.questions import confirm
from windlass.client.messages import path_of
from windlass.commands import Scope, scoped_command
from windlass.objects import is_ready
from windlass_cli.commands.cordon import select_nodes
from windlass_cli.toolkit.completion import complete_nodes
from windlass_cli.unsent_writes import unsent_on
from windlass_kinds.objects.volumes import OUT_OF_SERVICE

FIELD_MANAGER = "windlass-fence"
TAINT = {"key": OUT_OF_SERVICE, "value": "nodeshutdown", "effect": "NoExecute"}
ATTEMPTS = 5


@scoped_command()
@click.argument("node", shell_complete=complete_nodes)
@click.option("--yes", "-y", is_flag=True, help="Do not ask whether the machine is powered off.")
def fence(*, scope: Scope, node: str, yes: bool) -> None:
    """Declare a lost node out of service, so that its pods and remote volumes move to other nodes.

    Power the machine off first. If it still runs, two nodes may write to one volume and corrupt it.
    """
    (name,) = select_nodes(scope, [node], "")
    _warn_of_unsent_writes(scope, name)
    if not yes and _set_fence(scope, name, fenced=True, dry_run=True):
        confirm(f"If {name} still runs, two nodes may write to its volumes. Is it powered off?")
    done = "fenced" if _set_fence(scope, name, fenced=True) else "already fenced"
    click.echo(f"node/{name} {done}; when it is back, run `windlass unfence {name}`")


@scoped_command()
@click.argument("node", shell_complete=complete_nodes)
def unfence(scope: Scope, node: str) -> None:
    """Return a node to service, after `fence`."""
    (name,) = select_nodes(scope, [node], "")
    click.echo(f"node/{name} {'unfenced' if _set_fence(scope, name, fenced=False) else 'is not fenced'}")


def _warn_of_unsent_writes(scope: Scope, name: str) -> None:
    """Name the files that the pods' replacements will lack. The claims keep reporting them."""
    try:
        lines = scope.run_light(partial(unsent_on, name))
    except ApiError as error:
        click.echo(f"warning: cannot check whether {name} has files that it has not uploaded: {error}", err=True)
        return
    if lines:
        advice = f"If the machine is lost, give them up with `windlass abandon-writes CLAIM --node {name}`."
        click.echo("\n".join([f"warning: pods on other nodes lack these files of {name}:", *lines, advice]), err=True)


def _set_fence(scope: Scope, name: str, *, fenced: bool, dry_run: bool = False) -> bool:
    """Add or remove the taint, and return whether that is a change."""
    for _ in range(ATTEMPTS):
        node = scope.get(NODES, name)
        taints = node.get("spec", {}).get("taints") or []
        effects = [taint["effect"] for taint in taints if taint["key"] == OUT_OF_SERVICE]
        is_done = "NoExecute" in effects if fenced else not effects
        if is_done:
            return False
        wanted = [taint for taint in taints if taint["key"] != OUT_OF_SERVICE]
        if fenced:
            if is_ready(node):
                raise WindlassError(
                    f"node/{name} is Ready; move its pods with `windlass drain {name}`, "
                    "or power it off and wait until it is NotReady"
                )
            wanted.append(TAINT)
        patch = {"metadata": {"resourceVersion": node["metadata"]["resourceVersion"]}, "spec": {"taints": wanted}}
        try:
            if not dry_run:
                scope.patch(path_of(NODES, name=name), patch, FIELD_MANAGER)
        except ConflictError:
            continue  # the node controller also writes taints
        return True
    raise WindlassError(f"node/{name} keeps changing; run the command again")
