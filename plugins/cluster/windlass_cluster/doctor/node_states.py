"""The nodes of a cluster, as `windlass status` shows them."""

from collections.abc import Sequence

import orjson

from windlass.apimachinery.types import Obj
from windlass_cluster.api import Api
from windlass_cluster.cluster import Cluster
from windlass_cluster.output import report


def report_nodes(cluster: Cluster, api: Api, local: Sequence[str]) -> bool:
    """Print a line for every Node, this machine's first. Return whether all of this machine's are Ready."""
    code, body = api.fetch("/api/v1/nodes")
    nodes = {node["metadata"]["name"]: node for node in orjson.loads(body)["items"]} if code == 200 else {}
    absent = "the Node does not exist" if code == 200 else "the Nodes cannot be listed"
    problems = {name: _problem(nodes[name]) if name in nodes else absent for name in (*local, *nodes)}
    for name, problem in problems.items():
        cordoned = ", cordoned" if nodes.get(name, {}).get("spec", {}).get("unschedulable") else ""
        state = f"NotReady ({problem})" if problem else "Ready"
        report(f"node {name}: {state}{cordoned}; {_drivers(cluster) if name in local else _remote(nodes[name])}")
    return not any(problems[name] for name in local)


def _problem(node: Obj) -> str:
    conditions = node.get("status", {}).get("conditions") or ()
    ready: Obj = next((one for one in conditions if one["type"] == "Ready"), {})
    if ready.get("status") == "True":
        return ""
    reason = ": ".join(filter(None, (ready.get("reason"), ready.get("message")))) or "it has not reported its status"
    return " ".join(reason.split())


def _drivers(cluster: Cluster) -> str:
    network = f", network {cluster.network}" if cluster.network and cluster.runtime != "hollow" else ""
    return f"runtime {cluster.runtime}{network}" + (f", store {cluster.store.split('://')[0]}" if cluster.store else "")


def _remote(node: Obj) -> str:
    addresses = (one["address"] for one in node.get("status", {}).get("addresses") or () if one["type"] == "InternalIP")
    return f"on another machine, {ascii(next(addresses, 'no address'))[1:-1]}"
