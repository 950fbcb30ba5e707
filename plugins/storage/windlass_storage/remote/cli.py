"""`windlass storage`."""

import re
import secrets
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

import click

from windlass import Obj, VolumeDriverError, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMES, STORAGECLASSES
from windlass.client import Client
from windlass.commands import Columns, DataDir, Seconds, plugin_options
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME
from windlass_kinds.objects.volumes import is_default_class
from windlass_storage.remote import classes, credentials, providers
from windlass_storage.remote.node_checks import NodeChecks, nodes_to_check, trial_secret
from windlass_storage.remote.share import LOCATION, PROVISIONER, Share, parse_address

PLUGIN = "windlass-storage-remote"
NAME = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
FILES_ONLY = (
    "note: this storage is for files, not databases: a file is uploaded as a whole when it is closed or synced, "
    "and there are no locks between nodes, links or modes"
)
POLICY_CHANGED = {
    "Retain": "its reclaim policy was changed to Retain, also for the existing claims",
    "Delete": "its reclaim policy was changed to Delete for new claims; an existing PersistentVolume keeps its own "
    "until you change its spec.persistentVolumeReclaimPolicy",
}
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
@click.option("--aws-environment", is_flag=True, help="S3: for a new class, read $AWS_ENDPOINT_URL and $AWS_REGION.")
@click.option("--key-file", type=click.File("rb"), help="SFTP: a private key, instead of a password.")
@click.option("--known-hosts", type=click.File("rb"), help="SFTP: file with the server's public keys.")
@click.option("--skip-node", multiple=True, metavar="NODE", help="Do not check from this node. Repeatable.")
@click.option("--timeout", type=Seconds(), default="2m", show_default=True, help="Time limit for each check.")
@plugin_options(PLUGIN)
async def add(client: Client, data_dir: DataDir, name: str, address: str, **flags: Any) -> None:
    """Check a storage service from every node, and create a StorageClass for it.

    ADDRESS is nfs://HOST/EXPORT, a directory that every node has mounted, s3://BUCKET/PREFIX, sftp://USER@HOST/PATH or
    webdavs://USER@HOST/PATH. With the extension windlass-garage, cluster:// keeps three copies on the nodes, over S3.
    S3, SFTP and WebDAV are for files, not databases.

    Each node tries the operations that volumes need. A server that fails one is rejected, with the setting to change.

    Run it again to check new nodes, or to change the address, credentials, options or reclaim policy. Nothing changes
    unless every node finds the share's marker file at the address.
    """
    if not NAME.fullmatch(name):
        raise click.BadParameter("use up to 63 lowercase letters, digits and dashes", param_hint="NAME")
    try:
        uses_rclone = providers.is_provided(address) or parse_address(address).uses_rclone
    except VolumeDriverError as error:
        raise click.BadParameter(str(error), param_hint="ADDRESS") from error
    await classes.finish_replacement(client, name)
    existing = await classes.find_class(client, name)
    if existing is not None:
        providers.check_unchanged(existing, address)
    annotations = {}
    if providers.is_provided(address):
        annotations[providers.PROVIDED_AT] = address
        address, flags = await providers.provide(providers.find_provider(client, data_dir, address), name, flags)
    if existing is None:
        await _create(client, name, address, flags, annotations)
    else:
        await _update(client, existing, address, flags)
    if flags["default"]:
        await classes.make_default(client, name)
        click.echo(f"{name} is the default for new claims")
    if uses_rclone:
        click.echo(FILES_ONLY)


async def _create(client: Client, name: str, url: str, flags: Mapping[str, Any], annotations: Obj) -> None:
    address = parse_address(url)
    # A Secret that outlived its class may be for another server.
    secret = credentials.gather(address, flags, {})
    owner = f"{name}-{secrets.token_hex(6)}"
    options = ",".join(flags["option"]) if address.scheme == "nfs" else ""
    share = Share(url, owner, owner, options, needs_endpoint=bool(secret.get("endpoint")))
    await _check_from_nodes(client, share, secret, flags, _check_new)
    if address.uses_rclone:
        await classes.write_credentials(client, name, secret)
    storage_class = classes.new_class(name, share, flags["reclaim_policy"] or "Delete")
    storage_class["metadata"]["annotations"] = annotations
    await client.create(STORAGECLASSES, storage_class)
    click.echo(f"StorageClass {name} created")


async def _update(client: Client, existing: Obj, url: str, flags: Mapping[str, Any]) -> None:
    """Apply the arguments to a class. The same command completes one that was interrupted."""
    name = existing["metadata"]["name"]
    current = Share.of(existing.get("parameters") or {})
    share = _changed_share(name, current, url, flags)
    stored = await classes.read_credentials(client, name)
    known = {key: value for key, value in stored.items() if key != LOCATION}
    checked = credentials.gather(share.address, flags, known, is_new=False)
    has_new_endpoint = bool(known) and checked.get("endpoint") != known.get("endpoint")
    check = _check_moved if share.url != current.url or has_new_endpoint else _check_again
    await _check_from_nodes(client, replace(share, url=url), checked, flags, check)

    volumes = await classes.volumes_on(client, share)
    # A lost Secret may have had a location, which the volumes' attributes then show.
    has_moved = share != current or LOCATION in stored or any(_is_elsewhere(volume, share) for volume in volumes)
    secret = (checked | share.location()) if has_moved else checked
    has_secret = bool(secret) or share.address.uses_rclone or SECRET_NAME in existing["parameters"]
    if has_secret:
        await classes.write_credentials(client, name, secret)
    policy = flags["reclaim_policy"] or existing["reclaimPolicy"]
    has_new_policy = policy != existing["reclaimPolicy"]
    if has_new_policy and policy == "Retain":
        await classes.retain(client, volumes)
    wanted = classes.changed_class(existing, share, policy, has_secret=has_secret)
    if has_new_policy or wanted["parameters"] != existing["parameters"]:
        await classes.replace_class(client, existing, wanted)
    if has_moved:
        await classes.require_secret(client, name, volumes)

    click.echo(f"StorageClass {name} exists" + ("" if checked == known else "; its credentials were updated"))
    if has_new_policy:
        click.echo(POLICY_CHANGED[policy])
    if share != current:
        await _report_move(client, current, share, volumes)


def _changed_share(name: str, current: Share, url: str, flags: Mapping[str, Any]) -> Share:
    """Return a class's share with the given address and mount options."""
    address = parse_address(url)
    # A node could not end a running mount in the way of another protocol.
    schemes = {address.scheme, current.address.scheme}
    if len(schemes) > 1 and schemes != {"webdav", "webdavs"}:
        raise WindlassError(
            f"StorageClass {name} exists for {current.url}, and its protocol cannot change; add {url} under another "
            "name, and move each claim there with `windlass volumes move CLAIM --storage-class NAME`"
        )
    share = current
    if address != parse_address(current.url):
        share = replace(share, url=url)
    if address.scheme == "nfs" and flags["option"]:
        share = replace(share, options=",".join(flags["option"]))
    return share


def _is_elsewhere(volume: Obj, share: Share) -> bool:
    attributes = volume["spec"]["csi"]["volumeAttributes"]
    return (attributes.get("url"), attributes.get("options", "")) != (share.url, share.options)


async def _report_move(client: Client, earlier: Share, share: Share, volumes: Sequence[Obj]) -> None:
    if share.url != earlier.url:
        click.echo(f"its address was changed from {earlier.url}")
    if share.options != earlier.options:
        click.echo(f"its mount options were changed to {share.options or 'the defaults'}")
    if share.address.uses_rclone:
        return
    pods = await classes.pods_with(client, volumes)
    if pods:
        click.echo(f"warning: running containers keep the earlier mount; recreate the pods {', '.join(pods)}", err=True)


async def _check_from_nodes(
    client: Client,
    share: Share,
    secret: Mapping[str, str],
    flags: Mapping[str, Any],
    check: Callable[[NodeChecks, Sequence[str]], Awaitable[None]],
) -> None:
    nodes = await nodes_to_check(client, flags["skip_node"])
    async with trial_secret(client, secret) as secret_name:
        await check(NodeChecks(client, share, secret_name, flags["timeout"]), nodes)
    click.echo(f"{share.url} is writable from {', '.join(nodes)}")


async def _check_again(checks: NodeChecks, nodes: Sequence[str]) -> None:
    """Check a server that is in use. A failed trial must not keep a new password from its volumes."""
    await checks.run("verify", nodes)
    try:
        await checks.run("try_writing", nodes, with_trial=True)
    except WindlassError as error:
        await checks.run("try_writing", nodes)
        click.echo(f"warning: {error}", err=True)


async def _check_moved(checks: NodeChecks, nodes: Sequence[str]) -> None:
    """Check that another server has the share, and can keep its volumes."""
    await checks.run("verify", nodes)
    await checks.run("try_writing", nodes, with_trial=True)


async def _check_new(checks: NodeChecks, nodes: Sequence[str]) -> None:
    """Check that every node can use the share, and that all see the same files."""
    await checks.run("try_writing", nodes, with_trial=True)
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
            url = providers.provided_at(found) or (found.get("parameters") or {}).get("url", "<none>")
            default = "yes" if is_default_class(found) else "no"
            rows.append((name, url, default, found["reclaimPolicy"], str(volumes[name])))
    click.echo("\n".join(Columns().align(rows)))


@storage.command()
@click.argument("name")
@plugin_options(PLUGIN)
async def remove(client: Client, data_dir: DataDir, name: str) -> None:
    """Remove an unused StorageClass and its credentials. Nothing is deleted in the service."""
    await classes.finish_replacement(client, name)
    found = await classes.find_class(client, name)
    if found is None:
        raise WindlassError(f"there is no storage {name}; `windlass storage list` shows all")
    users = await classes.users_of(client, name)
    if users:
        raise WindlassError(f"storage {name} is in use; first move or delete {', '.join(users)}")
    if providers.provided_at(found):
        await providers.find_provider(client, data_dir, providers.provided_at(found)).release(name)
    await classes.delete_credentials(client, name)
    await client.delete(STORAGECLASSES, name, uid=found["metadata"]["uid"])
    click.echo(f"StorageClass {name} removed; nothing was deleted in the service")
    restored = await classes.restore_default(client, found)
    if restored:
        click.echo(f"{restored} is the default for new claims again")
