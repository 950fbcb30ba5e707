"""The life of claims, as steps. After each one, the claims and pods are described in a form that does not depend on the run.

Two situations are left out, because Windlass differs on purpose. kube-controller-manager 1.34.3 keeps a terminated pod in
the `reservedFor` of a claim that other pods use, and does not at once replace a waiting pod's deleted claim.
"""

import asyncio
import re

from tests.reference.claims.running import create
from tests.support import device_claims as build
from windlass.apis.resources import PODS, RESOURCECLAIMS

QUIET_SECONDS = 3
HELD = {"devices": {"results": [{"request": "r0", "driver": build.DRIVER, "pool": "other", "device": "gpu-0"}]}}
FINALIZERS = ["resource.kubernetes.io/delete-protection"]


def _creating(*objects):
    async def step(client):
        for obj in objects:
            await create(client, obj)

    return step


def _deleting(resource, name, seconds=0):
    return lambda client: client.delete(resource, name, "default", grace_period_seconds=seconds)


def _ending(name, phase):
    return lambda client: client.patch(PODS, name, {"status": {"phase": phase}}, "default", subresource="status")


def _allocated(name, finalizers, **status):
    claim = build.claim(name)
    return claim | {
        "metadata": claim["metadata"] | {"finalizers": finalizers},
        "status": {"allocation": HELD, **status},
    }


_CLUSTER = build.node("node1"), build.device_class(), build.resource_slice("node1", 1)
_TEMPLATE = build.template("gpu", labels={"a": "b"}, annotations={"c": "d"})
_DELETED_POD = {"resource": "pods", "name": "deleted", "uid": "00000000-0000-0000-0000-000000000002"}
STEPS = {
    "a pod waits for its template": _creating(*_CLUSTER, build.pod("first", templates=["gpu"])),
    "the template is created": _creating(_TEMPLATE),
    "a second pod waits for the device": _creating(build.pod("second", templates=["gpu"])),
    "the first pod succeeds": _ending("first", "Succeeded"),
    "the second pod is terminating": _deleting(PODS, "second", 600),
    "the second pod is deleted": _deleting(PODS, "second"),
    "two pods share a claim": _creating(build.claim("shared"), build.pod("a", "shared"), build.pod("b", "shared")),
    "a pod with nodeName joins them": _creating(build.pod("c", "shared", nodeName="node1")),
    "one of them is deleted": _deleting(PODS, "a"),
    "another is deleted": _deleting(PODS, "b"),
    "the last fails": _ending("c", "Failed"),
    "the last is deleted": _deleting(PODS, "c"),
    "a pod with nodeName finds the claim unallocated": _creating(build.pod("d", "shared", nodeName="node1")),
    "another pod gets it allocated": _creating(build.pod("e", "shared")),
    "the claim is deleted while in use": _deleting(RESOURCECLAIMS, "shared"),
    "one of its pods succeeds": _ending("d", "Succeeded"),
    "its last pod is deleted": _deleting(PODS, "e"),
    "a pod with nodeName has a template": _creating(build.pod("placed", templates=["gpu"], nodeName="node1")),
    "a gated pod has two": _creating(build.pod("gated", templates=["gpu", "gpu"], schedulingGates=[{"name": "a"}])),
    "it is deleted": _deleting(PODS, "gated"),
    "claims are allocated by hand": _creating(
        _allocated("unused", FINALIZERS),
        _allocated("abandoned", FINALIZERS, reservedFor=[_DELETED_POD]),
        _allocated("third-party", [], reservedFor=[_DELETED_POD]),
    ),
    "the unused one is deleted": _deleting(RESOURCECLAIMS, "unused"),
}


def _alias(name):
    return re.sub(r"(-t\d)-\w{5}$", r"\1-*", name)


def _describe_claim(claim):
    metadata, status = claim["metadata"], claim.get("status", {})
    described = {key: metadata.get(key) for key in ("labels", "annotations", "finalizers")} | {
        "owners": [{**owner, "uid": "*"} for owner in metadata.get("ownerReferences", ())],
        "is being deleted": "deletionTimestamp" in metadata,
        "allocation": status.get("allocation"),
        "reservedFor": sorted(
            f"{consumer['resource']}/{consumer['name']}" for consumer in status.get("reservedFor", ())
        ),
    }
    return {"name": _alias(metadata["name"]), **{key: value for key, value in described.items() if value}}


async def describe(client):
    claims = (await client.list(RESOURCECLAIMS, "default"))["items"]
    existing = {claim["metadata"]["name"] for claim in claims}
    pods = {}
    for pod in (await client.list(PODS, "default"))["items"]:
        statuses = sorted(pod["status"].get("resourceClaimStatuses", ()), key=lambda status: status["name"])
        names = [
            f"{item['name']}={_alias(item['resourceClaimName'])}"
            + ("" if item["resourceClaimName"] in existing else " (deleted)")
            for item in statuses
        ]
        pods[pod["metadata"]["name"]] = ", ".join([pod["spec"].get("nodeName", "no node"), *names])
    return {"claims": [_describe_claim(claim) for claim in claims], "pods": pods}


async def record(client):
    """Return the state after each step, once it has stopped changing."""
    states = {}
    for name, step in STEPS.items():
        await step(client)
        previous, states[name] = None, await describe(client)
        while previous != states[name]:
            await asyncio.sleep(QUIET_SECONDS)
            previous, states[name] = states[name], await describe(client)
    return states
