"""A simulated network for the probes of `windlass_hostlib.reachability`, and the objects of a cluster in it."""

import itertools

from windlass.apis.resources import ENDPOINTSLICES, NODES
from windlass.client import Informer


class SimulatedNetwork:
    """The addresses in `responding` accept every probe. `rounds` has the targets of each round."""

    def __init__(self, responding=()):
        self.responding = set(responding)
        self.rounds = []

    def probes(self):
        return _Probes(self)


class _Probes:
    def __init__(self, network):
        self._network = network
        self._responses = {}

    def send(self, targets):
        self._network.rounds.append(set(targets))
        self._responses = {one: True for one in self._network.rounds[-1] if one.address in self._network.responding}

    def collect(self):
        responses, self._responses = self._responses, {}
        return responses

    def close(self):
        self._responses = {}


class Cache(Informer):
    """A real informer without an API server. The test changes its objects."""

    has_synced = True
    _versions = itertools.count(1)

    async def wait_synced(self):
        return

    def put(self, obj):
        self._set({**obj, "metadata": {**obj["metadata"], "resourceVersion": str(next(self._versions))}})

    def drop(self, name, namespace=""):
        self._drop((namespace, name), None)


def host_ip(number):
    return f"172.16.{number // 256}.{number % 256}"


def pod_ip(number, index=2):
    """Return an address in a node's pod range. Index 1 is the gateway."""
    return f"10.{number // 256}.{number % 256}.{index}"


def addresses_of(*numbers):
    return {address for number in numbers for address in (host_ip(number), pod_ip(number, 1), pod_ip(number))}


def node(number):
    return {
        "metadata": {"name": f"n{number}"},
        "spec": {"podCIDR": f"{pod_ip(number, 0)}/24"},
        "status": {"addresses": [{"type": "InternalIP", "address": host_ip(number)}]},
    }


def endpoint_slice(service, endpoints, *, name="", port="", family="IPv4"):
    labels = {"kubernetes.io/service-name": service}
    return {
        "metadata": {"name": name or service, "namespace": "default", "labels": labels},
        "addressType": family,
        "ports": [{"name": port, "port": 8080, "protocol": "TCP"}],
        "endpoints": list(endpoints),
    }


def pod_on(number, **conditions):
    return {"addresses": [pod_ip(number)], "nodeName": f"n{number}", "conditions": conditions}


def cluster_caches(clock, size, *, api_servers=(1,)):
    """Return the Nodes 1 to `size`, and the slices of `kubernetes` and of `web`, which has a pod on each node."""
    nodes, slices = Cache(None, NODES, clock=clock), Cache(None, ENDPOINTSLICES, clock=clock)
    numbers = range(1, size + 1)
    for number in numbers:
        nodes.put(node(number))
    for start in range(0, size, 100):
        slices.put(endpoint_slice("web", map(pod_on, numbers[start : start + 100]), name=f"web-{start}"))
    slices.put(endpoint_slice("kubernetes", ({"addresses": [host_ip(number)]} for number in api_servers)))
    return nodes, slices
