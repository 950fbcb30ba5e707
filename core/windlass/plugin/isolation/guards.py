"""What takes the place of a third party's driver, by hook.

Each function gets what `build` has returned, the plugin's boundary, and the registration's full name. The API server
guards its routes, middleware and other extensions itself, and so does the host agent: there, the caller decides what a
failure costs.
"""

from collections.abc import Callable, Mapping
from functools import partial
from pkgutil import resolve_name
from typing import Any

from windlass.boundary.calls import Errors
from windlass.errors import PluginError, WindlassError
from windlass.plugin import hookspecs
from windlass.plugin.isolation.controllers import GuardedController, guarded_factory
from windlass.plugin.isolation.guarding import GuardedAdmission, GuardedMethods, PluginCalls
from windlass.plugin.isolation.inline import NamedAuthenticator, NamedAuthorizer

Guard = Callable[[Any, PluginCalls, str], Any]
RESPONSES = (WindlassError, NotImplementedError)
"""The exceptions with which a driver declines."""
SLOW_METRIC_SECONDS = 5.0
"""Below the time after which the autoscaler gives up."""
SLOW_PREPARER_FACTOR = 20
"""An image's build takes minutes."""


def _unchanged(built: Any, _calls: PluginCalls, _name: str) -> Any:
    return built


def _wrapped_in(guard: Callable[[Any, PluginCalls], Any]) -> Guard:
    return lambda built, calls, _name: guard(built, calls)


def _host_driver(hook: str, driver: Any, calls: PluginCalls, name: str) -> Any:
    from windlass.plugin.isolation.host_drivers import guard_host_driver  # noqa: PLC0415 - it imports every interface

    return guard_host_driver(hook, driver, calls, name)


def _driver(protocol: str, errors: Errors, driver: Any, calls: PluginCalls, name: str) -> Any:
    from windlass.plugin.isolation.guarded_driver import guard_driver  # noqa: PLC0415 - as above

    return guard_driver(driver, calls, errors, [resolve_name(protocol)], f"{name} ")


def _metrics_source(source: Any, calls: PluginCalls, name: str) -> Any:
    calls.slow_seconds = min(calls.slow_seconds, SLOW_METRIC_SECONDS)
    errors = Errors(expected=RESPONSES, unchanged=(Exception,))  # the autoscaler's condition has the text
    return _driver("windlass.plugin.interfaces.metrics:MetricsSource", errors, source, calls, name)


def _preparer(preparer: Any, calls: PluginCalls, name: str) -> Any:
    calls.slow_seconds *= SLOW_PREPARER_FACTOR
    return _driver("windlass.plugin.interfaces.preparer:Preparer", _FOR_FILES, preparer, calls, name)


_IN_STORES = Errors(expected=RESPONSES, unchanged=(OSError,), shows_text=False)
_IN_FORMATS = Errors(expected=RESPONSES)
_FOR_FILES = Errors(expected=RESPONSES, raised=PluginError)
_IN_SOLVERS = Errors(expected=(WindlassError,), shows_text=False)  # tenants read it in an Event
_BY_SPEC: Mapping[Callable[[], object], Guard] = {
    hookspecs.register_stores: partial(_driver, "windlass.store.interface:Store", _IN_STORES),
    hookspecs.register_authenticators: _wrapped_in(NamedAuthenticator),
    hookspecs.register_authorizers: _wrapped_in(NamedAuthorizer),
    hookspecs.register_admission_plugins: _wrapped_in(GuardedAdmission),
    hookspecs.register_manifest_formats: partial(_driver, "windlass.plugin.formats:ManifestFormat", _IN_FORMATS),
    hookspecs.register_preparers: _preparer,
    hookspecs.register_trace_formats: partial(_driver, "windlass.plugin.traces:TraceFormat", _FOR_FILES),
    hookspecs.register_schedulers: guarded_factory,
    hookspecs.register_scheduler_plugins: _wrapped_in(GuardedMethods),
    hookspecs.register_controllers: GuardedController,
    hookspecs.register_metrics_sources: _metrics_source,
    hookspecs.register_challenge_solvers: partial(
        _driver, "windlass.plugin.interfaces.challenges:ChallengeSolver", _IN_SOLVERS
    ),
    **{
        spec: partial(_host_driver, spec.__name__)
        for spec in (
            hookspecs.register_runtimes,
            hookspecs.register_network_drivers,
            hookspecs.register_service_proxies,
            hookspecs.register_policy_drivers,
            hookspecs.register_volume_drivers,
        )
    },
    # Only their `build` is guarded here.
    **dict.fromkeys(
        (
            hookspecs.register_routes,
            hookspecs.register_middleware,
            hookspecs.register_api_resources,
            hookspecs.register_kind_sources,
            hookspecs.register_commit_wrappers,
            hookspecs.register_server_controllers,
            hookspecs.register_dns_drivers,
            hookspecs.register_device_drivers,
            hookspecs.register_container_listeners,
            hookspecs.register_image_providers,
            hookspecs.register_node_workers,
        ),
        _unchanged,
    ),
}
GUARDS: Mapping[str, Guard] = {spec.__name__: guard for spec, guard in _BY_SPEC.items()}
