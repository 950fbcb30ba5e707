"""Creates and deletes the tokens with which machines join as workers. It needs only an administrator's client.

token = await create_join_token(client, ttl_seconds=600, description="for web-7")
run_on_the_machine([*token.command, "--token", token.value])
await delete_join_token(client, token.identifier)
"""

import json
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from windlass.apis.resources import SECRETS
from windlass.client import Client
from windlass.errors import NotFoundError
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE, SECRET_PREFIX
from windlass_cluster.command_table import JOIN_TOKENS_PATH

__all__ = ["JoinToken", "create_join_token", "delete_join_token"]


@dataclass(frozen=True, slots=True)
class JoinToken:
    """A stored token, and the command that joins a machine with it."""

    identifier: str
    """The public part, which `windlass token list` shows."""
    command: Sequence[str]
    """The words of `windlass join`, without `--token` or `--token-file`."""
    value: str = field(repr=False)
    """The whole token, which is secret."""


async def create_join_token(
    client: Client, *, ttl_seconds: int, description: str = "", identifier: str = ""
) -> JoinToken:
    """Store a token as `windlass token create` does. Raises ApiError, also if no machine could join the cluster now.

    `identifier` is six lowercase letters or digits, and random by default. Choose it, and store it before this call,
    to be able to delete the token after a crash.
    """
    body = {"ttlSeconds": ttl_seconds, "description": description, "identifier": identifier}
    created = json.loads((await client.raw("POST", JOIN_TOKENS_PATH, body=body)).body)
    return JoinToken(created["token"].partition(".")[0], tuple(created["command"]), created["token"])


async def delete_join_token(client: Client, identifier: str) -> None:
    """Delete a token if it exists. The machines that have joined with it are not affected. Raises ApiError."""
    with suppress(NotFoundError):
        await client.delete(SECRETS, SECRET_PREFIX + identifier, NAMESPACE)
