"""Assembles the Falcon application: middleware in order, then routes, then the resource sink."""

from collections.abc import Sequence
from functools import partial

from prometheus_client import CollectorRegistry

from windlass.admission.chain import AdmissionChain
from windlass.aio.turns import Turns
from windlass.api.config import ApiConfig
from windlass.api.discovery.served_kinds import ServedKinds
from windlass.api.filters.auth import Authentication, Authorization
from windlass.api.filters.compression import Compression
from windlass.api.filters.request_info import RequestInfo
from windlass.api.health import Health
from windlass.api.http.app import ApiApp
from windlass.api.resources.handler import ResourceHandler
from windlass.api.store_status import StoreStatus
from windlass.apimachinery.scheme import Scheme
from windlass.apiserver import routes
from windlass.apiserver.api_resources import ApiResources
from windlass.apiserver.context import Server
from windlass.apiserver.extensions import Extensions
from windlass.apiserver.store_metrics import StoreMetrics
from windlass.auth.chain import AuthorizerChain
from windlass.client import request_metrics  # noqa: F401 - adds the version to the default registry
from windlass.clock import Clock
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.admission import AdmissionPlugin
from windlass.plugin.interfaces.authn import Authenticator, Authorizer
from windlass.plugin.isolation.commit_wrappers import GuardedWrapper
from windlass.plugin.loading.manager import PluginManager
from windlass.registry.backend import Backend, CacheReader
from windlass.registry.generic.continuation import Snapshots
from windlass.registry.kind_sources import guarded_source
from windlass.registry.registries import Registries
from windlass.serving.process_metrics import ProcessMetrics
from windlass.store.cache.watchcache import WatchCache
from windlass.store.interface import Store


def build_server(  # noqa: PLR0913 - the parts of a server, all by keyword
    *,
    scheme: Scheme,
    store: Store,
    cache: WatchCache,
    authenticators: Sequence[Authenticator],
    authorizers: Sequence[Authorizer],
    admission: Sequence[AdmissionPlugin],
    clock: Clock,
    hooks: PluginManager,
    config: ApiConfig | None = None,
    store_status: StoreStatus | None = None,
) -> Server:
    """Build the ASGI application. The caller starts the store and runs the cache."""
    config = config or ApiConfig()
    address = f"{config.host}:{config.port}"
    reader = CacheReader(cache, scheme)
    access = AuthorizerChain(authorizers, reader, lambda: cache.is_synced)
    chain = AdmissionChain(admission)
    backend = Backend(store, cache, scheme, clock, chain, reader, access=access)
    for writer_checks in hooks.built_in_attributes("writer_checks"):
        backend.writer_checks.update(writer_checks())
    registries = Registries(backend, Snapshots(clock))
    authorization = Authorization(access)
    authentication = Authentication(authenticators, authorization)
    metrics = CollectorRegistry()
    app = ApiApp(config, [RequestInfo(), Compression(config.gzip_threshold_bytes)], Turns(clock))
    server = Server(app, config, hooks, backend, registries, authentication, authorization, metrics, clock, reader)
    extensions = Extensions(server)
    ApiResources(server, extensions).add_all()
    virtual = server.endpoints.kinds
    sources = extensions.build_all(hookspecs.register_kind_sources, guarded_source)
    registries.sources.add(owned.value for owned in sources)
    extensions.resources = frozenset((kind.group, kind.version, kind.plural) for kind in (*scheme, *virtual))
    guard = partial(GuardedWrapper, deadline_seconds=hooks.config.deadline_seconds)
    for owned in extensions.build_all(hookspecs.register_commit_wrappers, guard):
        backend.wrappers.append(owned.value)
    for collector in (ProcessMetrics(), StoreMetrics(scheme, cache)):
        metrics.register(collector)
    extensions.add_middleware(app)
    routes.add_documents(app, ServedKinds(scheme, registries.sources, virtual, server.endpoints.descriptions, address))
    store_status = store_status or StoreStatus(store, cache)
    metrics.register(store_status)
    routes.add_health(app, Health(store_status, cache, config.readyz_timeout_seconds))
    extensions.add_routes(app)
    resources = ResourceHandler(registries, server.endpoints, config, clock, authorization.check)
    extensions.add_sink(app, resources.sink)
    return server
