"""The asyncio client for the Kubernetes API, used by controllers, the scheduler, agents and plugins.

Each name is imported on first use, so that a command that only reads a kubeconfig imports neither aiohttp nor logging.
"""

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from windlass.client.client import Client, Fence, WatchEvent, error_of, list_pages
    from windlass.client.discovery import DiscoveredResource, ServedResources, discover
    from windlass.client.failover import Failover
    from windlass.client.informer import Informer, InformerFactory
    from windlass.client.keyed import KeyedLoop, own_key, split_key
    from windlass.client.kubeconfig import load_kubeconfig
    from windlass.client.reconcile import reconcile_loop
    from windlass.client.recorder import EventRecorder
    from windlass.client.transport import (
        HttpRequest,
        HttpResponse,
        HttpStream,
        HttpTransport,
        InProcessTransport,
        Transport,
    )
    from windlass.client.workqueue import WorkQueue

__all__ = [
    "Client",
    "DiscoveredResource",
    "EventRecorder",
    "Failover",
    "Fence",
    "HttpRequest",
    "HttpResponse",
    "HttpStream",
    "HttpTransport",
    "InProcessTransport",
    "Informer",
    "InformerFactory",
    "KeyedLoop",
    "ServedResources",
    "Transport",
    "WatchEvent",
    "WorkQueue",
    "discover",
    "error_of",
    "list_pages",
    "load_kubeconfig",
    "own_key",
    "reconcile_loop",
    "split_key",
]
_MODULES = {
    "client": "Client Fence WatchEvent list_pages",
    "discovery": "DiscoveredResource ServedResources discover",
    "failover": "Failover",
    "informer": "Informer InformerFactory",
    "keyed": "KeyedLoop own_key split_key",
    "kubeconfig": "load_kubeconfig",
    "messages": "HttpRequest HttpResponse error_of",
    "reconcile": "reconcile_loop",
    "recorder": "EventRecorder",
    "transport": "HttpStream HttpTransport InProcessTransport Transport",
    "workqueue": "WorkQueue",
}


def __dir__() -> list[str]:
    return [*globals(), *__all__]


def _import(name: str) -> Any:
    for module, names in _MODULES.items():
        if name in names.split():
            return globals().setdefault(name, getattr(import_module(f"{__name__}.{module}"), name))
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__ = _import
