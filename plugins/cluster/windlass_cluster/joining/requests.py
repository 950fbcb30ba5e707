"""Creates a worker's token in the API server, for a client that lacks the data directory. See `join_tokens`."""

import asyncio
from datetime import timedelta
from pathlib import Path

from windlass.apimachinery.types import Obj
from windlass.apis.resources import SECRETS
from windlass.apiserver.context import Server
from windlass.auth.pki import certificate_key_hash
from windlass.cli.local.datadir import DataDir
from windlass.client import Client
from windlass.errors import BadRequestError, ConfigError
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE, PATTERN, new_token, token_secret
from windlass_cluster.cluster import Cluster
from windlass_cluster.joining.bootstrap import cluster_info
from windlass_cluster.joining.tokens import Token, check_joins_are_served, invite, publish_info

MAX_TTL_SECONDS = 365 * 24 * 3600


async def create_token(server: Server, client: Client, request: object) -> Obj:
    """Store a token with the caller's `client`, and return the response. Raises ApiError."""
    token = _requested_token(request)
    data_dir = DataDir(server.data_dir) if server.data_dir else None
    try:
        cluster = Cluster.load(data_dir) if data_dir else None
        if data_dir and cluster:
            command = await invite(client, token, cluster, data_dir, server.plugins)
        else:
            command = await _invite_without_record(client, token, server)
    except ConfigError as error:
        raise BadRequestError(str(error)) from error
    return {"token": token.value, "command": command}


def _requested_token(request: object) -> Token:
    if not isinstance(request, dict):
        raise BadRequestError("the request must be an object with ttlSeconds")
    seconds = request.get("ttlSeconds")
    if type(seconds) is not int or not 0 < seconds <= MAX_TTL_SECONDS:
        raise BadRequestError(f"ttlSeconds must be an integer from 1 to {MAX_TTL_SECONDS}")
    identifier, _, secret = new_token().partition(".")
    value = f"{request.get('identifier') or identifier}.{secret}"
    if not PATTERN.fullmatch(value):
        raise BadRequestError("identifier must be six lowercase letters or digits")
    return Token(value, timedelta(seconds=seconds), str(request.get("description") or ""))


async def _invite_without_record(client: Client, token: Token, server: Server) -> list[str]:
    """Serve a cluster that `up` has not started, such as the test kit's. Its network's settings are unknown."""
    await check_joins_are_served(client)
    address = server.settings.host
    if not address:
        raise ConfigError("the API server does not know its own address; start it with --advertise-address")
    host = f"[{address}]" if ":" in address else address
    url = f"https://{host}:{server.settings.port}"
    authority = await asyncio.to_thread(Path(server.settings.pki_dir, "ca.crt").read_bytes)
    assert token.ttl is not None
    await client.create(
        SECRETS, token_secret(token.value, server.clock.now() + token.ttl, token.description), NAMESPACE
    )
    await publish_info(client, cluster_info(url, authority))
    return ["windlass", "join", url, "--ca-cert-hash", certificate_key_hash(authority)]
