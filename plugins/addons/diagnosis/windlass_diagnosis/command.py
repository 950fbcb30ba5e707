"""`windlass why`: prints the API server's diagnosis."""

import json
import sys
from collections.abc import Sequence
from contextlib import suppress

import click

from windlass import ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.commands import (
    Scope,
    Target,
    all_namespaces_option,
    complete_targets,
    echo_styled,
    parse_targets,
    scoped_command,
)
from windlass_diagnosis.command_table import PATH

HAS_ERRORS = 1
IS_INCOMPLETE = 3
NAME_ONE = "name one object, such as web or deployment/web, or none to examine the whole namespace"
COLOURS = {"error": "red", "warning": "yellow", "note": "cyan"}


@scoped_command()
@click.argument("arguments", nargs=-1, metavar="[NAME | KIND/NAME]", shell_complete=complete_targets)
@all_namespaces_option
@click.option("-o", "--output", type=click.Choice(["text", "json"]), default="text", help="Output format.")
def why(scope: Scope, arguments: Sequence[str], output: str) -> None:
    """Show why something does not work: the cause, the evidence and the fix.

    Examines one object with what it depends on, a namespace, or with -A the whole cluster including its nodes.
    A NAME alone finds the workloads, Services and other objects of that name, or a service of a Compose project.
    Exits with 1 if it finds an error, and otherwise with 3 if something could not be checked.

    \b
      windlass why
      windlass why web
      windlass why deployment/web
      windlass why -A -o json
    """  # noqa: D301 - click's marker for a block that it must not wrap
    is_name = len(arguments) == 1 and arguments[0] and "/" not in arguments[0]
    target = None if is_name else _target(scope, arguments)
    subject = {"kind": target.kind.key, "name": target.name} if target else {}
    diagnosis = _find(scope, arguments[0]) if is_name else _request(scope, scope.namespace, **subject)
    if output == "json":
        click.echo(json.dumps(diagnosis, indent=2))
    else:
        where = f"namespace {scope.namespace}" if scope.namespace else "the cluster"
        found = ", ".join(_label(obj, scope.namespace) for obj in diagnosis.get("found", ()))
        _show(diagnosis, target.label if target else found or where, scope.namespace)
    if any(problem["severity"] == "error" for problem in diagnosis["problems"]):
        sys.exit(HAS_ERRORS)
    sys.exit(IS_INCOMPLETE if diagnosis["skipped"] else 0)


def _target(scope: Scope, arguments: Sequence[str]) -> Target | None:
    if not arguments:
        return None
    target, *others = parse_targets(scope.kinds, arguments)
    if others or not target.name:
        raise click.UsageError(NAME_ONE)
    if target.kind.resource.namespaced and not scope.namespace:
        raise click.UsageError("an object is in one namespace: use -n instead of -A")
    return target


def _find(scope: Scope, name: str) -> Obj:
    """Diagnose whatever has a name. Without -n, look in the other namespaces too: each Compose project has its own."""
    try:
        return _request(scope, scope.namespace, name=name)
    except NotFoundError:
        if any(kind.is_named(name) for kind in scope.kinds):
            raise click.UsageError(NAME_ONE) from None
        if scope.namespace and not click.get_current_context().params["namespace"]:
            with suppress(NotFoundError):
                everywhere = _request(scope, "", name=name)
                if everywhere["found"]:
                    return everywhere
        raise


def _request(scope: Scope, namespace: str, **subject: str) -> Obj:
    try:
        return scope.read(PATH, {"namespace": namespace, **subject})
    except (ForbiddenError, NotFoundError) as error:
        if error.details.name:  # it is about the object, not about the route
            raise
        raise WindlassError("the API server offers no diagnosis: it needs the plugin windlass-diagnosis") from error


def _show(diagnosis: Obj, subject: str, namespace: str) -> None:
    for index, problem in enumerate(diagnosis["problems"]):
        if index:
            click.echo()
        _show_problem(problem, namespace)
    if not diagnosis["problems"]:
        _show_no_problem(diagnosis, subject, namespace)
    else:
        for pending in diagnosis["pending"]:
            echo_styled(("not ready yet:", "cyan"), f" {_heading(pending, namespace)}: {pending['message']}", err=True)
    for note in diagnosis.get("notes", ()):
        click.echo()
        _show_problem(note, namespace)
    for skipped in diagnosis["skipped"]:
        echo_styled(("not checked:", "yellow"), f" {skipped['resource']}: {skipped['message']}", err=True)
    if diagnosis["simulated"]:
        echo_styled(("note:", "cyan"), " this cluster only simulates containers, so no application runs", err=True)


def _show_problem(problem: Obj, namespace: str) -> None:
    severity = problem["severity"]
    echo_styled((f"{severity}:", COLOURS[severity]), " ", (_heading(problem, namespace), "bold"))
    echo_styled(("  cause: ", "bold"), problem["cause"])
    for line in problem["evidence"]:
        echo_styled(("         | ", "dim"), line)
    echo_styled(("  fix:   ", "bold"), problem["fix"])


def _show_no_problem(diagnosis: Obj, subject: str, namespace: str) -> None:
    if diagnosis["pending"]:
        click.echo("No problem is known, but not everything is ready:")
        for pending in diagnosis["pending"]:
            click.echo(f"  {_heading(pending, namespace)}: {pending['message']}")
    elif diagnosis["skipped"]:
        click.echo(f"No problems found in {subject}, as far as it could be checked.")
    else:
        echo_styled((f"No problems found in {subject}.", "green"))


def _heading(entry: Obj, namespace: str) -> str:
    label = _label(entry["object"], namespace)
    return f"{entry['title']} ({label})" if "title" in entry else label


def _label(obj: Obj, namespace: str) -> str:
    """Name an object as in a command, with its namespace if that is not the chosen one."""
    label = f"{obj['kind'].lower()}/{obj['name']}"
    if obj["namespace"] not in ("", namespace):
        label += f" -n {obj['namespace']}"
    return label
