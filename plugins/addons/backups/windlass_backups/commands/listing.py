"""`windlass volumes list`."""

from datetime import UTC, datetime

import click

from windlass import Obj
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.client import Client
from windlass.clock import is_future
from windlass.commands import Connection, align_rows
from windlass_backups.commands import session
from windlass_backups.lookups import items
from windlass_backups.names import BACKUPS, TEMPORARY, phase_of
from windlass_backups.ordering import order_of, time_of
from windlass_backups.wording import age_text, mebibytes

HEADER = ("NAMESPACE", "CLAIM", "BACKUP", "STATUS", "AGE", "SIZE", "MESSAGE")


@click.command("list")
@click.argument("claim", default="")
@click.option("-A", "--all-namespaces", is_flag=True, help="Look in every namespace.")
@session.namespace_option
@session.connected
async def list_(*, client: Client, connection: Connection, claim: str, all_namespaces: bool, namespace: str) -> None:
    """List the backups of every claim or of one, oldest first, and the claims that have none."""
    namespace = "" if all_namespaces else session.namespace_of(connection, namespace)
    now = datetime.now(UTC)
    backups = sorted(await items(client, BACKUPS, namespace), key=order_of)
    rows = [_row(backup, now) for backup in backups]
    backed_up = {row[:2] for row in rows}
    claims = await items(client, PERSISTENTVOLUMECLAIMS, namespace, label_selector=f"!{TEMPORARY}", metadata_only=True)
    for found in claims:
        key = (found["metadata"]["namespace"], found["metadata"]["name"])
        if key not in backed_up:
            rows.append((*key, "<none>", "", "", "", ""))
    if claim:
        rows = [row for row in rows if row[1] == claim]
    rows.sort(key=lambda row: row[:2])
    if rows:
        first_column = 0 if all_namespaces else 1
        for line in align_rows([row[first_column:] for row in (HEADER, *rows)]):
            click.echo(line.rstrip())
    else:
        where = f" in namespace {namespace}" if namespace else ""
        click.echo(f"No claims or backups found{where}.", err=True)


def _row(backup: Obj, now: datetime) -> tuple[str, ...]:
    status = backup.get("status") or {}
    return (
        backup["metadata"]["namespace"],
        backup["spec"]["claimName"],
        backup["metadata"]["name"],
        phase_of(backup),
        "<future>" if is_future(time_of(backup), now) else age_text(time_of(backup), now),
        mebibytes(status["sizeBytes"]) if "sizeBytes" in status else "",
        " ".join(status.get("message", "").split()),
    )
