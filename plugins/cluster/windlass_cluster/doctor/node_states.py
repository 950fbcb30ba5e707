"""The nodes of a cluster, as `windlass status` shows them."""

from collections.abc import Sequence

import orjson

from windlass.apimachinery.meta import get_condition
from windlass.apimachinery.types import Obj
from windlass_cluster.api import Api, error_message
from windlass_cluster.cluster import Cluster


def node_states(api: Api, local: Sequence[str]) -> list[Obj]:
    """Return the state of every Node, this machine's first."""
    code, body = api.fetch("/api/v1/nodes")
    nodes = {node["metadata"]["name"]: node for node in orjson.loads(body)["items"]} if code == 200 else {}
    absent = "the Node does not exist" if code == 200 else f"the Nodes cannot be listed: {error_message(code, body)}"
    states = []
    for name in dict.fromkeys((*local, *nodes)):
        node = nodes.get(name, {})
        problem = _problem(node) if node else absent
        is_cordoned = bool(node.get("spec", {}).get("unschedulable"))
        state = {"name": name, "ready": not problem, "reason": problem, "cordoned": is_cordoned}
        states.append(state | {"local": name in local, "address": _address(node)})
    return states


def describe_node(state: Obj, cluster: Cluster) -> str:
    """Return the line for one of `node_states`."""
    readiness = "Ready" if state["ready"] else f"NotReady ({state['reason']})"
    cordoned = ", cordoned" if state["cordoned"] else ""
    where = _drivers(cluster) if state["local"] else f"on another machine, {state['address'] or 'no address'}"
    return f"node {state['name']}: {readiness}{cordoned}; {where}"


def _problem(node: Obj) -> str:
    ready = get_condition(node, "Ready") or {}
    if ready.get("status") == "True":
        return ""
    reason = ": ".join(filter(None, (ready.get("reason"), ready.get("message")))) or "it has not reported its status"
    return " ".join(reason.split())


def _drivers(cluster: Cluster) -> str:
    network = f", network {cluster.network}" if cluster.network and cluster.runtime != "hollow" else ""
    store = f", store {cluster.store.split('://')[0]}" if cluster.store else ""
    return f"runtime {cluster.runtime}{network}{store}"


def _address(node: Obj) -> str:
    """Return a Node's first internal address, escaped for a terminal, or ''."""
    for entry in node.get("status", {}).get("addresses") or ():
        if entry["type"] == "InternalIP":
            return ascii(entry["address"])[1:-1]
    return ""
