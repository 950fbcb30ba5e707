"""Checks of a pod's status."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from windlass.apimachinery import checks, names
from windlass.apimachinery.field_errors import duplicates, forbidden, invalid, invalid_each
from windlass.apimachinery.types import Obj
from windlass.errors import FieldError
from windlass_kinds.addresses import validate_ip
from windlass_kinds.core.v1.containers.restart_rules import can_restart_all, policy_after
from windlass_kinds.core.v1.containers.security_validation import MAX_ID
from windlass_kinds.core.v1.pods.defaults import all_containers
from windlass_kinds.core.v1.pods.device_status_validation import validate_device_health, validate_extended_claim

Pod = Mapping[str, Any]
STATUS_FIELDS = ("containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses")


def validate_pod_status(pod: Pod) -> Iterator[FieldError]:
    """Check the addresses, the condition types, the nominated node, the containers' users and the claims."""
    status = pod.get("status") or {}
    for field in ("podIPs", "hostIPs"):
        yield from _validate_addresses([entry.get("ip") or "" for entry in status.get(field) or ()], f"status.{field}")
    if status.get("hostIPs") and status["hostIPs"][0].get("ip") != status.get("hostIP"):
        yield invalid("status.hostIPs[0].ip", status["hostIPs"][0].get("ip"), "must be equal to `hostIP`")
    for index, condition in enumerate(status.get("conditions") or ()):
        name = condition.get("type") or ""
        yield from invalid_each(f"status.conditions[{index}].type", name, names.validate_qualified_name(name))
    yield from checks.dns_subdomain(status.get("nominatedNodeName"), "status.nominatedNodeName")
    for field in STATUS_FIELDS:
        for index, container_status in enumerate(status.get(field) or ()):
            if "user" in container_status:
                yield from _validate_user(
                    container_status["user"].get("linux") or {}, f"status.{field}[{index}].user.linux"
                )
            if "allocatedResourcesStatus" in container_status:
                yield from validate_device_health(container_status, pod["spec"], f"status.{field}[{index}]")
    if extended := status.get("extendedResourceClaimStatus"):
        yield from validate_extended_claim(extended, pod["spec"], "status.extendedResourceClaimStatus")
    if claims := status.get("resourceClaimStatuses"):
        yield from _validate_claims(claims, pod["spec"].get("resourceClaims") or (), "status.resourceClaimStatuses")


def _validate_user(user: Mapping[str, Any], path: str) -> Iterator[FieldError]:
    for number in (user.get("uid", 0), user.get("gid", 0), *(user.get("supplementalGroups") or ())):
        yield from checks.in_range(0, MAX_ID)(number, path)


def _validate_claims(statuses: Sequence[Obj], claims: Sequence[Obj], path: str) -> Iterator[FieldError]:
    known = {claim.get("name") for claim in claims}
    yield from duplicates(path, (claim_status.get("name") for claim_status in statuses), "name")
    for index, claim_status in enumerate(statuses):
        name = claim_status.get("name")
        if name not in known:
            yield invalid(f"{path}[{index}].name", name, "must match the name of an entry in `spec.resourceClaims`")
        claim = claim_status.get("resourceClaimName")
        if claim is not None:
            yield from invalid_each(
                f"{path}[{index}].resourceClaimName", claim, names.validate_dns1123_subdomain(claim)
            )


def _validate_addresses(addresses: Sequence[str], path: str) -> Iterator[FieldError]:
    for index, address in enumerate(addresses):
        yield from validate_ip(address, f"{path}[{index}]")
    if len({":" in address for address in addresses}) < len(addresses):
        yield invalid(path, addresses, "may specify no more than one IP for each IP family")


def validate_nomination(new: Pod, old: Pod) -> Iterator[FieldError]:
    """Reject a new nominated node for a pod that has its node."""
    after = (new.get("status") or {}).get("nominatedNodeName")
    before = (old.get("status") or {}).get("nominatedNodeName")
    if after and after != before and old["spec"].get("nodeName"):
        yield forbidden("status.nominatedNodeName", "cannot be set for a pod that is bound to a node")


def validate_state_transitions(new: Pod, old: Pod) -> Iterator[FieldError]:
    """Reject a status that loses the result of a container that is not restarted."""
    after = new.get("status") or {}
    before = old.get("status") or {}
    for field in STATUS_FIELDS:
        results = {
            container_status.get("name"): _terminated(container_status, "state")
            for container_status in before.get(field) or ()
        }
        for index, container_status in enumerate(after.get(field) or ()):
            result = results.get(container_status.get("name"))
            if (
                result is None
                or _terminated(container_status, "state") is not None
                or _terminated(container_status, "lastState") is not None
            ):
                continue
            is_ephemeral = field == "ephemeralContainerStatuses"
            if is_ephemeral or not _may_restart(old["spec"], container_status.get("name"), result.get("exitCode", 0)):
                yield forbidden(f"status.{field}[{index}].state", "may not be transitioned to non-terminated state")


def _may_restart(spec: Pod, name: str, exit_code: int) -> bool:
    container: Obj = next((container for container in all_containers(spec) if container.get("name") == name), {})
    policy = policy_after(spec, container, exit_code)
    return policy == "Always" or (policy == "OnFailure" and exit_code != 0) or can_restart_all(spec)


def _terminated(container: Mapping[str, Any], field: str) -> Any:
    return (container.get(field) or {}).get("terminated")
