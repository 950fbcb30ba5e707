"""Opens the store for the API server, and rejects one that is lost or belongs to another cluster."""

import asyncio
import hashlib
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from windlass.apiserver.options import ServerOptions
from windlass.certificates import RELOAD_SECONDS, Reloader
from windlass.clock import Clock
from windlass.errors import ConfigError, StoreUnavailableError, UnknownOutcomeError, UnusableStoreError
from windlass.logs import get_logger
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.restoring import rules_of
from windlass.store.backup.local import LocalBackups
from windlass.store.backup.transfer import check_restore_finished
from windlass.store.cache.watchcache import WatchCache
from windlass.store.config import SECTION
from windlass.store.identity import IDENTITY, Identity, claim, is_superseded
from windlass.store.interface import Store
from windlass.store.marker import StoreMarker

if TYPE_CHECKING:
    from windlass.store.backup.schedule import ScheduledBackups

log = get_logger(__name__)


async def open_store(store: Store, options: ServerOptions) -> None:
    """Start the store and record that this server uses it. Raises StoreUnavailableError."""
    if options.store.partition("://")[0] == "memory":
        await store.start()
        return
    marker = StoreMarker(options.data_dir, options.store)
    marker.check_file()
    await store.start()
    await check_restore_finished(store)
    await marker.check_contents(store)
    await claim(store, await asyncio.to_thread(read_identity, options.data_dir / "pki"))
    marker.set()


def read_identity(pki: Path) -> Identity:
    """Read the server's keys, and create the token key if there is none. Raises UnusableStoreError."""
    from cryptography import x509  # noqa: PLC0415 - a server with the memory store needs none of these
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat  # noqa: PLC0415

    from windlass.auth.service_accounts.keys import load_or_create  # noqa: PLC0415

    try:
        certificates = x509.load_pem_x509_certificates((pki / "ca.crt").read_bytes())
    except (OSError, ValueError) as error:
        raise UnusableStoreError(f"cannot read the cluster's CA from {pki / 'ca.crt'}: {error}") from error
    keys = [
        certificate.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
        for certificate in certificates
    ]
    authorities = frozenset(f"sha256:{hashlib.sha256(key).hexdigest()}" for key in keys)
    try:
        tokens = load_or_create(pki)
    except (OSError, ConfigError) as error:  # a server without tokens can still serve clients with certificates
        log.warning("token_key_unavailable", error=str(error))
        return Identity(pki, authorities, "", frozenset())
    return Identity(pki, authorities, tokens.newest.key_id, frozenset(tokens.public))


async def follow_identity(
    store: Store, cache: WatchCache, pki: Path, clock: Clock, on_unusable: Callable[[UnusableStoreError], None]
) -> None:
    """Record the keys when a rotation changes them, and stop a server that it has left behind, until cancelled.

    Such a server would still accept the old CA's certificates.
    """
    from windlass.auth.service_accounts.keys import key_files  # noqa: PLC0415 - imports cryptography

    await cache.wait_synced()
    keys = Reloader(lambda: (pki / "ca.crt", *key_files(pki)), partial(read_identity, pki))
    claimed = keys.current
    while True:
        await clock.sleep(RELOAD_SECONDS)
        identity = keys.current
        recorded = cache.lookup(IDENTITY)
        if recorded is not None and is_superseded(recorded.bare, identity):
            on_unusable(UnusableStoreError(f"the cluster has replaced the CA in {pki}; this machine must join again"))
        elif identity != claimed:
            try:
                await claim(store, identity)
                claimed = identity
            except (StoreUnavailableError, UnknownOutcomeError) as error:  # the next pass repeats it
                log.warning("identity_not_recorded", error=str(error))


def local_backups(store: Store, options: ServerOptions, plugins: PluginManager, clock: Clock) -> LocalBackups | None:
    """Return the backups in the data directory, or None if the store keeps nothing or they are turned off."""
    if options.store.partition("://")[0] == "memory" or not plugins.section(SECTION).get("local_backups", True):
        return None
    return LocalBackups(store, clock, options.data_dir)


def scheduled_backups(
    store: Store, options: ServerOptions, plugins: PluginManager, clock: Clock
) -> ScheduledBackups | None:
    """Return the configured backups, or None. Raises ConfigError."""
    table = plugins.section(SECTION).get("backup")
    if table is None:
        return None
    from windlass.store.backup.schedule import BackupSchedule, ScheduledBackups  # noqa: PLC0415 - off by default

    return ScheduledBackups(BackupSchedule(**table), store, clock, options.data_dir, options.config, rules_of(plugins))
