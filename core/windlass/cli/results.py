"""Print the results of applying or deleting manifests, as text or as JSON."""

import json
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stdout
from typing import TYPE_CHECKING

import click

from windlass.apimachinery.status import to_status
from windlass.apimachinery.types import Obj
from windlass.cli.kubectl.spelling import dry_run_note
from windlass.cli.terminal import echo_styled, report
from windlass.errors import WindlassError

if TYPE_CHECKING:
    from windlass.client.manifests import ObjectResult

ACTION_STYLES = {
    "created": "green",
    "ran": "green",
    "replaced": "yellow",
    "undone": "red",
    "configured": "yellow",
    "deleted": "red",
    "pruned": "red",
    "kept": "cyan",
}
MAX_REPEATED_WARNINGS = 3
"""A dry run in a new namespace has the same warning for every object."""


def show_results(results: Sequence[ObjectResult], *, dry_run: bool = False) -> None:
    """Print results as `windlass apply` does. Raises ManifestError, with the hints, if an object failed."""
    from windlass.client.manifests import raise_for_failures  # noqa: PLC0415 - imports the client

    counts = Counter(warning for result in results for warning in result.warnings)
    frequent = {warning: count for warning, count in counts.items() if count > MAX_REPEATED_WARNINGS}
    for warning, count in frequent.items():
        report(f"warning: {count} objects: {warning}", err=True)
    for result in results:
        for warning in result.warnings:
            if warning not in frequent:
                report(": ".join(filter(None, ("warning", result.location, result.label, warning))), err=True)
        if result.error is None and (result.action != "skipped" or result.hint):
            action = (result.action, ACTION_STYLES.get(result.action, "dim"))
            reason = f": {result.hint}" if result.hint else ""
            echo_styled(f"{result.label} ", action, dry_run_note(dry_run=dry_run), reason)
    raise_for_failures(results)


@contextmanager
def json_output(results: Sequence[ObjectResult], *, dry_run: bool) -> Iterator[None]:
    """Send a block's messages to stderr.

    Then print the results that it has collected, and its error, as one document.
    """
    outcome: Obj = {"status": "Failure", "message": "interrupted"}
    try:
        with redirect_stdout(sys.stderr):
            yield
        outcome = {"status": "Success"}
    except WindlassError as error:
        outcome = _present(status="Failure", message=str(error), hint=getattr(error, "hint", ""))
        raise
    finally:
        # json escapes all but ASCII, which leaves nothing for the terminal filter to change.
        click.echo(json.dumps(outcome | {"dryRun": dry_run, "results": list(map(_as_json, results))}, indent=2))


def _as_json(result: ObjectResult) -> Obj:
    return _present(
        apiVersion=result.resource.api_version,
        kind=result.kind,
        namespace=result.namespace,
        name=result.name,
        uid=result.uid,
        location=result.location,
        action=result.action,
        warnings=list(result.warnings),
        error=result.error and to_status(result.error),
        hint=result.hint,
    )


def _present(**fields: object) -> Obj:
    return {name: value for name, value in fields.items() if value}
