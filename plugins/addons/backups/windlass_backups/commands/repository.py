"""`windlass volumes repository`."""

import base64
from collections.abc import Mapping, Sequence

import click

from windlass import ApiError, Obj, WindlassError
from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass.commands import Seconds
from windlass.objects import new_controller_ref
from windlass_backups.builtin_objects import condition_of
from windlass_backups.commands import session
from windlass_backups.commands.credentials import credential_options
from windlass_backups.lookups import find
from windlass_backups.names import REPOSITORIES, SECRET_NAMESPACE
from windlass_backups.writers.identity import CONDITION as WRITABLE

RETENTION_RULES = ("last", "hourly", "daily", "weekly", "monthly", "manual")


@click.group()
def repository() -> None:
    """Add the repositories that store backups.

    `windlass get backuprepositories` lists them. `windlass delete backuprepository NAME` removes one and keeps its
    data.
    """


def _pairs(_context: click.Context, _option: click.Parameter, texts: Sequence[str]) -> dict[str, str]:
    pairs = [pair.partition("=") for text in texts for pair in text.split(",")]
    for key, equals, value in pairs:
        # The selectors `a!=b` and `a==b` would otherwise be read as the key `a!` and the value `=b`.
        if not key or not equals or key.endswith("!") or "=" in value:
            raise click.BadParameter(f"{key + equals + value!r} is not KEY=VALUE")
    return {key: value for key, _, value in pairs}


def _retention(context: click.Context, option: click.Parameter, texts: Sequence[str]) -> dict[str, int]:
    counts = _pairs(context, option, texts)
    for rule, count in counts.items():
        if rule not in RETENTION_RULES or not count.isdecimal():
            raise click.BadParameter(f"{rule}={count}: give a number for {', '.join(RETENTION_RULES)}")
    return {rule: int(count) for rule, count in counts.items()}


@repository.command()
@click.argument("name")
@click.argument("url")
@credential_options
@click.option("--schedule", help="When to back up, such as '@hourly'.  [default: @daily]")
@click.option("--no-schedule", is_flag=True, help="Back up only on request.")
@click.option("--keep", multiple=True, callback=_retention, metavar="RULE=N", help="Retention: last=3,daily=7,...")
@click.option(
    "-l", "--selector", multiple=True, callback=_pairs, metavar="KEY=VALUE", help="Schedule only these claims."
)
@click.option("--timeout", "timeout_seconds", type=Seconds(), default="5m", show_default=True, help="How long to wait.")
@session.connected
async def add(  # noqa: PLR0913 - one per option
    *,
    client: Client,
    name: str,
    url: str,
    credentials: Mapping[str, str],
    schedule: str | None,
    no_schedule: bool,
    keep: Mapping[str, int],
    selector: Mapping[str, str],
    timeout_seconds: float,
) -> None:
    """Add a restic repository, initialize it if it is new, and wait until it is ready.

    URL is a directory that every node has mounted, sftp:USER@HOST:/PATH or s3:https://HOST/BUCKET. For S3, set
    AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
    """
    if schedule and no_schedule:
        raise click.UsageError("--schedule cannot be combined with --no-schedule")
    options: Obj = {
        "retention": keep,
        "claimSelector": {"matchLabels": selector} if selector else None,
    }
    spec = {"url": url} | {field: value for field, value in options.items() if value}
    if no_schedule or schedule is not None:
        spec["schedule"] = schedule or ""
    created = await _create(client, name, spec, credentials)
    await _wait_until_ready(client, created, timeout_seconds)
    click.echo(f"backuprepository/{name} is ready")
    chosen = created["spec"].get("schedule")
    if not chosen:
        click.echo("It has no schedule, so claims are backed up only by `windlass volumes backup`.", err=True)
    elif not schedule:
        click.echo(f"Claims are backed up {chosen}. To back one up now, run `windlass volumes backup CLAIM`.", err=True)


async def _create(client: Client, name: str, spec: Obj, credentials: Mapping[str, str]) -> Obj:
    """Create the Secret and the BackupRepository that owns it."""
    if await find(client, REPOSITORIES, name):
        raise WindlassError(f"backuprepository/{name} exists, and was not changed; edit it, or delete it first")
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"generateName": "backup-repository-", "namespace": SECRET_NAMESPACE},
        "data": {key: base64.b64encode(value.encode()).decode() for key, value in credentials.items()},
    }
    secret_name = (await client.create(SECRETS, secret))["metadata"]["name"]
    wanted = {
        "apiVersion": REPOSITORIES.api_version,
        "kind": "BackupRepository",
        "metadata": {"name": name},
        "spec": spec | {"secretName": secret_name},
    }
    try:
        created = await client.create(REPOSITORIES, wanted)
    except ApiError:
        await client.delete(SECRETS, secret_name, SECRET_NAMESPACE)
        raise
    owned = {"metadata": {"ownerReferences": [new_controller_ref(created)]}}
    await client.patch(SECRETS, secret_name, owned, SECRET_NAMESPACE)
    return created


async def _wait_until_ready(client: Client, created: Obj, timeout_seconds: float) -> None:
    """Wait for the first result. After a failure the object is deleted, so that the command can be repeated."""
    follower = session.Follower(client, REPOSITORIES, created, timeout_seconds)
    follower.show(f"opening {created['spec']['url']}")

    async def is_decided(current: Obj) -> bool:
        return condition_of(current, "Ready").get("status") in ("True", "False")

    decided = await follower.until(is_decided)
    ready = condition_of(decided, "Ready")
    writable = condition_of(decided, WRITABLE)
    if writable.get("status") == "False":
        click.echo(f"warning: {writable['message']}", err=True)
    if ready["status"] != "True":
        name = created["metadata"]["name"]
        await client.delete(REPOSITORIES, name, uid=created["metadata"]["uid"])
        raise WindlassError(f"repository {name} was not added: {ready.get('message')}")
