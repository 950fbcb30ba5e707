"""`windlass apply`."""

import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, nullcontext, redirect_stdout
from dataclasses import replace
from functools import partial
from pathlib import Path

import click

from windlass.apimachinery.types import Obj
from windlass.cli.commit import commit_of
from windlass.cli.connection import Connection, Seconds, connect, kubeconfig_options
from windlass.cli.kubectl.spelling import KubectlCommand, dry_run_value
from windlass.cli.local.datadir import DataDir
from windlass.cli.manifest_files import parse_files, path_options
from windlass.cli.options import data_dir_option
from windlass.cli.results import json_output, show_results
from windlass.cli.submission import Submission, read_submission, submission_options
from windlass.cli.terminal import report
from windlass.cli.toolkit.sending import Sender
from windlass.client.access.waiting import BlockingClock
from windlass.client.client import Client
from windlass.client.manifests import CONTINUES, ObjectResult, ReleaseOptions
from windlass.errors import ConfigError
from windlass.plugin.converting import custom_groups_in

APPLIED = ("created", "configured", "replaced", "ran", "unchanged")


@click.command(cls=KubectlCommand)
@path_options(required=True)
@click.option("-n", "--namespace", default="", help="Namespace of the objects.  [default: the context's]")
@click.option("--dry-run", is_flag=True, help="Validate on the server, and change nothing. =client only reads.")
@click.option("--server-side", is_flag=True, help="Word the results as kubectl does. Apply is always server-side.")
@click.option("--print", "print_only", is_flag=True, help="Only print the manifests, including Secrets.")
@click.option("--prune", is_flag=True, help="Delete the objects that these files created and no longer contain.")
@submission_options
@click.option("--timeout", type=Seconds(), default="10m", show_default=True, help="How long to wait.")
@click.option("--wait", is_flag=True, help="Wait until workloads are available and Jobs are complete.")
@click.option("--rollback-on-failure", is_flag=True, help="Wait, and undo all changes if the release fails.")
@click.option("--force-conflicts", is_flag=True, help="Take over fields that another field manager owns.")
@click.option("--field-manager", default="", help="Owner of the applied fields.  [default: windlass-apply]")
@click.option(
    "-o",
    "--output",
    type=click.Choice(["json", "yaml", "name"]),
    help="Print the results as JSON, the objects as YAML, or their names. Messages go to stderr.",
)
@kubeconfig_options
@data_dir_option
def apply(  # noqa: PLR0913 - one per option
    *,
    paths: Sequence[str],
    recursive: bool,
    namespace: str,
    dry_run: bool,
    server_side: bool,
    print_only: bool,
    prune: bool,
    timeout: float,
    wait: bool,
    rollback_on_failure: bool,
    force_conflicts: bool,
    field_manager: str,
    output: str | None,
    kubeconfig: Path | None,
    context: str,
    data_dir: DataDir,
) -> None:
    """Create or update the objects in manifest files or a Compose file.

    If one object is rejected, nothing changes. Exits with 1 then, if a hook fails or, with --wait, if a rollout fails
    or times out.
    """
    read = partial(read_submission, paths, recursive=recursive, namespace=namespace, prune=prune)
    if print_only:
        _print(read(connection=_optional_connection(data_dir, kubeconfig, context)).files)
        return
    connection = connect(data_dir, kubeconfig, context)
    results: list[ObjectResult] = []
    show = partial(report, err=bool(output))

    progress: list[str] = []

    def show_progress(line: str) -> None:
        progress.append(line)
        show(line)

    async def submit(client: Client, submission: Submission) -> list[ObjectResult]:
        sender = Sender(submission, namespace, connection.kubeconfig.namespace, dry_run=dry_run)
        if dry_run_value() == "client" and not prune:  # only the server knows what it would prune
            return await sender.preview(client)
        release = ReleaseOptions(
            rolls_back_on_failure=rollback_on_failure or submission.rolls_back_on_failure,
            records_readiness=wait,
            timeout_seconds=timeout,
            commit=commit_of(paths[0]),
            report=show_progress,
        )
        return await sender.apply(
            client, force=force_conflicts, field_manager=field_manager, include_object=output == "yaml", release=release
        )

    async def wait_for_results(client: Client) -> None:
        from windlass.client.rollout import wait_until_ready  # noqa: PLC0415 - only --wait needs it

        warn = partial(report, err=True)
        await wait_until_ready(client, results, timeout_seconds=timeout, report=show, clock=BlockingClock(), warn=warn)

    with json_output(results, dry_run=dry_run) if output == "json" else nullcontext():
        with ExitStack() as cleanup:
            submission = read(connection=connection, may_write=not dry_run, cleanup=cleanup)
            if not dry_run and custom_groups_in(submission.files):
                from windlass.cli.preparing import prepare_submission  # noqa: PLC0415 - few files need it

                prepare_submission(
                    connection,
                    submission,
                    data_dir,
                    namespace=namespace,
                    force=force_conflicts,
                    field_manager=field_manager,
                )
            try:
                results.extend(connection.run_without_loop(partial(submit, submission=submission)))
            except KeyboardInterrupt:
                if not dry_run:
                    report(f"note: {CONTINUES}", err=True)
                raise
        _show(results, output, dry_run=dry_run, server_side=server_side)
        # The server's verdict is final. One of the preceding release ignores the option, and reports no progress.
        has_waited = (rollback_on_failure or submission.rolls_back_on_failure) and progress
        if (wait or rollback_on_failure) and not (dry_run or has_waited):
            connection.run_without_loop(wait_for_results)


def _show(results: Sequence[ObjectResult], output: str | None, *, dry_run: bool, server_side: bool) -> None:
    """Print the results. Raises ManifestError if an object failed."""
    applied = [result for result in results if result.action in APPLIED]
    if output == "name":
        click.echo("".join(f"{result.label}\n" for result in applied), nl=False)
    elif output == "yaml":
        _print_objects([result.object for result in applied if result.object])
    if server_side:
        results = [
            replace(result, action="serverside-applied") if result.action in APPLIED else result for result in results
        ]
    with redirect_stdout(sys.stderr) if output else nullcontext():
        show_results(results, dry_run=dry_run)


def _print_objects(objects: Sequence[Obj]) -> None:
    from windlass.apimachinery.parsing.yamlwrite import to_yaml  # noqa: PLC0415 - manifests are sent unparsed

    for obj in objects:
        obj["metadata"].pop("managedFields", None)
    listed = {"apiVersion": "v1", "kind": "List", "metadata": {}, "items": objects}
    click.echo(to_yaml(objects[0] if len(objects) == 1 else listed), nl=False)


def _optional_connection(data_dir: DataDir, kubeconfig: Path | None, context: str) -> Connection | None:
    try:
        return connect(data_dir, kubeconfig, context)
    except ConfigError:
        return None


def _print(files: Mapping[str, bytes]) -> None:
    """Print the objects, which also rejects files that are neither manifests nor converted."""
    from windlass.apimachinery.parsing.yamlwrite import to_yaml_stream  # noqa: PLC0415 - manifests are sent unparsed

    click.echo(to_yaml_stream(manifest.obj for manifest in parse_files(files)), nl=False)
