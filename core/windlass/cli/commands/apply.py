"""`windlass apply`."""

import sys
from collections.abc import Mapping, Sequence
from contextlib import ExitStack, nullcontext, redirect_stdout
from dataclasses import dataclass, replace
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
    request = _Request(
        connection=connection,
        namespace=namespace,
        first_path=paths[0],
        dry_run=dry_run,
        prune=prune,
        wait=wait,
        rollback_on_failure=rollback_on_failure,
        timeout_seconds=timeout,
        force_conflicts=force_conflicts,
        field_manager=field_manager,
        output=output,
    )
    results: list[ObjectResult] = []
    with json_output(results, dry_run=dry_run) if output == "json" else nullcontext():
        with ExitStack() as cleanup:
            submission = read(connection=connection, may_write=not dry_run, cleanup=cleanup)
            request.prepare(submission, data_dir)
            results.extend(request.send(submission))
        _show(results, output, dry_run=dry_run, server_side=server_side)
        if request.must_wait(submission):
            connection.run_without_loop(partial(request.wait_until_ready, results=results))


@dataclass(kw_only=True, eq=False, repr=False)
class _Request:
    """The steps of one `apply` that contact the cluster."""

    connection: Connection
    namespace: str
    first_path: str
    dry_run: bool
    prune: bool
    wait: bool
    rollback_on_failure: bool
    timeout_seconds: float
    force_conflicts: bool
    field_manager: str
    output: str | None
    has_progress: bool = False
    """Whether the server has reported the progress of the release."""

    def prepare(self, submission: Submission, data_dir: DataDir) -> None:
        """Run the plugins' preparers, if the files have custom resources."""
        if self.dry_run or not custom_groups_in(submission.files):
            return
        from windlass.cli.preparing import prepare_submission  # noqa: PLC0415 - few files need it

        prepare_submission(
            self.connection,
            submission,
            data_dir,
            namespace=self.namespace,
            force=self.force_conflicts,
            field_manager=self.field_manager,
        )

    def send(self, submission: Submission) -> list[ObjectResult]:
        """Apply the files, and return the result for each object."""
        try:
            return self.connection.run_without_loop(partial(self._submit, submission=submission))
        except KeyboardInterrupt:
            if not self.dry_run:
                report(f"note: {CONTINUES}", err=True)
            raise

    async def _submit(self, client: Client, submission: Submission) -> list[ObjectResult]:
        sender = Sender(submission, self.namespace, self.connection.kubeconfig.namespace, dry_run=self.dry_run)
        if dry_run_value() == "client" and not self.prune:  # only the server knows what it would prune
            return await sender.preview(client)
        release = ReleaseOptions(
            rolls_back_on_failure=self._rolls_back(submission),
            records_readiness=self.wait,
            timeout_seconds=self.timeout_seconds,
            commit=commit_of(self.first_path),
            report=self._show_progress,
        )
        return await sender.apply(
            client,
            force=self.force_conflicts,
            field_manager=self.field_manager,
            include_object=self.output == "yaml",
            release=release,
        )

    def _rolls_back(self, submission: Submission) -> bool:
        return self.rollback_on_failure or submission.rolls_back_on_failure

    def _show_progress(self, line: str) -> None:
        self.has_progress = True
        report(line, err=bool(self.output))

    def must_wait(self, submission: Submission) -> bool:
        """Return whether the command has to wait for the workloads, because the server has not."""
        # The server's verdict is final. One of the preceding release ignores the option, and reports no progress.
        has_waited = self._rolls_back(submission) and self.has_progress
        return (self.wait or self.rollback_on_failure) and not (self.dry_run or has_waited)

    async def wait_until_ready(self, client: Client, results: list[ObjectResult]) -> None:
        """Wait until the workloads are available and the Jobs are complete."""
        from windlass.client.rollout import wait_until_ready  # noqa: PLC0415 - only --wait needs it

        await wait_until_ready(
            client,
            results,
            timeout_seconds=self.timeout_seconds,
            report=partial(report, err=bool(self.output)),
            clock=BlockingClock(),
            warn=partial(report, err=True),
        )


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
