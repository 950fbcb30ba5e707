"""Creates the Node object, or adopts the existing one."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from windlass import ApiError, Clock, ConfigError, ForbiddenError, NotFoundError, Obj, WindlassError
from windlass.apimachinery.meta import annotations_of, labels_of
from windlass.apis.resources import NODES
from windlass.backoff import jittered
from windlass.clock import housekeeping
from windlass.errors import UnauthorizedError
from windlass.logs import get_logger
from windlass_hostagent.node.peers import pod_cidrs
from windlass_hostagent.pod_fields import UNPACK_VOLUMES
from windlass_hostlib.node_claims import is_superseded
from windlass_kinds.rules.claimed_volumes import PROVISIONER_NODE

RETRY_SECONDS = 1.0
CHECK_SECONDS = 20.0
RANGE_IN_USE = "overlaps the pod CIDR of node"
"""Part of NodeRestriction's message. The node then registers without a range, and is allocated a free one."""
RESERVED_LABELS = "may not change the labels "
"""Part of NodeRestriction's message, followed by the keys. The node then registers without these labels."""
REVOKED = "was revoked when its Node was deleted"
"""Part of the API server's message for every request with a revoked certificate."""
REVOKED_CHECKS = 3
"""Pods outlive their Node for 40 to 60 seconds, as in the API, so that a prompt `windlass restart` keeps them."""
ANNOTATIONS = {"volumes.kubernetes.io/controller-managed-attach-detach": "true", "node.alpha.kubernetes.io/ttl": "0"}
"""Every Node of Kubernetes has these. Add-ons such as flannel panic on a Node without any annotation."""
log = get_logger(__name__)


def node_object(name: str, pod_cidrs: Sequence[str], status: Obj, labels: Mapping[str, str]) -> Obj:
    """Build the Node to register. Pure."""
    info = status["nodeInfo"]
    known = {
        "kubernetes.io/hostname": name,
        "kubernetes.io/os": info["operatingSystem"],
        "kubernetes.io/arch": info["architecture"],
        "beta.kubernetes.io/os": info["operatingSystem"],
        "beta.kubernetes.io/arch": info["architecture"],
        UNPACK_VOLUMES: "true",  # a pod that needs this selects it, since older agents ignore the annotation
    }
    spec: Obj = {"podCIDR": pod_cidrs[0], "podCIDRs": list(pod_cidrs)} if pod_cidrs else {}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "labels": {**labels, **known}, "annotations": dict(ANNOTATIONS)},
        "spec": spec,
        "status": status,
    }


def joining_patch(node: Obj, wanted: Obj) -> Obj:
    """Return the patch that adds our labels, and the annotations and podCIDR that a Node lacks.

    The patch is empty if none is needed. The function is pure.

    It also removes the labels of provisioners that the node no longer has.
    """
    patch: Obj = {}
    labels = labels_of(node)
    ours = wanted["metadata"]["labels"]
    changed = {k: v for k, v in ours.items() if labels.get(k) != v}
    changed |= {k: None for k, v in labels.items() if v == PROVISIONER_NODE and k not in ours}
    if changed:
        patch["metadata"] = {"labels": changed}
    annotations = annotations_of(node)
    if missing := {key: value for key, value in ANNOTATIONS.items() if key not in annotations}:
        patch.setdefault("metadata", {})["annotations"] = missing
    if not (node.get("spec") or {}).get("podCIDR") and wanted["spec"]:
        patch["spec"] = wanted["spec"]
    return patch


async def register_node(client: Any, wanted: Obj, clock: Clock, claim: int | None = None) -> Obj:
    """Create or adopt the Node, and retry until the API server responds.

    Raises ConfigError if that is denied, or if another machine has claimed the Node after `claim`.
    """
    name = wanted["metadata"]["name"]
    reserved: set[str] = set()
    while True:
        try:
            return await _register_once(client, wanted, reserved, claim)
        except (UnauthorizedError, ForbiddenError) as error:
            if wanted["spec"] and RANGE_IN_USE in str(error):
                log.warning("pod_cidr_not_kept", node=name, error=str(error))
                wanted = {**wanted, "spec": {}}
                continue
            if rejected := set(str(error).partition(RESERVED_LABELS)[2].split()) - reserved:
                _report_reserved(wanted, rejected)
                reserved |= rejected
                continue
            advice = "" if REVOKED in str(error) else f"; its kubeconfig must authenticate as system:node:{name}"
            raise ConfigError(f"node {name} is not allowed to register: {error}{advice}") from error
        except (ApiError, OSError) as error:
            log.warning("node_not_registered", node=name, error=str(error))
            await clock.sleep(jittered(RETRY_SECONDS))


def _report_reserved(wanted: Obj, keys: set[str]) -> None:
    name = wanted["metadata"]["name"]
    labels = wanted["metadata"]["labels"]
    changes = " ".join(f"{key}={labels[key]}" if key in labels else f"{key}-" for key in sorted(keys))
    advice = f"only an administrator may change them: kubectl label --overwrite node {name} {changes}"
    log.warning("node_labels_not_set", node=name, advice=advice)


def _without_labels(obj: Obj, keys: set[str]) -> Obj:
    labels = labels_of(obj)
    kept = {key: value for key, value in labels.items() if key not in keys}
    return {**obj, "metadata": {**obj["metadata"], "labels": kept}}


async def _register_once(client: Any, wanted: Obj, reserved: set[str], claim: int | None) -> Obj:
    """Create or patch the Node. The labels in `reserved` are neither set nor removed."""
    name = wanted["metadata"]["name"]
    wanted = _without_labels(wanted, reserved)
    # Read first: a create could be authenticated just before the Node is deleted, and be committed after that.
    try:
        node: Obj = await client.get(NODES, name)
    except NotFoundError:
        return dict(await client.create(NODES, wanted))
    _check_claim(node, claim)
    patch = joining_patch(_without_labels(node, reserved), wanted)
    return dict(await client.patch(NODES, name, patch)) if patch else node


def _check_claim(node: Obj, claim: int | None) -> None:
    if is_superseded(node, claim):
        raise ConfigError(
            f"a machine with a copy of this disk has taken over node {node['metadata']['name']}; "
            "run `windlass down` here to stop the pods, and then `windlass up` to see your choices"
        )


async def until_replaced(
    client: Any,
    registered: Callable[[], Obj | None],
    clock: Clock,
    remove_pods: Callable[[], None],
    claim: int | None = None,
) -> None:
    """Raise WindlassError when the agent has to start again, because its Node is another object or machine's.

    A Node goes missing when the store is restored from an older backup, and is registered again here. The agent of a
    Node that was deleted is locked out of the API, so it cannot see its pods being deleted. It calls `remove_pods`.
    """
    revoked = 0
    while True:
        await housekeeping(clock).sleep(CHECK_SECONDS)
        node = registered()
        if node is None:
            continue
        name = node["metadata"]["name"]
        try:
            current = await client.get(NODES, name)
        except NotFoundError:
            current = await _register_again(client, node, clock)
        except (ApiError, OSError) as error:
            if REVOKED in str(error):
                revoked += 1
                if revoked == REVOKED_CHECKS:
                    log.warning("node_deleted", node=name, error=str(error))
                    remove_pods()
            continue
        if current["metadata"]["uid"] != node["metadata"]["uid"]:
            raise WindlassError(f"the Node {name} was replaced, so the host agent must start again")
        _check_claim(current, claim)


async def _register_again(client: Any, node: Obj, clock: Clock) -> Obj:
    wanted = node_object(node["metadata"]["name"], pod_cidrs(node), node["status"], {})
    try:
        return await register_node(client, wanted, clock)
    except ConfigError as error:
        log.warning("node_not_registered", node=node["metadata"]["name"], error=str(error))
        return node
