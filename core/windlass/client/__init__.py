"""The asyncio client for the Kubernetes API, used by controllers, the scheduler, agents and plugins.

Each layer builds on the one before it:

1. A `Transport` moves bytes, over HTTPS or into an API server in the same process. So a test runs the same client as a
   cluster does. Commands have a lighter one, in `access/`.
2. A `Client` has the verbs, on plain dictionaries. It raises each error response as a subclass of `ApiError`. After a
   `RequestTimeoutError`, a write may still have taken effect.
3. An `Informer` keeps a local copy of a collection, with one list and a watch. The copy can be behind the server, even
   behind the caller's own writes. Its objects are shared, so never change them.
4. A `WorkQueue` has the keys of objects that need attention, each at most once. A controller reads the current state of
   a key instead of handling each event, so a missed event or a restart loses nothing.

Each name is imported on first use, so that a command that only reads a kubeconfig imports neither aiohttp nor logging.
"""

from typing import TYPE_CHECKING

from windlass import lazy_names

if TYPE_CHECKING:
    from windlass.client.asgi import InProcessTransport
    from windlass.client.channels import Channels, can_open_channels, exec_in_pod, open_channels, receive_output
    from windlass.client.client import Client, Fence, WatchEvent, list_pages
    from windlass.client.discovery import DiscoveredResource, ServedResources, discover
    from windlass.client.failover import Failover
    from windlass.client.informer import Informer, InformerFactory
    from windlass.client.keyed import KeyedLoop, own_key, split_key
    from windlass.client.kubeconfig import load_kubeconfig
    from windlass.client.messages import HttpRequest, HttpResponse, HttpStream, Transport, error_of, response_of
    from windlass.client.reconcile import reconcile_loop
    from windlass.client.recorder import EventRecorder
    from windlass.client.transport import HttpTransport
    from windlass.client.workqueue import WorkQueue

__all__ = [
    "Channels",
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
    "can_open_channels",
    "discover",
    "error_of",
    "exec_in_pod",
    "list_pages",
    "load_kubeconfig",
    "open_channels",
    "own_key",
    "receive_output",
    "reconcile_loop",
    "response_of",
    "split_key",
]
_MODULES = {
    "asgi": "InProcessTransport",
    "channels": "Channels can_open_channels exec_in_pod open_channels receive_output",
    "client": "Client Fence WatchEvent list_pages",
    "discovery": "DiscoveredResource ServedResources discover",
    "failover": "Failover",
    "informer": "Informer InformerFactory",
    "keyed": "KeyedLoop own_key split_key",
    "kubeconfig": "load_kubeconfig",
    "messages": "HttpRequest HttpResponse HttpStream Transport error_of response_of",
    "reconcile": "reconcile_loop",
    "recorder": "EventRecorder",
    "transport": "HttpTransport",
    "workqueue": "WorkQueue",
}

if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__, __dir__ = lazy_names.module_hooks(globals(), _MODULES)
