"""`windlass storage`."""

import re
import secrets
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

import click

from windlass import Obj, VolumeDriverError, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMES, STORAGECLASSES
from windlass.client import Client
from windlass.commands import Columns, Seconds, plugin_options
from windlass_kinds.objects.volumes import is_default_class
from windlass_storage.remote import classes, credentials
from windlass_storage.remote.node_checks import NodeChecks, nodes_to_check, trial_secret
from windlass_storage.remote.share import PROVISIONER, Share, parse_address

PLUGIN = "windlass-storage-remote"
NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
FILES_ONLY = (
    "note: this storage is for files, not databases: it has no locks, and uploads a file only after it is closed"
)
storage = click.Group("storage", help="Keep volumes on NFS, a shared directory or S3.")


@storage.command()
@click.argument("name")
@click.argument("address")
@click.option("--default", is_flag=True, help="Use it for new claims that name no StorageClass.")
@click.option(
    "--reclaim-policy",
    type=click.Choice(["Delete", "Retain"]),
    help="What happens to the data of a deleted claim.  [default: Delete]",
)
@click.option("-o", "--option", multiple=True, help="NFS mount option, or KEY=VALUE for rclone's backend. Repeatable.")
@click.option("--password-file", type=click.File("rb"), help="File with the password or S3's secret key; - for stdin.")
@click.option("--access-key-id", help="S3: the access key.  [default: $AWS_ACCESS_KEY_ID]")
@click.option("--endpoint", metavar="URL", help="S3: the server, unless it is Amazon's.")
@click.option("--key-file", type=click.File("rb"), help="SFTP: a private key, instead of a password.")
@click.option("--known-hosts", type=click.File("rb"), help="SFTP: file with the server's public keys.")
@click.option("--skip-node", multiple=True, metavar="NODE", help="Do not check from this node. Repeatable.")
@click.option("--timeout", type=Seconds(), default="2m", show_default=True, help="Time limit for each check.")
@plugin_options(PLUGIN)
async def add(client: Client, name: str, address: str, **flags: Any) -> None:
    """Check a storage service from every node, and create a StorageClass for it.

    ADDRESS is nfs://HOST/EXPORT, a directory that every node has mounted, s3://BUCKET/PREFIX, sftp://USER@HOST/PATH or
    webdavs://USER@HOST/PATH. S3, SFTP and WebDAV are for files, not databases.

    Run it again to change the credentials, or to check new nodes.
    """
    if not NAME.fullmatch(name):
        raise click.BadParameter("use up to 63 lowercase letters, digits and dashes", param_hint="NAME")
    try:
        parsed = parse_address(address)
    except VolumeDriverError as error:
        raise click.BadParameter(str(error), param_hint="ADDRESS") from error
    existing = await classes.find_class(client, name)
    share = _share(name, address, flags, existing)
    stored = await classes.read_credentials(client, name)
    # A Secret that outlived its class may be for another server.
    secret = credentials.gather(parsed, flags, stored if existing else {})
    nodes = await nodes_to_check(client, flags["skip_node"])
    async with trial_secret(client, secret) as secret_name:
        await _check(NodeChecks(client, share, secret_name, flags["timeout"]), nodes, is_new=existing is None)
    click.echo(f"{address} is writable from {', '.join(nodes)}")
    if parsed.uses_rclone:
        await classes.write_credentials(client, name, secret)
    if existing is None:
        await client.create(STORAGECLASSES, classes.new_class(name, share, flags["reclaim_policy"] or "Delete"))
        click.echo(f"StorageClass {name} created")
    else:
        click.echo(f"StorageClass {name} exists" + ("" if secret == stored else "; its credentials were updated"))
    if flags["default"]:
        await classes.make_default(client, name)
        click.echo(f"{name} is the default for new claims")
    if parsed.uses_rclone:
        click.echo(FILES_ONLY)


def _share(name: str, url: str, flags: Mapping[str, Any], existing: Obj | None) -> Share:
    """Return a new share, or that of the existing class if the arguments agree with it."""
    address = parse_address(url)
    options = ",".join(flags["option"]) if address.scheme == "nfs" else ""
    if existing is None:
        owner = f"{name}-{secrets.token_hex(6)}"
        return Share(url, owner, owner, options)
    share = Share.of(existing.get("parameters") or {})
    has_same_policy = flags["reclaim_policy"] in (None, existing["reclaimPolicy"])
    if share.address != address or options not in ("", share.options) or not has_same_policy:
        raise WindlassError(
            f"StorageClass {name} exists for {share.url}, and its address, mount options and reclaim policy cannot "
            f"change; choose another name, or run `windlass storage remove {name}` first"
        )
    return share


async def _check(checks: NodeChecks, nodes: Sequence[str], *, is_new: bool) -> None:
    """Check that every node can write, and that all see the same files."""
    if not is_new:
        await checks.run("verify", nodes)
        await checks.run("try_writing", nodes)
        return
    await checks.run("try_writing", nodes)
    await checks.run("mark", nodes[:1])
    try:
        await checks.run("verify", nodes[1:])
    except WindlassError:
        with suppress(WindlassError):
            await checks.run("unmark", nodes[:1])
        raise


@storage.command("list")
@plugin_options(PLUGIN)
async def list_storage(client: Client) -> None:
    """List the StorageClasses that `add` created."""
    volumes = Counter(
        volume["spec"].get("storageClassName") for volume in (await client.list(PERSISTENTVOLUMES))["items"]
    )
    rows = [("NAME", "ADDRESS", "DEFAULT", "RECLAIM POLICY", "VOLUMES")]
    for name, found in (await classes.all_classes(client)).items():
        if found["provisioner"] == PROVISIONER:
            url = (found.get("parameters") or {}).get("url", "<none>")
            default = "yes" if is_default_class(found) else "no"
            rows.append((name, url, default, found["reclaimPolicy"], str(volumes[name])))
    click.echo("\n".join(Columns().align(rows)))


@storage.command()
@click.argument("name")
@plugin_options(PLUGIN)
async def remove(client: Client, name: str) -> None:
    """Remove an unused StorageClass and its credentials. Nothing is deleted in the service."""
    found = await classes.find_class(client, name)
    if found is None:
        raise WindlassError(f"there is no storage {name}; `windlass storage list` shows all")
    users = await classes.users_of(client, name)
    if users:
        raise WindlassError(f"storage {name} is in use; first move or delete {', '.join(users)}")
    await classes.delete_credentials(client, name)
    await client.delete(STORAGECLASSES, name, uid=found["metadata"]["uid"])
    click.echo(f"StorageClass {name} removed; nothing was deleted in the service")
    restored = await classes.restore_default(client, found)
    if restored:
        click.echo(f"{restored} is the default for new claims again")
