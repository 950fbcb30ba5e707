"""`windlass notify`."""

import asyncio
import re
import sys
from base64 import b64encode
from collections.abc import Sequence
from contextlib import suppress
from uuid import uuid4

import click

from windlass import AlreadyExistsError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import NAMESPACES, SECRETS
from windlass.client import Client
from windlass.commands import align_rows, echo_styled, is_interactive, plugin_options, prompt_secret
from windlass_notify.messages import count_of
from windlass_notify.names import PLUGIN, SECRET_NAMESPACE, TARGETS, namespaces_of, secret_name

MAX_INPUT_LENGTH = 64 * 1024
POLL_SECONDS = 0.2
TEST_SECONDS = 75.0
"""The manager may first have to wait for an attempt that hangs."""


@click.group()
def notify() -> None:
    """Send a message when something breaks, and another when it is over."""


@notify.command()
@click.argument("name")
@click.argument("url", required=False)
@click.option("--heartbeat", is_flag=True, help="Request this HTTP URL every minute, and send it no messages.")
@click.option(
    "--for-namespace",
    "namespaces",
    multiple=True,
    metavar="NAMESPACE",
    help="Send it only the ends of this namespace's runs and Jobs. Repeatable.",
)
@click.option("--replace", is_flag=True, help="Change the URL of an existing target. It keeps its unsent messages.")
@plugin_options(PLUGIN)
async def add(
    client: Client, name: str, url: str | None, *, heartbeat: bool, namespaces: Sequence[str], replace: bool
) -> None:
    """Add a target, and have the manager send it a test message.

    URL is one of Apprise, such as mailtos://USER:PASSWORD@HOST. Without the argument, it is read from a prompt or from
    standard input, and stays out of the shell's history.
    """
    if "://" in name:
        raise click.UsageError("give a name before the URL, as in `windlass notify add ops URL`")
    spec = await _spec(client, namespaces, heartbeat=heartbeat)
    url = _checked(url, heartbeat=heartbeat)
    kind = {"apiVersion": TARGETS.api_version, "kind": "NotificationTarget"}
    try:
        target = await client.create(TARGETS, kind | {"metadata": {"name": name}, "spec": spec})
    except NotFoundError as error:
        raise WindlassError(f"the cluster lacks {PLUGIN}; add it with `windlass plugins install --cluster`") from error
    except AlreadyExistsError as error:
        target = await client.get(TARGETS, name)
        if not replace:
            raise WindlassError(f"target {name} already exists; to change its URL, pass --replace") from error
        if target.get("spec", {}).get("heartbeat", False) != heartbeat:
            raise WindlassError(f"--heartbeat cannot be changed; remove target {name} first") from error
        if namespaces and set(namespaces) != set(namespaces_of(target)):
            raise WindlassError(f"--for-namespace cannot be changed; remove target {name} first") from error
    owner = kind | {"name": name, "uid": target["metadata"]["uid"]}
    metadata = {"name": secret_name(name), "namespace": SECRET_NAMESPACE, "ownerReferences": [owner]}
    secret = {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": metadata,
        "data": {"url": b64encode(url.encode()).decode()},
    }
    await client.apply(SECRETS, secret, field_manager=PLUGIN)
    click.echo(f"target {name} saved")
    await _test(client, name)


async def _spec(client: Client, namespaces: Sequence[str], *, heartbeat: bool) -> Obj:
    """Return a new target's spec. Raises WindlassError."""
    if not namespaces:
        return {"heartbeat": heartbeat}
    if heartbeat:
        raise click.UsageError("--heartbeat cannot be combined with --for-namespace")
    existing = {found["metadata"]["name"] for found in (await client.list(NAMESPACES))["items"]}
    for namespace in namespaces:
        if namespace not in existing:
            raise WindlassError(f"namespace {namespace!r} does not exist; see `windlass get namespaces`")
    return {"namespaces": sorted(set(namespaces))}


def _checked(url: str | None, *, heartbeat: bool) -> str:
    """Return the URL from the argument, the terminal or standard input. Raises WindlassError."""
    from windlass_notify.services import load  # noqa: PLC0415 - Apprise is slow to import

    if url in (None, "-"):
        url = prompt_secret("URL") if is_interactive() else sys.stdin.read(MAX_INPUT_LENGTH + 1)
    if len(str(url)) > MAX_INPUT_LENGTH:
        raise WindlassError(f"the URL is longer than {MAX_INPUT_LENGTH} characters")
    url = str(url).strip()
    if not heartbeat:
        load(url)
    elif not re.fullmatch(r"https?://[^\s/]+\S*", url):
        raise WindlassError("a heartbeat needs one URL that starts with https:// or http://")
    return url


@notify.command()
@click.argument("name")
@plugin_options(PLUGIN)
async def test(client: Client, name: str) -> None:
    """Have the manager send a test message, and show the result."""
    await _test(client, name)


async def _test(client: Client, name: str) -> None:
    request = uuid4().hex
    target = await client.patch(TARGETS, name, {"spec": {"test": request}})
    try:
        async with asyncio.timeout(TEST_SECONDS):
            while target.get("status", {}).get("tested") != target["spec"].get("test"):
                await asyncio.sleep(POLL_SECONDS)
                target = await client.get(TARGETS, name)
    except TimeoutError:
        raise WindlassError(f"no manager has tested target {name}; check `windlass status`") from None
    error = target["status"].get("error")
    if error:
        raise WindlassError(
            f"the test of target {name} failed: {error}. The target is kept; to correct its URL, use `add --replace`"
        )
    click.echo(f"the manager has sent a {'heartbeat' if target['spec'].get('heartbeat') else 'test message'} to {name}")


@notify.command("list")
@plugin_options(PLUGIN)
async def list_targets(client: Client) -> None:
    """List the targets with their open incidents and unsent messages. URLs are not shown."""
    rows = [("NAME", "TYPE", "INCIDENTS", "UNSENT", "STATUS")]
    for target in (await client.list(TARGETS))["items"]:
        status = target.get("status", {})
        kind = "heartbeat" if target.get("spec", {}).get("heartbeat") else "messages"
        if namespaces_of(target):
            kind = f"jobs:{','.join(namespaces_of(target))}"
        counts = str(len(status.get("incidents", ()))), str(count_of(status.get("outbox", ())))
        rows.append((target["metadata"]["name"], kind, *counts, status.get("error") or "ok"))
    for line in align_rows(rows):
        echo_styled(line.rstrip())  # only built-in commands have the output filter


@notify.command()
@click.argument("name")
@plugin_options(PLUGIN)
async def remove(client: Client, name: str) -> None:
    """Remove a target, with its URL and its unsent messages."""
    await client.delete(TARGETS, name)
    with suppress(NotFoundError):  # the garbage collector may be faster
        await client.delete(SECRETS, secret_name(name), SECRET_NAMESPACE)
    click.echo(f"target {name} removed")
