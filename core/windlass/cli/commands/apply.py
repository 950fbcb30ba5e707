"""`windlass apply`: a thin client of the manifests endpoint."""

from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from pathlib import Path

import click

from windlass.cli.connection import Connection, Seconds, connect, kubeconfig_options
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.cli.results import json_output, show_results
from windlass.cli.submission import Submission, read_submission, submission_options
from windlass.cli.terminal import report
from windlass.client.client import Client
from windlass.client.manifests import ObjectResult, apply_manifests
from windlass.client.rollout import wait_until_ready
from windlass.errors import BadRequestError, ConfigError

MAX_PRINTED_VALUES, MAX_PRINTED_BYTES = 2_000_000, 64 * 2**20


@click.command()
@click.option(
    "-f",
    "--filename",
    "paths",
    multiple=True,
    required=True,
    metavar="FILE|DIR|-",
    help="A manifest or Compose file, a directory, or - for standard input. Repeatable.",
)
@click.option("-R", "--recursive", is_flag=True, help="Also read subdirectories.")
@click.option("-n", "--namespace", default="", help="Namespace of the objects.  [default: the context's]")
@click.option("--dry-run", is_flag=True, help="Validate on the server without changing anything.")
@click.option("--print", "print_only", is_flag=True, help="Only print the manifests, including Secrets.")
@click.option("--prune", is_flag=True, help="Delete the objects that these files created and no longer contain.")
@submission_options
@click.option("--timeout", type=Seconds(), default="10m", show_default=True, help="How long to wait.")
@click.option("--wait", is_flag=True, help="Wait until workloads are available and Jobs are complete.")
@click.option("--force-conflicts", is_flag=True, help="Take over fields that another field manager owns.")
@click.option("--field-manager", default="", help="Owner of the applied fields.  [default: windlass-apply]")
@click.option("-o", "--output", type=click.Choice(["json"]), help="Print the results as JSON, and messages to stderr.")
@kubeconfig_options
@data_dir_option
def apply(  # noqa: PLR0913 - one per option
    *,
    paths: Sequence[str],
    recursive: bool,
    namespace: str,
    dry_run: bool,
    print_only: bool,
    prune: bool,
    timeout: float,
    wait: bool,
    force_conflicts: bool,
    field_manager: str,
    output: str | None,
    kubeconfig: Path | None,
    context: str,
    data_dir: DataDir,
) -> None:
    """Create or update the objects in manifest files or a Compose file.

    Exits with 1 if an object is rejected or, with --wait, if a rollout fails or times out.
    """
    read = partial(read_submission, paths, recursive=recursive, namespace=namespace, prune=prune)
    if print_only:
        _print(read(connection=_optional_connection(data_dir, kubeconfig, context)).files)
        return
    connection = connect(data_dir, kubeconfig, context)
    results: list[ObjectResult] = []

    async def work(client: Client, submission: Submission) -> None:
        results.extend(
            await apply_manifests(
                client,
                submission.files,
                namespace=namespace,
                default_namespace=submission.namespace or connection.kubeconfig.namespace,
                dry_run=dry_run,
                force=force_conflicts,
                field_manager=field_manager,
                apply_set=submission.apply_set,
            )
        )
        show_results(results, dry_run=dry_run)
        if wait and not dry_run:
            await wait_until_ready(client, results, timeout_seconds=timeout, report=report)

    with json_output(results, dry_run=dry_run) if output else nullcontext():
        submission = read(connection=connection, may_write=not dry_run)
        connection.run(partial(work, submission=submission))


def _optional_connection(data_dir: DataDir, kubeconfig: Path | None, context: str) -> Connection | None:
    try:
        return connect(data_dir, kubeconfig, context)
    except ConfigError:
        return None


def _print(files: Mapping[str, bytes]) -> None:
    """Print the objects, which also rejects files that are neither manifests nor converted."""
    from windlass.apimachinery.parsing.manifests import parse_manifests  # noqa: PLC0415 - otherwise the server parses them
    from windlass.apimachinery.parsing.yamlparse import Budget  # noqa: PLC0415
    from windlass.apimachinery.parsing.yamlwrite import to_yaml_stream  # noqa: PLC0415

    budget = Budget(MAX_PRINTED_VALUES, MAX_PRINTED_BYTES)
    try:
        manifests = [manifest for name, content in files.items() for manifest in parse_manifests(content, budget, name)]
    except BadRequestError as error:
        error.hint = "if this is not a manifest, the plugin for its format is not loaded; see `windlass plugins list`"
        raise
    click.echo(to_yaml_stream(manifest.obj for manifest in manifests), nl=False)
