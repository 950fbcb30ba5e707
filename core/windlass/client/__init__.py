"""The asyncio client for the Kubernetes API, used by controllers, the scheduler, agents and plugins."""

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
