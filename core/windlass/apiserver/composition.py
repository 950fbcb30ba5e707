"""The composition root: builds the store, the cache and the application from plugins."""

import os
import socket
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any

from windlass.api.config import ApiConfig, store_authorities
from windlass.api.store_status import StoreStatus
from windlass.apimachinery.scheme import Scheme
from windlass.apiserver.advertised_address import advertised_address
from windlass.apiserver.app import build_server
from windlass.apiserver.controllers.plugin_reports import PluginReports
from windlass.apiserver.controllers.retention import Retention
from windlass.apiserver.controllers.unserved_objects import UnservedObjects
from windlass.apiserver.lifespan import Lifespan, OnUnusable, Opening, Task
from windlass.apiserver.options import ServerOptions
from windlass.apiserver.storage import follow_identity, local_backups, open_store, scheduled_backups
from windlass.clock import Clock
from windlass.plugin import hookspecs
from windlass.plugin.loading.manager import PluginManager
from windlass.plugin.loading.safeguards import check_safeguards
from windlass.registry.backend import CacheReader
from windlass.registry.plugin_kinds import served_kinds
from windlass.registry.replaced_kinds import inherit_conventions
from windlass.store.cache.watchcache import WatchCache
from windlass.store.interface import Store


def compose(
    options: ServerOptions,
    plugins: PluginManager,
    clock: Clock,
    *,
    on_startup: Callable[[], None] = lambda: None,
    on_unusable: OnUnusable = lambda _: None,
) -> Any:
    """Build store, cache and application from loaded plugins; the application's lifespan runs them.

    `on_startup` is called when the server is about to take requests, and `on_unusable` when the store cannot be opened
    until an administrator acts. Raises ConfigError or PluginError.
    """
    check_safeguards(plugins.records)
    scheme = _scheme(plugins)
    store = _store(options, plugins)
    cache = WatchCache(store, scheme, clock)
    backups = scheduled_backups(store, options, plugins, clock)
    local = local_backups(store, options, plugins, clock)
    status = StoreStatus(store, cache, backups, local)
    pki = options.data_dir / "pki"
    identities = {
        "token_file": options.token_file,
        "pki_dir": str(pki),
        "reader": CacheReader(cache, scheme),
        "lookup": cache.lookup,
        "clock": clock,
    }
    config = _api_config(options)
    server = build_server(
        scheme=scheme,
        store=store,
        cache=cache,
        authenticators=list(plugins.build_all(hookspecs.register_authenticators, identities).values()),
        authorizers=list(plugins.build_all(hookspecs.register_authorizers, {}).values()),
        admission=list(plugins.build_all(hookspecs.register_admission_plugins, {}).values()),
        clock=clock,
        hooks=plugins,
        config=config,
        store_status=status,
    )
    backend = server.own_backend
    controllers: list[Task] = [UnservedObjects(backend).run, Retention(backend).run]
    if backups:
        controllers.append(backups.run)
    if local:
        controllers.append(local.run)
    reports = PluginReports(backend, plugins, _instance(options, config))
    controllers += [reports.publish, reports.expire]
    if not options.store.startswith("memory"):
        controllers.append(partial(follow_identity, store, cache, pki, clock, on_unusable))
    opening = Opening(partial(open_store, store, options), status, on_unusable, local.finish if local else None)
    server.app.add_middleware(Lifespan(server, opening, controllers, on_startup))
    check_safeguards(plugins.records)  # most plugins import their code only when a hook is called
    return server.app


def _store(options: ServerOptions, plugins: PluginManager) -> Store:
    config = {"url": options.store, "data_dir": str(options.data_dir), "workers": options.workers}
    scheme = options.store.partition("://")[0]
    if scheme == "sqlite":
        config["reserve"] = True  # commands open the store too, and leave its space to the server
    store: Store = plugins.driver(hookspecs.register_stores, scheme, config)
    return store


def _scheme(plugins: PluginManager) -> Scheme:
    kinds = plugins.registrations(hookspecs.register_kinds)
    plugins.note_in_use(hookspecs.register_kinds, kinds)
    definitions = [owned.value for owned in kinds]
    if any(record.is_third_party for record in plugins.records.values()):
        inherit_conventions(definitions, plugins.built_in_registrations(hookspecs.register_kinds))
    return Scheme(served_kinds(definitions))


def _instance(options: ServerOptions, config: ApiConfig) -> str:
    """Return what distinguishes this process from the other API servers. Each worker has its own plugins."""
    host = config.advertise_address or socket.gethostname()
    return f"{host}:{config.port}" + (f":{os.getpid()}" if options.workers > 1 else "")


def _api_config(options: ServerOptions) -> ApiConfig:
    pki = options.data_dir / "pki"
    host, port = options.primary_listener()
    return replace(
        options.limits,
        agent_certificate=str(pki / "apiserver-kubelet-client.crt"),
        agent_key=str(pki / "apiserver-kubelet-client.key"),
        agent_ca=str(pki / "ca.crt"),
        front_proxy=str(pki / "front-proxy"),
        data_dir=str(options.data_dir),
        pki_dir=str(pki),
        advertise_address=options.advertise_address or advertised_address(host) or "",
        host=host,
        port=port,
        store_authorities=store_authorities(options.store),
        service_cidrs=options.service_cidrs,
    )
