"""`windlass diff`."""

import difflib
import sys
from collections.abc import Sequence
from functools import partial

import click

from windlass import NotFoundError, Obj
from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apimachinery.parsing.yamlwrite import to_yaml
from windlass.cli.manifest_files import path_options
from windlass.cli.submission import submission_options
from windlass.cli.toolkit.command import ScopedCommand, given_namespace
from windlass.cli.toolkit.documents import LAST_APPLIED, without_managed_fields
from windlass.cli.toolkit.sending import Sender
from windlass.client.manifests import ObjectResult
from windlass.commands import Scope, echo_styled, read_submission, scoped_command, show_results

STYLES = (("---", "bold"), ("+++", "bold"), ("@@", "cyan"), ("-", "red"), ("+", "green"))
GENERATED = ("uid", "creationTimestamp", "resourceVersion", "generation")
APPLYSET_LABELS = ("applyset.kubernetes.io/part-of", "windlass.dev/applyset-")
"""They depend on where the files are, so two checkouts of the same files would always differ."""
MASK = "***"
NOTES = {"ran": "it runs as a hook", "replaced": "it is replaced, and runs again"}


class _DiffCommand(ScopedCommand):
    error_exit_code = 2  # as in diff(1), 1 means that there are differences


@scoped_command(cls=_DiffCommand)
@path_options(required=True)
@submission_options
@click.option("--prune", is_flag=True, help="Also show what `windlass apply --prune` would delete.")
@click.option("--force-conflicts", is_flag=True, help="Compare with `windlass apply --force-conflicts`.")
@click.option("--field-manager", default="", help="Owner of the applied fields.  [default: windlass-apply]")
@click.option("--server-side", is_flag=True, hidden=True, expose_value=False)
def diff(
    *, scope: Scope, paths: Sequence[str], recursive: bool, prune: bool, force_conflicts: bool, field_manager: str
) -> None:
    """Show what `windlass apply` would change. The values of Secrets are masked.

    Exits with 0 if nothing would change, 1 if something would, and 2 after an error.
    """
    namespace = given_namespace()
    submission = read_submission(
        paths, recursive=recursive, namespace=namespace, prune=prune, connection=scope.connection
    )
    sender = Sender(submission, namespace, scope.namespace, dry_run=True)
    apply = partial(sender.apply, force=force_conflicts, field_manager=field_manager, include_object=True)
    results = scope.connection.run_without_loop(apply)
    # Reading an unchanged object again would only show what controllers have done since the dry run.
    changes = [
        result for result in results if result.action != "unchanged" and (result.object or result.action == "pruned")
    ]
    differences = [line for result in changes for line in _compare(scope, result)]
    for line in differences:
        echo_styled(next(((line, style) for start, style in STYLES if line.startswith(start)), line))
    for result in results:
        if result.action == "kept":
            click.echo(f"{result.label} would be kept: {result.hint}", err=True)
        elif result.action in ("configured", "ran", "replaced") and (note := NOTES.get(result.action, result.hint)):
            click.echo(f"{result.label}: {note}")
    show_results([result for result in results if result.error is not None], dry_run=True)
    sys.exit(1 if differences else 0)


def _compare(scope: Scope, result: ObjectResult) -> list[str]:
    """Return the unified diff between the stored object and the result of the dry run."""
    try:
        live = _comparable(scope.within(result.namespace).get(result.resource, result.name))
    except NotFoundError:
        live = {}
    merged = _comparable(result.object) if result.object else {}
    if (result.resource.group, result.kind) == ("", "Secret"):
        unmasked = live
        live = _masked(unmasked, merged, "before")
        merged = _masked(merged, unmasked, "after")
    name = "/".join(filter(None, (result.namespace, result.label)))
    before, after = (to_yaml(obj).splitlines() if obj else [] for obj in (live, merged))
    return list(difflib.unified_diff(before, after, f"live/{name}", f"merged/{name}", lineterm=""))


def _comparable(obj: Obj) -> Obj:
    """Leave out what applying does not set. Controllers can change it between the dry run and the read."""
    metadata = without_managed_fields(obj)["metadata"]
    kept = {key: value for key, value in obj.items() if key != "status"}
    labels = {key: value for key, value in labels_of(obj).items() if not key.startswith(APPLYSET_LABELS)}
    metadata = {key: value for key, value in metadata.items() if key not in (*GENERATED, "labels")}
    return {**kept, "metadata": metadata | ({"labels": labels} if labels else {})}


def _masked(secret: Obj, other: Obj, side: str) -> Obj:
    """Replace a Secret's values, and mark those that differ in `other`."""

    def mask(values: Obj, others: Obj) -> Obj:
        return {key: MASK if others.get(key, value) == value else f"{MASK} ({side})" for key, value in values.items()}

    masked = secret | {
        key: mask(secret[key], other.get(key) or {}) for key in ("data", "stringData") if secret.get(key)
    }
    annotations = annotations_of(secret)
    if LAST_APPLIED in annotations:
        masked["metadata"] = {**secret["metadata"], "annotations": {**annotations, LAST_APPLIED: MASK}}
    return masked
