"""`windlass apply`: a thin client of the manifests endpoint."""

from collections.abc import Sequence
from contextlib import nullcontext
from functools import partial

import click

from windlass.cli.connection import Connection, Seconds, connection_options
from windlass.cli.manifest_files import read_files
from windlass.cli.results import json_output, show_results
from windlass.cli.terminal import report
from windlass.client.client import Client
from windlass.client.manifests import Files, ObjectResult, apply_manifests
from windlass.client.rollout import wait_until_ready


@click.command()
@click.option(
    "-f",
    "--filename",
    "paths",
    multiple=True,
    required=True,
    metavar="FILE|DIR|-",
    help="A manifest file, a directory of .yaml, .yml and .json files, or - for standard input. Repeatable.",
)
@click.option("-R", "--recursive", is_flag=True, help="Also read subdirectories.")
@click.option("-n", "--namespace", default="", help="Namespace of the objects.  [default: the context's]")
@click.option("--dry-run", is_flag=True, help="Validate on the server without changing anything.")
@click.option("--timeout", type=Seconds(), default="10m", show_default=True, help="How long to wait.")
@click.option("--wait", is_flag=True, help="Wait until workloads are available and Jobs are complete.")
@click.option("--force-conflicts", is_flag=True, help="Take over fields that another field manager owns.")
@click.option("--field-manager", default="", help="Owner of the applied fields.  [default: windlass-apply]")
@click.option("-o", "--output", type=click.Choice(["json"]), help="Print the results as JSON, and messages to stderr.")
@connection_options
def apply(  # noqa: PLR0913 - one per option
    *,
    paths: Sequence[str],
    recursive: bool,
    namespace: str,
    dry_run: bool,
    timeout: float,
    wait: bool,
    force_conflicts: bool,
    field_manager: str,
    output: str | None,
    connection: Connection,
) -> None:
    """Create or update the objects in manifest files.

    Exits with 1 if an object is rejected or, with --wait, if a rollout fails or times out.
    """
    results: list[ObjectResult] = []

    async def work(client: Client, files: Files) -> None:
        results.extend(
            await apply_manifests(
                client,
                files,
                namespace=namespace,
                default_namespace=connection.kubeconfig.namespace,
                dry_run=dry_run,
                force=force_conflicts,
                field_manager=field_manager,
            )
        )
        show_results(results, dry_run=dry_run)
        if wait and not dry_run:
            await wait_until_ready(client, results, timeout_seconds=timeout, report=report)

    with json_output(results, dry_run=dry_run) if output else nullcontext():
        connection.run(partial(work, files=read_files(paths, recursive=recursive)))
