"""`windlass apply` and `windlass delete`: thin clients of the manifests endpoint."""

import os
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import click

from windlass.cli.connection import Connection, Seconds, connection_options
from windlass.client.client import Client
from windlass.client.manifests import ObjectResult, apply_manifests, delete_manifests, raise_for_failures
from windlass.client.rollout import wait_until_deleted, wait_until_ready
from windlass.errors import ConfigError

SUFFIXES = (".yaml", ".yml", ".json")
CONFLICT_CAUSE = "FieldManagerConflict"


def _manifest_options(command: Callable[..., None]) -> Callable[..., None]:
    options: list[Callable[[Any], Any]] = [
        click.option(
            "-f",
            "--filename",
            "paths",
            multiple=True,
            required=True,
            metavar="FILE|DIR|-",
            help="A manifest file, a directory of .yaml, .yml and .json files, or - for standard input. Repeatable.",
        ),
        click.option("-R", "--recursive", is_flag=True, help="Also read subdirectories."),
        click.option("-n", "--namespace", default="", help="Namespace of the objects.  [default: the context's]"),
        click.option("--dry-run", is_flag=True, help="Validate on the server without changing anything."),
        click.option("--timeout", type=Seconds(), default="10m", show_default=True, help="How long to wait."),
    ]
    # Decorators apply from the bottom up, so this keeps the order in --help.
    for option in reversed(options):
        command = option(command)
    return command


@click.command()
@_manifest_options
@click.option("--wait", is_flag=True, help="Wait until workloads are available and Jobs are complete.")
@click.option("--force-conflicts", is_flag=True, help="Take over fields that another field manager owns.")
@click.option("--field-manager", default="", help="Owner of the applied fields.  [default: windlass-apply]")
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
    connection: Connection,
) -> None:
    """Create or update the objects in manifest files.

    Exits with 1 if an object is rejected or, with --wait, if a rollout fails or times out.
    """
    files = read_files(paths, recursive=recursive)

    async def work(client: Client) -> None:
        results = await apply_manifests(
            client,
            files,
            namespace=namespace,
            default_namespace=connection.kubeconfig.namespace,
            dry_run=dry_run,
            force=force_conflicts,
            field_manager=field_manager,
        )
        _show(results, dry_run=dry_run)
        if wait and not dry_run:
            await wait_until_ready(client, results, timeout_seconds=timeout, report=click.echo)

    connection.run(work)


@click.command()
@_manifest_options
@click.option("--wait/--no-wait", default=True, show_default=True, help="Wait until the objects no longer exist.")
@connection_options
def delete(  # noqa: PLR0913 - one per option
    *,
    paths: Sequence[str],
    recursive: bool,
    namespace: str,
    dry_run: bool,
    timeout: float,
    wait: bool,
    connection: Connection,
) -> None:
    """Delete the objects in manifest files. An object that does not exist is not an error."""
    files = read_files(paths, recursive=recursive)

    async def work(client: Client) -> None:
        results = await delete_manifests(
            client, files, namespace=namespace, default_namespace=connection.kubeconfig.namespace, dry_run=dry_run
        )
        _show(results, dry_run=dry_run)
        if wait and not dry_run:
            await wait_until_deleted(client, results, timeout_seconds=timeout, report=click.echo)

    connection.run(work)


def read_files(paths: Sequence[str], *, recursive: bool = False) -> dict[str, bytes]:
    """Return the contents of files, directories and `-`, by name and in order. Raises ConfigError."""
    files = {}
    for name in dict.fromkeys(paths):
        if name == "-":
            files["<stdin>"] = sys.stdin.buffer.read()
            continue
        if name.startswith(("http://", "https://")):
            raise ConfigError(f"{name}: URLs are not fetched; download the file, or pipe it to `-f -`")
        try:
            found = _manifests_in(Path(name), recursive=recursive) if Path(name).is_dir() else [Path(name)]
            files |= {str(path): path.read_bytes() for path in found}
        except OSError as error:
            raise ConfigError(f"{os.fsdecode(error.filename or name)}: {error.strerror}") from error
        if not found:
            hint = "" if recursive else "; -R reads subdirectories"
            raise ConfigError(f"{name}: the directory contains no .yaml, .yml or .json files{hint}")
    return files


def _manifests_in(directory: Path, *, recursive: bool) -> list[Path]:
    """List a directory's manifests by name. Hidden files are skipped: editors and macOS leave them behind."""
    found = []
    for entry in sorted(directory.iterdir()):
        if entry.name.startswith("."):
            continue
        if entry.is_dir():
            found += _manifests_in(entry, recursive=True) if recursive and not entry.is_symlink() else []
        elif entry.suffix.lower() in SUFFIXES:
            found.append(entry)
    return found


def _show(results: Sequence[ObjectResult], *, dry_run: bool) -> None:
    """Print the results. Raises ManifestError if an object failed."""
    for result in results:
        for warning in result.warnings:
            click.echo(f"warning: {result.location}: {result.label}: {warning}", err=True)
        if result.error is None:
            click.echo(f"{result.label} {result.action}{' (dry run)' if dry_run else ''}")
        elif result.error.has_cause(CONFLICT_CAUSE):
            click.echo(f"hint: {result.label}: --force-conflicts takes over the conflicting fields", err=True)
    raise_for_failures(results)
