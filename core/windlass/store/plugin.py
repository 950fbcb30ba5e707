"""Register the built-in stores, through the same hook as third-party stores."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from windlass.errors import ConfigError
from windlass.plugin.contexts import PrerequisitesContext, StoreContext
from windlass.plugin.hookspecs import hookimpl
from windlass.plugin.interfaces.prerequisites import Prerequisites
from windlass.plugin.interfaces.restore import Restore, RestoreRules
from windlass.plugin.registration import DriverRegistration
from windlass.store.config import SECTION, StoresSchema
from windlass.store.interface import Store
from windlass.store.managed import MANAGED, ManagedFiles, read_servers


def _memory(_context: StoreContext) -> Store:
    from windlass.store.memory import MemoryStore  # noqa: PLC0415 - a process pays only for the store that it opens

    return MemoryStore()


def _sqlite(context: StoreContext) -> Store:
    from windlass.store.sqlite import SqliteStore  # noqa: PLC0415
    from windlass.store.sqlite.file import FILE_NAME  # noqa: PLC0415

    shared = context.workers > 1
    path = context.data_dir / FILE_NAME
    verify = context.config.get("verify", True)
    reserve = context.config.get("reserve", False)
    return SqliteStore(path, shared=shared, verify=verify, convert=not shared, reserve=reserve)


def _zookeeper(context: StoreContext) -> Store:
    from windlass.store.zookeeper import ZooKeeperStore  # noqa: PLC0415
    from windlass.store.zookeeper.url import parse_url  # noqa: PLC0415

    url = context.url
    data_dir = context.data_dir
    settings = _zookeeper_settings(context.config)
    if url == MANAGED:
        from windlass.store.managed_metrics import ENSEMBLE_METRICS  # noqa: PLC0415

        files = ManagedFiles(data_dir)
        url = f"zookeeper://{read_servers(files.servers)}"
        settings = replace(settings, servers_file=str(files.servers), **files.tls)
        ENSEMBLE_METRICS.path = files.health
    hosts, credentials = parse_url(url, data_dir)
    return ZooKeeperStore(hosts, credentials, settings=settings)


def _zookeeper_settings(settings: Mapping[str, Any]) -> Any:
    from windlass.store.zookeeper.settings import BULK_TIMEOUTS, ZooKeeperSettings  # noqa: PLC0415

    defaults = BULK_TIMEOUTS if settings.get("bulk") else {}
    try:
        return ZooKeeperSettings(**{**defaults, **settings.get("zookeeper", {})})
    except TypeError as error:
        raise ConfigError(f"invalid settings for the zookeeper store: {error}") from error


def _zookeeper_prerequisites(context: PrerequisitesContext) -> Prerequisites:
    from windlass.store.zookeeper.prerequisites import check_ensemble  # noqa: PLC0415

    if context.url == MANAGED:  # the cluster manager checks the ensemble that it runs
        return Prerequisites()
    return Prerequisites(
        partial(check_ensemble, context.url, _zookeeper_settings(context.config), thorough=context.thorough)
    )


@hookimpl
def register_stores() -> Sequence[DriverRegistration]:
    """Register the stores by URL scheme."""
    return (
        DriverRegistration("memory", _memory, "in memory: single process, not persistent"),
        DriverRegistration("sqlite", _sqlite, "a SQLite file on this machine"),
        DriverRegistration("zookeeper", _zookeeper, "replicated: zookeeper://[user:password@]host:port,.../chroot"),
    )


@hookimpl
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Register the check of the ensemble."""
    return [DriverRegistration("stores/zookeeper", _zookeeper_prerequisites)]


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Return the schema of the plugin's section."""
    return {"section": SECTION, "schema": StoresSchema}


def _silence(restore: Restore) -> None:
    if restore.remove_setting(SECTION, "backup"):
        restore.notes.append("turn off scheduled backups of the store")


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Keep a drill out of the directory that has the original's backups."""
    return [RestoreRules("windlass-stores", silence=_silence)]
