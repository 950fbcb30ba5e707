"""Create the context that a hook's builders receive."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from windlass.plugin import contexts, hookspecs

_HOOKS: Mapping[type[contexts.DriverContext], Sequence[Callable[[], object]]] = {
    contexts.StoreContext: [hookspecs.register_stores],
    contexts.AuthenticatorContext: [hookspecs.register_authenticators],
    contexts.HttpContext: [hookspecs.register_routes, hookspecs.register_middleware],
    contexts.SchedulerContext: [hookspecs.register_schedulers],
    contexts.MetricsContext: [hookspecs.register_metrics_sources],
    contexts.SolverContext: [hookspecs.register_challenge_solvers],
    contexts.PrerequisitesContext: [hookspecs.register_prerequisites],
    contexts.NodeContext: [
        hookspecs.register_runtimes,
        hookspecs.register_network_drivers,
        hookspecs.register_service_proxies,
        hookspecs.register_policy_drivers,
        hookspecs.register_volume_drivers,
        hookspecs.register_dns_drivers,
        hookspecs.register_device_drivers,
        hookspecs.register_container_listeners,
        hookspecs.register_image_providers,
        hookspecs.register_node_workers,
    ],
}
CONTEXTS = {hook.__name__: context for context, hooks in _HOOKS.items() for hook in hooks}
"""The context of each hook that has services."""


def context_for(hook: str, section: Mapping[str, Any], services: Mapping[str, Any]) -> contexts.DriverContext:
    """Return the context for one of a hook's builders, from its plugin's section and the process's services.

    A value that is no service of that context overrides a setting, as `--runtime-endpoint` does.
    """
    context = CONTEXTS.get(hook, contexts.DriverContext).of(services)
    context.config = {**section, **context.config}
    return context
