"""`windlass remove` and `windlass recover`: take machines out of a cluster."""

import time
from contextlib import closing

import click
import orjson

from windlass.apimachinery.meta import is_ready, key_of
from windlass.apimachinery.types import Obj
from windlass.cli.local.command_lines import arguments
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.cli.local.processes.environment import inherit_settings
from windlass.cli.options import data_dir_option
from windlass.cli.questions import confirm
from windlass.errors import ConfigError, WindlassError
from windlass_cluster.api import Api, error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.options import check_node_name
from windlass_cluster.commands.up import up
from windlass_cluster.processes import ProcessTable
from windlass_cluster.store.recovery import machines_to_drop, recover_store
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.membership import remove_member
from windlass_cluster.zookeeper.observation import observe
from windlass_cluster.zookeeper.report import summary
from windlass_kinds.objects.volumes import unsent_writes

REQUEST_SECONDS = 30.0
ELECTION_SECONDS = 60.0
"""The loss of a machine can interrupt the API servers until ZooKeeper has a new leader and they have reconnected."""
RETRY_SECONDS = 0.5


@click.command()
@click.argument("node", callback=check_node_name)
@data_dir_option
def remove(node: str, data_dir: DataDir) -> None:
    """Remove the machine NODE from the cluster, whether it runs or not. Run this on a control plane.

    Its Node is deleted, and its ZooKeeper member if it has one. Nothing is changed if ZooKeeper would lose its quorum,
    or if the Node is Ready and has files of a remote volume that it has not uploaded.
    """
    cluster = load_control_plane(data_dir)
    if not cluster.has_member and node in dict(cluster.identities()):
        raise ConfigError(
            f"{node} is on this machine; run the command on another control plane, or run `windlass down`"
        )
    volumes: list[Obj] = []
    unsent: list[str] = []

    def delete_node() -> bool:
        volumes[:] = _local_volumes(cluster, data_dir, node)  # not earlier: `remove_member` explains a missing quorum
        unsent[:] = _check_unsent_writes(cluster, data_dir, node)
        return _delete_node(cluster, data_dir, node)

    if cluster.has_member and remove_member(data_dir, node, before=delete_node):
        click.echo(f"ZooKeeper: {summary(observe(MemberDir(data_dir)))}")
    elif not delete_node():
        raise ConfigError(f"the cluster has no machine named {node}; `windlass get nodes` lists them")
    click.echo(f"{node} is removed. If it still runs, stop its pods with `windlass down` on it")
    _warn_about_volumes(node, volumes)
    if unsent:
        advice = f"If the machine is lost, give them up with `windlass abandon-writes CLAIM --node {node}`."
        warn("\n".join([f"only {node} has these files:", *unsent, advice]))


@click.command()
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_dir_option
def recover(data_dir: DataDir, *, yes: bool) -> None:
    """Make this machine the only control plane, after a majority of them is lost for good. Pods keep running.

    The cluster continues with this machine's copy of the data, which may lack the last writes. The other control planes
    are removed. They can join again, and keep their volumes.
    """
    cluster = load_control_plane(data_dir)
    if not cluster.has_member or not MemberDir(data_dir).exists:
        raise ConfigError(
            "this machine has no member of a ZooKeeper that Windlass runs; use `windlass restore` instead"
        )
    dropped = machines_to_drop(data_dir)
    if not yes:
        confirm(f"Remove {', '.join(dropped)} and continue with the data on this machine?")
    processes = ProcessTable(data_dir.run, data_dir.logs)
    inherit_settings(processes)
    recover_store(cluster, data_dir, processes, dropped)
    with up.make_context("up", arguments({"data_dir": data_dir.root})) as context:
        up.invoke(context)
    dropped = _node_names(dropped, _list_objects(cluster, data_dir, "nodes", "NODE"))
    for node in dropped:
        volumes = _local_volumes(cluster, data_dir, node)
        _delete_node(cluster, data_dir, node)
        _warn_about_volumes(node, volumes)
    click.echo(f"Removed {', '.join(dropped)}. To add control planes, run `windlass token create --control-plane`")


def load_control_plane(data_dir: DataDir) -> Cluster:
    """Return the cluster of a control-plane machine. Raises ConfigError on any other."""
    cluster = Cluster.load(data_dir)
    if cluster is None or cluster.joined:
        raise ConfigError(f"{data_dir.root} has no control plane; run the command on a machine that has one")
    return cluster


def _node_names(members: list[str], nodes: list[Obj]) -> list[str]:
    """Return the members' Nodes. A member that joined seconds before the loss is known only by its address. Pure."""
    by_address: dict[str, str] = {}
    for node in nodes:
        for entry in node.get("status", {}).get("addresses") or ():
            if entry.get("type") == "InternalIP":
                by_address[entry["address"]] = node["metadata"]["name"]
    return list(dict.fromkeys(by_address.get(member, member) for member in members))


def _warn_about_volumes(node: str, volumes: list[Obj]) -> None:
    claims = []
    released = []
    for volume in volumes:
        claim = volume["spec"]["claimRef"]
        # A released volume still names its former claim. After a move, that name belongs to the current data.
        if volume.get("status", {}).get("phase") in ("Released", "Failed"):
            released.append(volume["metadata"]["name"])
        else:
            claims.append(f"{claim.get('namespace', '')}/{claim.get('name', '')}")
    if claims:
        warn(
            f"these claims have their data on {node}: {', '.join(sorted(claims))}. Join that machine again to use it, "
            "or delete the claims to get new, empty volumes"
        )
    if released:
        warn(f"these volumes, which no claim uses any more, have their data on {node}: {', '.join(sorted(released))}")


def _check_unsent_writes(cluster: Cluster, data_dir: DataDir, node: str) -> list[str]:
    """Return a line for each claim whose files only a lost node has. Raises WindlassError for a Node that is Ready."""
    claims = _list_objects(cluster, data_dir, "persistentvolumeclaims", node)
    lines = [
        f"  claim {key_of(claim)}: {unsent_writes(claim)[node]}" for claim in claims if node in unsent_writes(claim)
    ]
    nodes = _list_objects(cluster, data_dir, "nodes", node) if lines else []
    if any(found["metadata"]["name"] == node and is_ready(found) for found in nodes):
        heading = f"{node} was not removed, because only it has these files:"
        advice = "If the machine is lost, wait until its Node is NotReady, and repeat this command."
        raise WindlassError("\n".join([heading, *lines, advice]))
    return lines


def _local_volumes(cluster: Cluster, data_dir: DataDir, node: str) -> list[Obj]:
    """Return the volumes that have had a claim, and that only this Node can mount. Raises WindlassError."""
    volumes = _list_objects(cluster, data_dir, "persistentvolumes", node)
    return [volume for volume in volumes if "claimRef" in volume["spec"] and _is_pinned_to(volume["spec"], node)]


def _list_objects(cluster: Cluster, data_dir: DataDir, resource: str, node: str) -> list[Obj]:
    """Return the objects of a resource, for the removal of `node`. Raises WindlassError."""
    with closing(Api.of(cluster, data_dir)) as api:
        code, body = _fetch_after_election(api, f"/api/v1/{resource}")
    if code == 404:  # the kind is disabled
        return []
    if code != 200:
        raise _request_error(f"list {resource}", cluster, node, error_message(code, body))
    return list(orjson.loads(body)["items"])


def _fetch_after_election(api: Api, path: str) -> tuple[int, bytes]:
    deadline = time.monotonic() + ELECTION_SECONDS
    while True:
        code, body = api.fetch(path, timeout=REQUEST_SECONDS)
        if code not in (503, 504) or time.monotonic() >= deadline:
            return code, body
        time.sleep(RETRY_SECONDS)


def _is_pinned_to(volume_spec: Obj, node: str) -> bool:
    terms = volume_spec.get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms") or []
    if len(terms) != 1:  # terms are alternatives, so a second one could match another node
        return False
    expressions = terms[0].get("matchExpressions") or ()
    fields = terms[0].get("matchFields") or ()
    return any(rule["operator"] == "In" and rule.get("values") == [node] for rule in (*expressions, *fields))


def _delete_node(cluster: Cluster, data_dir: DataDir, node: str) -> bool:
    """Delete a Node, which revokes its certificate. Return whether it existed."""
    with closing(Api.of(cluster, data_dir)) as api:
        code, body = api.fetch(f"/api/v1/nodes/{node}", method="DELETE", timeout=REQUEST_SECONDS)
    if code not in (200, 202, 404):
        raise _request_error(f"delete the Node {node}", cluster, node, error_message(code, body))
    return code != 404


def _request_error(action: str, cluster: Cluster, node: str, reason: str) -> WindlassError:
    return WindlassError(
        f"cannot {action} at {cluster.server}: {reason}; check `windlass status`, then run `windlass remove {node}`"
    )
