"""Opens the store for the API server, and rejects one that is lost or belongs to another cluster."""

import asyncio
import hashlib
from pathlib import Path
from typing import TYPE_CHECKING

from windlass.apiserver.options import ServerOptions
from windlass.clock import Clock
from windlass.errors import ConfigError, UnusableStoreError
from windlass.logs import get_logger
from windlass.plugin.loading.manager import PluginManager
from windlass.store.backup.transfer import check_restore_finished
from windlass.store.config import SECTION
from windlass.store.identity import Identity, claim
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
    keys = [one.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo) for one in certificates]
    authorities = frozenset(f"sha256:{hashlib.sha256(key).hexdigest()}" for key in keys)
    try:
        tokens = load_or_create(pki)
    except (OSError, ConfigError) as error:  # a server without tokens can still serve clients with certificates
        log.warning("token_key_unavailable", error=str(error))
        return Identity(pki, authorities, "", frozenset())
    return Identity(pki, authorities, tokens.key_id, frozenset(tokens.public))


def scheduled_backups(
    store: Store, options: ServerOptions, plugins: PluginManager, clock: Clock
) -> "ScheduledBackups | None":
    """Return the configured backups, or None. Raises ConfigError."""
    table = plugins.section(SECTION).get("backup")
    if table is None:
        return None
    from windlass.store.backup.schedule import BackupSchedule, ScheduledBackups  # noqa: PLC0415 - off by default

    return ScheduledBackups(BackupSchedule(**table), store, clock, options.data_dir, options.config)
