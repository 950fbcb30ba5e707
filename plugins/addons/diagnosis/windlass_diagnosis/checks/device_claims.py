"""Pods that wait for the devices of ResourceClaims. The scheduler reports the cause, and this module adds the fix."""

import re
from collections.abc import Sequence
from contextlib import suppress

from windlass import Obj, Resource
from windlass.apis.resources import DEVICECLASSES, RESOURCECLAIMS, RESOURCECLAIMTEMPLATES, RESOURCESLICES
from windlass_diagnosis.problem import CLUSTER_SECONDS, Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError
from windlass_diagnosis.wording import did_you_mean, listed

NO_DRIVER = "had no devices from a DRA driver"
SHOW_SLICES = "`windlass get resourceslices -o yaml` shows the devices."
_OF_DEVICES = re.compile(rf"resourceclaim|{NO_DRIVER}", re.IGNORECASE)
_NEXT_REASON = re.compile(r"(?<=[:,]) (?=\d+ (?:node\(s\)|Insufficient|Too many))")
_MISSING = (
    (re.compile(r'DeviceClass "([^"]+)" does not exist'), DEVICECLASSES, "DeviceClass"),
    (re.compile(r'from ResourceClaimTemplate "([^"]+)"'), RESOURCECLAIMTEMPLATES, "ResourceClaimTemplate"),
    (re.compile(r'resourceclaim "([^"]+)" not found'), RESOURCECLAIMS, "ResourceClaim"),
)
_SHORTAGES = (
    (
        r"error in (resourceclaim .*)",
        "InvalidDeviceRequest",
        "The devices cannot be allocated: {}.",
        "Correct the claim or its class, and test optional attributes with `has()`. For a pool, see its driver's log.",
    ),
    (
        r"(the limit of the search for devices)",
        "DeviceSearchLimit",
        "The pod's claims exceed {}.",
        "Use fewer alternatives and constraints, or cheaper selectors.",
    ),
    (
        r"(resourceclaim \"[^\"]+\", request \"[^\"]+\"): matching devices are in use",
        "DevicesInUse",
        "The devices for {} are in use.",
        "Delete a pod that has them, or add devices. `windlass get resourceclaims -A` shows the claims.",
    ),
    (
        r"matching devices have the untolerated taint ([\w./-]*\w)",
        "NoMatchingDevice",
        "The matching devices have the taint {}.",
        f"See the driver's log for its cause, or add a toleration to the claim. {SHOW_SLICES}",
    ),
    (
        r"no matching device offers (the requested capacity)",
        "NoMatchingDevice",
        "No device on a suitable node offers {}.",
        f"Correct the names or the amounts in `capacity.requests`. {SHOW_SLICES}",
    ),
    (
        r"(the constraint (?:match|distinct)Attribute \S+)",
        "DeviceConstraint",
        "No set of free devices satisfies {}.",
        f"Relax the constraint, or free more devices. {SHOW_SLICES}",
    ),
    (
        r"(too few free devices for all requests)",
        "TooFewDevices",
        "Each node has {} together.",
        f"Request fewer devices, or free some. {SHOW_SLICES}",
    ),
    (
        r"(resourceclaim \"[^\"]+\", request \"[^\"]+\": the count is \d+), but only",
        "TooFewDevices",
        "No node has enough devices for {}.",
        f"Lower `count`. A pod's devices must all be on one node. {SHOW_SLICES}",
    ),
    (
        r"no device matches (the selector `.*?`)",
        "NoMatchingDevice",
        "No device on a suitable node matches {}.",
        f"Correct the selector. {SHOW_SLICES}",
    ),
    (
        r"(DeviceClass \"[^\"]+\") matches no device",
        "NoMatchingDevice",
        "{} matches no device on a suitable node.",
        f"Check that the DRA driver of this class is running. {SHOW_SLICES}",
    ),
    (
        r"allocated for (resourceclaim \"[^\"]+\")",
        "DevicesOnAnotherNode",
        "The devices of {} are allocated on a node that cannot run the pod.",
        "Pods that share a claim must fit on its node. Use a ResourceClaimTemplate to give each pod its own.",
    ),
)
"""The nearest miss first: a pattern, and the problem's reason, cause and fix."""
_ABSENT = ("NoMatchingDevice", "NoDeviceDriver", "DevicesOnAnotherNode")


def split_reasons(message: str) -> tuple[str, str]:
    """Return the reasons in the scheduler's message that concern claims, and the others."""
    reasons = _NEXT_REASON.split(message.removesuffix("."))
    of_devices = [reason.removesuffix(",") for reason in reasons if _OF_DEVICES.search(reason)]
    others = [reason for reason in reasons[1:] if not _OF_DEVICES.search(reason)]
    return "\n".join(of_devices), " ".join(others)


def may_be_incidental(problem: Problem) -> bool:
    """Return whether the devices may exist on a node that another rule has rejected."""
    return problem.reason in _ABSENT


async def device_problem(pod: Obj, reasons: str, evidence: Sequence[str], cluster: ClusterReader) -> Problem:
    """Explain the reasons that concern claims."""
    for missing, resource, kind in _MISSING:
        found = missing.search(reasons)
        if found:
            return await _missing_object(pod, resource, kind, found[1], evidence, cluster)
    for pattern, reason, cause, fix in _SHORTAGES:
        found = re.search(pattern, reasons)
        if found:
            return Problem(reason, cause.format(found[1]), fix, evidence)
    if NO_DRIVER in reasons:
        return await _no_driver(evidence, cluster)
    cause = f"The pod's ResourceClaims cannot be used: {reasons.partition('are available: ')[2] or reasons}."
    fix = "`windlass explain pod {name} -n {namespace}` shows why each node rejects it.".format_map(pod["metadata"])
    return Problem("Unschedulable", cause, fix, evidence)


async def _missing_object(
    pod: Obj, resource: Resource, kind: str, name: str, evidence: Sequence[str], cluster: ClusterReader
) -> Problem:
    namespace = pod["metadata"]["namespace"] if resource.namespaced else ""
    names = []
    with suppress(UnreadableError):
        names = [obj["metadata"]["name"] for obj in await cluster.find(resource, namespace)]
    if name in names and resource is RESOURCECLAIMTEMPLATES:
        events = [event["message"] for event in await cluster.warnings(pod, "FailedResourceClaimCreation")]
        cause = f'No claim was created from ResourceClaimTemplate "{name}".'
        fix = "Check the namespace's quota, and that the plugin windlass-devices-claims is loaded."
        return Problem("ResourceClaimNotCreated", cause, fix, [*evidence, *events[:1]])
    cause = f'{kind} "{name}" does not exist' + (f" in namespace {namespace}." if namespace else ".")
    remedy = "create it with `windlass apply`" if namespace else "install the DRA driver that provides it"
    return Problem(f"Missing{kind}", cause, f"{did_you_mean(name, names)}Correct the name, or {remedy}.", evidence)


async def _no_driver(evidence: Sequence[str], cluster: ClusterReader) -> Problem:
    lines = []
    with suppress(UnreadableError):
        slices = await cluster.find(RESOURCESLICES)
        nodes = listed(item["spec"]["nodeName"] for item in slices if "nodeName" in item["spec"])
        lines.append(f"nodes with ResourceSlices: {nodes or 'none'}")
    cause = "No DRA driver publishes devices on a suitable node."
    fix = "Install the driver, and check that its pods are running."
    return Problem("NoDeviceDriver", cause, fix, [*evidence, *lines], grace_seconds=CLUSTER_SECONDS)
