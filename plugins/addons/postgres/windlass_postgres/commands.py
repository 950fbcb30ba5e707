"""`windlass postgres`."""

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import IO, Any

import click

from windlass import ConfigError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import ENDPOINTS, PERSISTENTVOLUMECLAIMS, PODS, SECRETS, STATEFULSETS
from windlass.client import Client
from windlass.commands import Columns, Scope, Seconds, all_namespaces_option, confirm, scoped_command
from windlass.objects import annotations_of, is_being_deleted
from windlass_postgres.images import build_image, provide_image
from windlass_postgres.names import APPLICATION, DATABASES, LAST_SPEC, SCRIPTS, Names
from windlass_postgres.repositories import use_repository
from windlass_postgres.sessions import run_in_primary
from windlass_postgres.waiting import wait_for_archive, wait_until_ready

STDIN = 0
FLUSH_ARCHIVE = (
    "psql -qU postgres -o /dev/null -c 'SET synchronous_commit = local' -c 'SELECT pg_current_xact_id()' "
    "&& pgbackrest check"
)
"""A restore stops only at a commit after its time, so the archive needs one."""

timeout_option = click.option("--timeout", type=Seconds(), default="10m", show_default=True, help="How long to wait.")
role_option = click.option(
    "--superuser", "role", flag_value="postgres", default=APPLICATION, help="Connect as postgres instead of app."
)
repository_option = click.option(
    "--repository", default="", help="A backup repository for the archive. The namespace gets its S3 keys."
)


@click.group()
def postgres() -> None:
    """Create and use PostgreSQL databases."""


def _command(name: str) -> Callable[[Callable[..., None]], click.Command]:
    def add(function: Callable[..., None]) -> click.Command:
        command = scoped_command(name)(function)
        postgres.add_command(command)
        return command

    return add


@_command("create")
@click.argument("name")
@click.option("--instances", type=int, help="How many machines have a copy.  [default: 3]")
@click.option("--size", help="The size of each copy's volume.  [default: 10Gi]")
@click.option("--storage-class", "storageClassName", help="The class of the volumes.")
@click.option("--image", help="An image of your own. By default, Docker builds one at the first use.")
@repository_option
@timeout_option
def create(scope: Scope, name: str, repository: str, timeout: float, **spec: Any) -> None:
    """Create a database, and wait until all its instances run.

    If a deleted one of that name has left its data, its spec provides the defaults.
    """
    spec = _last_spec(scope, name) | _given(spec)
    _create(scope, name, spec, repository)
    wait_until_ready(scope, name, timeout)
    if repository:
        wait_for_archive(scope, name, timeout)


def _given(options: Obj) -> Obj:
    return {key: value for key, value in options.items() if value is not None}


def _has_data(scope: Scope, name: str) -> bool:
    names = Names(name, scope.namespace)
    claims = scope.items(PERSISTENTVOLUMECLAIMS, names.selector)
    return any(names.is_claim(claim["metadata"]["name"]) and not is_being_deleted(claim) for claim in claims)


def _last_spec(scope: Scope, name: str) -> Obj:
    """Return the spec of a deleted database whose data is left, or {}."""
    spec: Obj = {}
    if _has_data(scope, name):
        with suppress(NotFoundError):
            secret = scope.get(SECRETS, Names(name, scope.namespace).server_secret)
            spec = json.loads(annotations_of(secret).get(LAST_SPEC, "{}"))
    spec.pop("restore", None)
    return spec


def _create(scope: Scope, name: str, spec: Obj, repository: str) -> None:
    database = {"apiVersion": DATABASES.api_version, "kind": "Postgres", "metadata": {"name": name}, "spec": spec}
    path = f"/apis/{DATABASES.api_version}/namespaces/{scope.namespace}/{DATABASES.plural}"
    if repository:
        spec["backup"] = scope.run(lambda client: use_repository(client, repository, scope.namespace))
    scope.write("POST", path, database, params={"dryRun": "All"})  # a mistake should not cost a build
    if not spec.get("image"):
        scope.run(lambda client: provide_image(client, scope.namespace))
    has_data = _has_data(scope, name)
    if has_data and "restore" in spec:
        raise ConfigError(f"a deleted database {name} has left its data; choose another name")
    scope.write("POST", path, database)
    click.echo(f"postgres/{name} created{', with the data and the spec that it had before' if has_data else ''}")


@_command("list")
@all_namespaces_option
def list_databases(scope: Scope) -> None:
    """List the instances of all databases."""
    rows: list[Sequence[Any]] = [("NAMESPACE", "NAME", "INSTANCE", "NODE", "STATE", "LAG", "LAST BACKUP")]
    for database in scope.items(DATABASES):
        names = Names.of(database)
        status = database.get("status") or {}
        backup = (status.get("archive") or {}).get("lastBackupTime")
        for entry in status.get("instances") or [{"state": "Pending"}]:
            lag = f"{entry.get('lagBytes', 0) >> 20} MiB" if entry["state"] == "Standby" else "-"
            rows.append(
                (names.namespace, names.name, entry.get("name"), entry.get("node"), entry["state"], lag, backup)
            )
    if len(rows) == 1:
        click.echo("No databases found.", err=True)
        return
    click.echo("\n".join(Columns().align(row[1:] if scope.namespace else row for row in rows)))


@_command("psql")
@click.argument("name")
@click.argument("arguments", nargs=-1)
@role_option
def psql(scope: Scope, name: str, arguments: Sequence[str], role: str) -> None:
    """Run psql in the primary. Its own arguments follow `--`."""
    command = ["psql", f"--username={role}", f"--dbname={APPLICATION}", *arguments]
    sys.exit(run_in_primary(scope, name, command, stdin=STDIN, terminal=os.isatty(STDIN) and sys.stdout.isatty()))


@_command("import")
@click.argument("name")
@click.argument("file", type=click.File("rb"))
@role_option
def import_dump(scope: Scope, name: str, file: IO[bytes], role: str) -> None:
    """Load a file of pg_dump, or `-` for standard input, in one transaction."""
    with tempfile.TemporaryFile() as copy:
        if not file.seekable():  # the pod needs the size, to notice a broken connection
            shutil.copyfileobj(file, copy)
            file = copy
        size = file.seek(0, 2)
        file.seek(0)
        if not size:
            raise ConfigError("the dump is empty")
        command = ["python3", f"{SCRIPTS}/load_dump.py", str(size), role]
        if run_in_primary(scope, name, command, stdin=file.fileno()):
            raise WindlassError(f"postgres/{name}: the import has failed")
    click.echo(f"postgres/{name}: imported {size} bytes")
    if role != APPLICATION:
        click.echo(f"note: the role {APPLICATION} can use only those of the new objects that you grant to it", err=True)


@_command("dump")
@click.argument("name")
@click.argument("path", metavar="FILE", type=click.Path(dir_okay=False, path_type=Path))
def dump(scope: Scope, name: str, path: Path) -> None:
    """Save the application's database in pg_dump's custom format."""
    command = ["pg_dump", "--username=postgres", "--format=custom", APPLICATION]
    try:
        with tempfile.NamedTemporaryFile(dir=path.parent, prefix=f".{path.name}.") as file:
            if run_in_primary(scope, name, command, stdout=file):
                raise WindlassError(f"postgres/{name}: pg_dump has failed, and {path} is unchanged")
            Path(file.name).replace(path)
    except OSError as error:
        raise WindlassError(f"cannot write {path}: {error.strerror}") from error
    click.echo(f"postgres/{name}: saved {path.stat().st_size} bytes in {path}")


def _past_time(_context: click.Context, _option: click.Parameter, text: str | None) -> str | None:
    if text is None:
        return None
    try:
        moment = datetime.fromisoformat(text)
    except ValueError:
        raise click.BadParameter("use a time such as 2027-01-09T14:30:00Z") from None
    if moment.tzinfo is None:
        raise click.BadParameter(f"add a time zone, as in {text}Z or {text}+01:00")
    if moment > datetime.now(UTC):
        raise click.BadParameter(f"{text} is in the future")
    return moment.isoformat()


@_command("restore")
@click.argument("source")
@click.argument("name")
@click.option("--to-time", callback=_past_time, help="Such as 2027-01-09T14:30:00Z.  [default: the archive's end]")
@click.option("--instances", type=int, help="How many machines have a copy.  [default: as for SOURCE]")
@click.option("--size", help="The size of each copy's volume.  [default: as for SOURCE]")
@repository_option
@timeout_option
def restore(scope: Scope, source: str, name: str, repository: str, timeout: float, **options: Any) -> None:
    """Create the database NAME from the archive of SOURCE, which is not changed."""
    moment = options.pop("to_time")
    if source == name:
        raise ConfigError("the new database needs another name, because it has an archive of its own")
    spec: Obj = {}
    with suppress(NotFoundError):
        original = scope.get(DATABASES, source)
        spec = original["spec"]
        if (original.get("status") or {}).get("parameterError"):
            click.echo(f"warning: the parameters of postgres/{source} are invalid, and are not copied", err=True)
            spec.pop("parameters", None)
    if not (repository or spec.get("backup")):
        raise ConfigError(f"postgres/{source} is deleted or has no archive; if it had one, name its --repository")
    if spec.get("backup") and not spec["backup"].get("readOnly"):
        _flush_archive(scope, source)
    spec |= _given(options)
    spec["restore"] = {"source": source, "time": moment}
    _create(scope, name, spec, repository)
    wait_until_ready(scope, name, timeout, is_restoring=True)


def _flush_archive(scope: Scope, name: str) -> None:
    with suppress(WindlassError):
        if not run_in_primary(scope, name, ["sh", "-c", FLUSH_ARCHIVE]):
            return
    click.echo(f"warning: the archive may lack the last commits of postgres/{name}", err=True)


@_command("archive")
@click.argument("name")
@click.argument("repository")
@timeout_option
def archive(scope: Scope, name: str, repository: str, timeout: float) -> None:
    """Archive a database in a backup repository. The namespace gets the repository's S3 keys."""
    scope.get(DATABASES, name)
    backup = scope.run(lambda client: use_repository(client, repository, scope.namespace))
    _change(scope, name, {"backup": {**backup, "readOnly": None}}, timeout)
    wait_for_archive(scope, name, timeout)


@_command("set")
@click.argument("name")
@click.argument("parameters", metavar="[SETTING=VALUE]...", nargs=-1)
@click.option("--instances", type=int, help="How many machines have a copy.")
@click.option("--size", help="The size of each copy's volume.")
@timeout_option
def set_spec(scope: Scope, name: str, parameters: Sequence[str], timeout: float, **options: Any) -> None:
    """Change a database. `SETTING=` restores the default of one of PostgreSQL's settings."""
    spec = _given(options)
    for parameter in parameters:
        setting, is_assignment, value = parameter.partition("=")
        if not is_assignment:
            raise click.BadParameter(f"write {parameter}=VALUE", param_hint="SETTING")
        spec.setdefault("parameters", {})[setting.lower()] = value or None
    if not spec:
        raise click.UsageError("name a setting, --instances or --size")
    _change(scope, name, spec, timeout)


@_command("build")
def build(scope: Scope) -> None:
    """Build the default image with Docker, and push it to the namespace."""
    click.echo(scope.run(lambda client: build_image(client, scope.namespace)))


@_command("upgrade")
@click.argument("name")
@click.option("--image", help="An image of the same major version. By default, Docker builds one.")
@timeout_option
def upgrade(scope: Scope, name: str, image: str | None, timeout: float) -> None:
    """Move a database to another image, one instance at a time."""
    scope.get(DATABASES, name)
    image = image or scope.run(lambda client: build_image(client, scope.namespace))
    _change(scope, name, {"image": image}, timeout)


def _change(scope: Scope, name: str, spec: Obj, timeout_seconds: float) -> None:
    scope.run(lambda client: client.patch(DATABASES, name, {"spec": spec}, scope.namespace))
    wait_until_ready(scope, name, timeout_seconds)


@_command("delete")
@click.argument("name")
@click.option("--delete-data", is_flag=True, help="Also delete the volumes and the password. The archive stays.")
@click.option("--yes", is_flag=True, help="Do not ask.")
def delete(scope: Scope, name: str, *, delete_data: bool, yes: bool) -> None:
    """Stop a database. Its data stays, unless you pass --delete-data."""
    if not delete_data:
        scope.run(lambda client: client.delete(DATABASES, name, scope.namespace))
        click.echo(f"postgres/{name} deleted. Its data stays, and a new database of that name gets it.")
        return
    names = Names(name, scope.namespace)
    if not scope.items(ENDPOINTS, names.selector):
        scope.get(DATABASES, name)
    if not yes:
        confirm(f"Delete all data of postgres/{name} in the namespace {scope.namespace}?")
    with suppress(NotFoundError):
        scope.run(lambda client: client.delete(DATABASES, name, scope.namespace))
    scope.run(lambda client: _delete_data(client, names))
    click.echo(f"postgres/{name} deleted, with its data")


async def _delete_data(client: Client, names: Names) -> None:
    """Delete the records last. Without them, a claim that an interrupted command has left could be elected."""
    for resource in (STATEFULSETS, PODS, PERSISTENTVOLUMECLAIMS, SECRETS, ENDPOINTS):
        for obj in (await client.list(resource, names.namespace, label_selector=names.selector))["items"]:
            metadata = obj["metadata"]
            if resource is not PERSISTENTVOLUMECLAIMS or names.is_claim(metadata["name"]):
                with suppress(NotFoundError):
                    await client.delete(resource, metadata["name"], names.namespace, uid=metadata["uid"])
