"""`windlass users`."""

import re
import secrets
from base64 import b64encode
from collections.abc import Iterator
from contextlib import AsyncExitStack, contextmanager
from dataclasses import asdict, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import click

from windlass import Obj, WindlassError
from windlass.apis.resources import ENDPOINTS, NAMESPACES, ROLEBINDINGS, SECRETS
from windlass.client import Client
from windlass.clock import rfc3339
from windlass.commands import Columns, Connection, Seconds, plugin_options
from windlass.documents import to_yaml
from windlass.objects import annotations_of, is_being_deleted, labels_of
from windlass.plugin.hostfs.files import atomic_file
from windlass_kinds.objects.access import CREATED_FOR
from windlass_users import access, isolation, pod_security, priorities
from windlass_users.namespaces import LEVELS, PRIORITIES
from windlass_users.patterns import options as patterns
from windlass_users.tokens import NAME, PREFIX, SYSTEM, TOKEN, TYPE, User, digest_of

LOCAL = re.compile(r"https://(127\.|\[::1]|localhost\b|10\.243\.)")  # loopback, and the default Node address
MAX_TTL = timedelta(days=3650)
users = click.Group("users", help="Add, list and remove users.")


@users.command()
@click.argument("name")
@click.option("-n", "--namespace", help="Namespace, which may exist and be shared.  [default: a new one, NAME]")
@click.option("--role", help="ClusterRole to grant in the namespace.  [default: edit]")
@click.option("--queue", help="Let the namespace use this Queue, and make it the user's default for `windlass run`.")
@click.option(
    "--isolate/--no-isolate",
    default=None,
    help="Keep the pods of other namespaces from connecting to this one's.  "
    "[default: isolate; an existing namespace only from other users]",
)
@click.option(
    "--priority", multiple=True, metavar="CLASS", help="Grant only these PriorityClasses, or with '' none. Repeatable."
)
@click.option(
    "--pod-security",
    type=click.Choice(LEVELS),
    help="Level of the namespace. An existing one without a level needs it.  [default: restricted]",
)
@click.option("--ttl", type=Seconds(), default="365d", show_default=True, help="Lifetime of the kubeconfig.")
@click.option("--server", help="URL at which the user reaches the cluster.  [default: its address]")
@click.option("-o", "--output", type=click.Path(path_type=Path), help="File to write.  [default: NAME.kubeconfig]")
@click.option("--renew", is_flag=True, help="Issue a new kubeconfig for an existing user, and revoke the old one.")
@click.option(
    "--keep-roles",
    is_flag=True,
    help="Accept that the user gets the roles that are already bound to NAME, or to the namespace's ServiceAccounts.",
)
@patterns.pattern_options
@plugin_options("windlass-users")
async def add(client: Client, connection: Connection, name: str, **options: Any) -> None:
    """Give a person or a CI job a namespace, a role and a kubeconfig."""
    if options["ttl"] > MAX_TTL.total_seconds():
        raise click.BadParameter(f"must be at most {MAX_TTL.days}d", param_hint="--ttl")
    if not NAME.fullmatch(name):
        raise click.BadParameter("use up to 63 lowercase letters, digits and dashes, and not admin", param_hint="NAME")
    stored = (await access.stored_users(client)).get(name)
    path = options["output"] or Path(f"{name}.kubeconfig")
    given = {key: options[key] for key in ("namespace", "role", "queue") if options[key]}
    user = replace(stored or User(name, name, "edit", ""), **given)
    if stored and user != stored:
        raise WindlassError(f"user {name} exists with another namespace, role or Queue; remove the user first")
    user = patterns.with_pattern(user, options)
    written = TOKEN.search(path.read_text(errors="replace")) if path.is_file() else None
    exists = path.exists()
    if exists and not (written and digest_of(written[0]) == user.digest):
        raise WindlassError(f"{path} exists, and is not the current kubeconfig of {name}; delete it, or pass --output")
    keeps_token = bool(user.digest) and not options["renew"]
    has_settings = options["isolate"] is not None or options["priority"] or options["pod_security"]
    is_adjustment = (has_settings or user != stored) and not options["output"]
    # Only the token's hash is stored, so its kubeconfig cannot be written again.
    if keeps_token and not (exists or is_adjustment):
        raise WindlassError(f"user {name} exists; --renew issues a new kubeconfig and revokes the old one")
    await access.check(client, user, options, is_new=not stored)
    namespace = await access.find(client, NAMESPACES, user.namespace)
    level = await pod_security.level_to_set(client, namespace, user, options) if namespace else ""
    await priorities.check_priorities(client, options["priority"])
    await patterns.check_quota(client, user)
    servers = await _servers(client, connection, options["server"])
    async with AsyncExitStack() as undo:
        if keeps_token:
            settings = await _grant(client, user, namespace, level, options, undo)
            if user != stored:
                # Not the token's hash, which a concurrent `remove` may have revoked.
                data = {key: value for key, value in asdict(user).items() if key not in ("digest", "expires")}
                await client.patch(SECRETS, PREFIX + name, {"stringData": data}, SYSTEM)
            result = f"{path if exists else 'the kubeconfig'} is unchanged; --renew issues a new one"
        else:
            expires = rfc3339(datetime.now(UTC) + timedelta(seconds=options["ttl"]))
            token = f"windlass_{name}_{secrets.token_hex(32)}"
            with _writing(path, _kubeconfig(connection, servers, user, token), replaces=exists):
                if not stored:  # first, so that `add` or `remove` can finish after a crash
                    record = {"metadata": {"name": PREFIX + name}, "type": TYPE, "stringData": asdict(user)}
                    await client.create(SECRETS, record, SYSTEM)
                    undo.push_async_callback(client.delete, SECRETS, PREFIX + name, SYSTEM)
                settings = await _grant(client, user, namespace, level, options, undo)
                user.digest = digest_of(token)
                user.expires = expires
                await client.patch(SECRETS, PREFIX + name, {"stringData": asdict(user)}, SYSTEM)
            result = f"wrote {path} for {servers[0]}" + ("; earlier ones are revoked" if stored else "")
        undo.pop_all()
    settings += await patterns.grant(client, user)
    queue = f", with Queue {user.queue}" if user.queue else ""
    click.echo(f"user {name} has the role {user.role} in namespace {user.namespace}{queue}, until {user.expires}")
    for line in (*settings, result):
        click.echo(line)


async def _grant(
    client: Client, user: User, namespace: Obj, level: str, options: Obj, undo: AsyncExitStack
) -> list[str]:
    """Give a user what the options name, and return a line about each setting. A new `namespace` is {}."""
    lines = []
    if level:
        lines.append(await pod_security.set_level(client, user.namespace, level, undo))
    isolated_from = isolation.wanted_isolation(namespace, user, isolate=options["isolate"])
    if namespace and (isolated_from or user.role != access.READER):
        await isolation.mark(client, namespace, undo)
    await access.grant(client, user, options["pod_security"], undo)
    if isolated_from is not None:
        lines.append(await isolation.set_isolation(client, user, isolated_from, undo))
    if options["priority"]:
        lines.append(await priorities.grant_priorities(client, user, options["priority"], undo))
    return lines


async def _servers(client: Client, connection: Connection, given: str | None) -> list[str]:
    """Return the URL for the kubeconfig, and then those of the other control planes."""
    if given and not re.fullmatch(r"https://[^\s/]+(/\S*)?", given):
        raise click.BadParameter("expected a URL such as https://192.0.2.10:6443", param_hint="--server")
    urls = [connection.kubeconfig.server]
    for subset in (await access.find(client, ENDPOINTS, "kubernetes", "default")).get("subsets", ()):
        for address in subset["addresses"]:
            host = f"[{address['ip']}]" if ":" in address["ip"] else address["ip"]
            urls.append(f"https://{host}:{subset['ports'][0]['port']}")
    reachable = [given] if given else [url for url in dict.fromkeys(urls) if not LOCAL.match(url)]
    if not reachable:
        click.echo(f"warning: only this machine reaches {urls[0]}; see `windlass up --node-ip`, or --server", err=True)
    return reachable or urls[:1]


def _kubeconfig(connection: Connection, servers: list[str], user: User, token: str) -> str:
    """Return a self-contained kubeconfig."""
    own = connection.kubeconfig
    name = f"{user.name}@windlass"
    cluster: dict[str, Any] = {"server": servers[0]}
    if own.authority:
        cluster["certificate-authority-data"] = b64encode(own.authority.encode()).decode()
    if servers[0] == own.server and own.options.server_name:
        cluster["tls-server-name"] = own.options.server_name
    if len(servers) > 1:
        cluster["extensions"] = [{"name": "windlass.dev/api-servers", "extension": {"servers": servers}}]
    queue = [{"name": "windlass.dev/run", "extension": {"queue": user.queue}}] if user.queue else []
    context = {"cluster": name, "user": name, "namespace": user.namespace, "extensions": queue}
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": name,
        "clusters": [{"name": name, "cluster": cluster}],
        "contexts": [{"name": name, "context": context}],
        "users": [{"name": name, "user": {"token": token}}],
    }
    return to_yaml(kubeconfig)


@contextmanager
def _writing(path: Path, text: str, *, replaces: bool) -> Iterator[None]:
    """Write a private file before the block, and give it its name if the block succeeds."""
    try:
        with atomic_file(path, exclusive=not replaces) as file:
            file.write(text.encode())
            file.flush()
            yield
    except OSError as error:
        raise WindlassError(f"cannot write {path}: {error.strerror}; choose another file with --output") from error


@users.command("list")
@plugin_options("windlass-users")
async def list_users(client: Client) -> None:
    """List the users that `add` created."""
    rows = [("NAME", "NAMESPACE", "ROLE", "QUEUE", "EXPIRES")]
    now = rfc3339(datetime.now(UTC))
    for user in (await access.stored_users(client)).values():
        expiry = user.expires
        if not user.digest:
            expiry = "<incomplete>"
        elif user.expires <= now:
            expiry += " (expired)"
        namespaces = ",".join(filter(None, (user.namespace, user.pattern)))
        rows.append((user.name, namespaces, user.role, user.queue or "<none>", expiry))
    click.echo("\n".join(Columns().align(rows)))


@users.command()
@click.argument("name")
@click.option(
    "--delete-namespace",
    is_flag=True,
    help="Also delete the namespaces that `add` and the user created, with their data.",
)
@plugin_options("windlass-users")
async def remove(client: Client, name: str, *, delete_namespace: bool) -> None:
    """End a user's access at once. The namespace and its data stay."""
    user = (await access.stored_users(client)).get(name)
    if not user:
        raise WindlassError(f"there is no user {name}; `windlass users list` shows those that `users add` created")
    namespace = await access.find(client, NAMESPACES, user.namespace)
    others = await access.others_in(client, name, user.namespace)
    shared = f"also used by {others}" if others else "not from `windlass users add`"
    is_own = not others and (not namespace or CREATED_FOR in labels_of(namespace))
    if delete_namespace and not is_own:
        raise WindlassError(f"nothing was removed: namespace {user.namespace} is {shared}; omit --delete-namespace")
    # The token is revoked first and the Secret deleted last, so that an interrupted command can be repeated.
    await client.patch(SECRETS, PREFIX + name, {"stringData": {"digest": ""}}, SYSTEM)
    click.echo(f"the kubeconfig of {name} is revoked, and its open sessions are closed")
    await client.delete_collection(ROLEBINDINGS, user.namespace, label_selector=f"{CREATED_FOR}={name}")
    await patterns.revoke(client, user, delete=delete_namespace)
    if not others:
        for line in await access.release_queues(client, user.namespace):
            click.echo(line)
    if is_own and namespace and not is_being_deleted(namespace):
        # The user may have kept a token of one of these accounts.
        await access.revoke_account_tokens(client, user.namespace)
        if annotations_of(namespace).get(PRIORITIES):
            await priorities.set_priorities(client, user.namespace, "")
            click.echo(f"namespace {user.namespace} is no longer granted any priority")
    state = "are revoked" if is_own else f"stay valid, because it is {shared}"
    click.echo(f"the existing ServiceAccount tokens of namespace {user.namespace} {state}")
    if namespace and delete_namespace:
        await client.delete(NAMESPACES, user.namespace, uid=namespace["metadata"]["uid"])
        click.echo(f"namespace {user.namespace} is being deleted")
    elif namespace:
        click.echo(f"namespace {user.namespace} stays with its claims and Secrets; its pods keep running")
    bindings = await access.bindings_of(client, name)
    if bindings:
        click.echo(f"these bindings stay, and apply to any other credential with the name {name}: {bindings}")
    await client.delete(SECRETS, PREFIX + name, SYSTEM)
