"""The part of `users add` and `users remove` that concerns a pattern."""

import json
import re
from collections.abc import Callable, Sequence
from dataclasses import replace

import click

from windlass import Obj, WindlassError
from windlass.apis.resources import NAMESPACES, ROLEBINDINGS
from windlass.client import Client
from windlass.objects import is_being_deleted, parse_seconds
from windlass_kinds.objects.access import CREATED_FOR
from windlass_users.access import others_in, revoke_account_tokens
from windlass_users.namespaces import LEVELS
from windlass_users.patterns.guards import prepare, quota_for
from windlass_users.patterns.listing import created_by
from windlass_users.patterns.records import owns
from windlass_users.tokens import SYSTEM, User

PATTERN = re.compile(r"(?!kube-|windlass-)[a-z0-9][-a-z0-9]{0,60}-\*")
"""The dash keeps a pattern from covering names such as `default` or `production`."""
DEFAULT_MAX_NAMESPACES = 10
LIMITS = ("max_namespaces", "namespace_ttl", "quota")
"""The options that a repeated `add` may change."""


def _pattern(_context: click.Context, _option: click.Parameter, text: str | None) -> str | None:
    if text is not None and not PATTERN.fullmatch(text):
        raise click.BadParameter("expected a prefix and -*, such as 'pr-*', and not kube-* or windlass-*")
    return text


def _duration(_context: click.Context, _option: click.Parameter, text: str | None) -> str | None:
    if text is not None:
        try:
            parse_seconds(text)
        except ValueError as error:
            raise click.BadParameter(str(error)) from None
    return text


def _amounts(_context: click.Context, _option: click.Parameter, pairs: Sequence[str]) -> dict[str, str]:
    if not all("=" in pair for pair in pairs):
        raise click.BadParameter("expected RESOURCE=AMOUNT, such as pods=50")
    return dict(pair.split("=", 1) for pair in pairs)


def pattern_options[F: Callable[..., object]](command: F) -> F:
    """Add the options of a pattern to `users add`."""
    options = (
        click.option(
            "--namespaces",
            "pattern",
            metavar="PREFIX-*",
            callback=_pattern,
            help="Also let the user create, use and delete namespaces with such names. They are isolated, and have "
            "a quota and the level of --pod-security.",
        ),
        click.option(
            "--max-namespaces",
            type=click.IntRange(min=1),
            help=f"How many of those may exist.  [default: {DEFAULT_MAX_NAMESPACES}]",
        ),
        click.option(
            "--namespace-ttl",
            metavar="DURATION",
            callback=_duration,
            help="Delete each of those, with its data, this long after its creation.  [default: never]",
        ),
        click.option(
            "--quota",
            multiple=True,
            metavar="RESOURCE=AMOUNT",
            callback=_amounts,
            help="Set a limit in the quota of each of those, such as pods=50. Repeatable.",
        ),
    )
    for option in reversed(options):
        command = option(command)
    return command


def with_pattern(user: User, options: Obj) -> User:
    """Return the user with the pattern and the limits that the options name."""
    pattern = options["pattern"] or user.pattern
    if not pattern:
        if any(options[key] for key in LIMITS):
            raise click.UsageError("--max-namespaces, --namespace-ttl and --quota need --namespaces")
        return user
    if user.pattern not in ("", pattern):
        raise WindlassError(f"user {user.name} exists with the pattern {user.pattern}; remove the user first")
    return replace(
        user,
        pattern=pattern,
        level=options["pod_security"] or user.level or LEVELS[0],
        max_namespaces=str(options["max_namespaces"] or user.max_namespaces or DEFAULT_MAX_NAMESPACES),
        namespace_ttl=options["namespace_ttl"] or user.namespace_ttl,
        quota=json.dumps(json.loads(user.quota or "{}") | options["quota"]),
    )


async def check_quota(client: Client, user: User) -> None:
    """Raise an error if the API server would reject the quota of a user's namespaces."""
    if not user.pattern:
        return
    quota = quota_for(user) | {"metadata": {"generateName": "windlass-users-"}}
    await client.raw("POST", f"/api/v1/namespaces/{SYSTEM}/resourcequotas", params={"dryRun": "All"}, body=quota)


async def grant(client: Client, user: User) -> list[str]:
    """Give a user the namespaces that its name has created earlier, and return lines about its pattern."""
    if not user.pattern:
        return []
    end = f"deleted after {user.namespace_ttl}" if user.namespace_ttl else "no end by default"
    lines = [f"user {user.name} can create {user.max_namespaces} namespaces named {user.pattern} ({user.level}, {end})"]
    names = []
    for namespace in await created_by(client, user.name):
        if owns(user, namespace) and not is_being_deleted(namespace):
            names.append(namespace["metadata"]["name"])
            await prepare(client, user, names[-1])
    if names:
        lines.append(f"the user has these already, which keep their level, quota and end: {', '.join(names)}")
    return lines


async def revoke(client: Client, user: User, *, delete: bool) -> None:
    """End a user's access to the namespaces that it has created, and print a line about each."""
    for namespace in await created_by(client, user.name):
        name = namespace["metadata"]["name"]
        await client.delete_collection(ROLEBINDINGS, name, label_selector=f"{CREATED_FOR}={user.name}")
        if is_being_deleted(namespace):
            continue
        await revoke_account_tokens(client, name)
        others = await others_in(client, user.name, name)
        if delete and not others:
            await client.delete(NAMESPACES, name, uid=namespace["metadata"]["uid"])
            click.echo(f"namespace {name} is being deleted")
        else:
            shared = f", and is also used by {others}" if others else ""
            click.echo(f"namespace {name} stays{shared}; its existing ServiceAccount tokens are revoked")
