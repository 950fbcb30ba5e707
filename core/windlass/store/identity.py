"""The cluster's identity in the store: which CA and which token key its API servers must have.

The first server records it. Backups leave it out, so a restored store accepts the keys of the first server again.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import orjson

from windlass.errors import KeyExistsError, RevisionMismatchError, UnusableStoreError
from windlass.store.interface import Store

IDENTITY = "windlass.dev/clusters/_/identity"
VERSION = 1
RESET = "stop all API servers and run `windlass reset-identity`"


@dataclass(frozen=True, slots=True)
class Identity:
    """The hashes of one server's public keys, from the directory `pki`.

    `authorities`: the CAs that it trusts. `token_key`: the key that signs its tokens. `verified_keys`: those whose
    tokens it accepts, which include the previous ones during a rotation.
    """

    pki: Path
    authorities: frozenset[str]
    token_key: str
    verified_keys: frozenset[str]

    def encode(self) -> bytes:
        """Return the stored form. It has a name, because the watch cache reads every key as an object."""
        keys = {"authorities": sorted(self.authorities), "tokenKey": self.token_key}
        return orjson.dumps({"metadata": {"name": "identity"}, "version": VERSION, **keys})


async def claim(store: Store, identity: Identity) -> None:
    """Record the identity, or check it against the recorded one. Raises UnusableStoreError for a mismatch."""
    value = identity.encode()
    while True:
        stored = await store.get(IDENTITY)
        with suppress(KeyExistsError, RevisionMismatchError):  # another server was faster: compare with its record
            if stored is None:
                await store.create(IDENTITY, value)
            elif stored.value != value:
                _check(stored.value, identity)
                await store.update(IDENTITY, value, revision=stored.revision)
            return


async def reset(store: Store) -> bool:
    """Delete the recorded identity. Return whether there was one."""
    stored = await store.get(IDENTITY)
    if stored is not None:
        await store.delete(IDENTITY, revision=stored.revision)
    return stored is not None


def is_superseded(recorded: Mapping[str, Any], identity: Identity) -> bool:
    """Return whether the cluster has replaced every CA that a running server trusts."""
    return bool(recorded.get("authorities")) and identity.authorities.isdisjoint(recorded["authorities"])


def _check(recorded: bytes, identity: Identity) -> None:
    try:
        fields = orjson.loads(recorded)
        if fields["version"] > VERSION:
            raise UnusableStoreError(
                f"the cluster's identity in the store has format version {fields['version']}, but this release of "
                f"Windlass reads only version {VERSION}. Upgrade Windlass"
            )
        authorities = set(fields["authorities"])
        token_key = str(fields["tokenKey"])
    except (ValueError, KeyError, TypeError) as error:
        raise UnusableStoreError(f"the cluster's identity in the store is unreadable; {RESET}") from error
    if identity.authorities.isdisjoint(authorities):
        different = f"another CA than {identity.pki / 'ca.crt'}"
    elif token_key and token_key not in identity.verified_keys:
        different = f"another token key than {identity.pki / 'service-account.key'}"
    else:
        return
    raise UnusableStoreError(
        f"the store belongs to a cluster with {different}. To serve that cluster, replace {identity.pki} with a copy "
        f"of its pki directory; a control plane that missed `windlass rotate-ca` must join again. For a separate "
        f"cluster, choose another --store. To switch the cluster to this "
        f"server's keys, which invalidates existing credentials, {RESET}"
    )
