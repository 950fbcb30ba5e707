"""Portability rules for a pod's containers, volumes and placement."""

from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery import checks
from windlass.apimachinery.field_errors import forbidden, invalid, required, too_long
from windlass.apimachinery.memoize import memoize_by_value
from windlass.apimachinery.names import NATIVE_DOMAIN, is_extended
from windlass.apimachinery.quantity import QuantityError, parse_quantity
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.env_validation import SUBSCRIPT
from windlass_kinds.core.v1.containers.resource_validation import HUGE_PAGES
from windlass_kinds.core.v1.placement.validation import REQUIRED, pod_affinity_terms, validate_node_label_values
from windlass_kinds.core.v1.pods.defaults import containers_with_paths
from windlass_kinds.core.v1.pods.portability.operating_system import validate_operating_system
from windlass_kinds.core.v1.volumes.source_validation import validate_external_source, validate_iscsi_name
from windlass_kinds.core.v1.volumes.validation import without_name

CPU_DIVISORS = ("1m", "1")
BYTE_DIVISORS = ("1", "1k", "1M", "1G", "1T", "1P", "1E", "1Ki", "1Mi", "1Gi", "1Ti", "1Pi", "1Ei")
IPC_SYSCTLS = ("kernel.sem", "kernel.shm", "kernel.msg", "fs.mqueue.")
NOT_EMPTY = (
    "fsGroupChangePolicy",
    "mountPropagation",
    "nodeAffinityPolicy",
    "nodeTaintsPolicy",
    "preemptionPolicy",
    "procMount",
    "recursiveReadOnly",
    "restartPolicy",
    "runtimeClassName",
    "seLinuxChangePolicy",
    "supplementalGroupsPolicy",
)
MAX_APPARMOR_PROFILE = 4095
MAX_CSI_DRIVER = 63

Spec = Mapping[str, Any]
Errors = Iterator[FieldError]


def validate_portability(spec: Spec, path: str) -> Errors:
    """Check a decoded and defaulted PodSpec."""
    for place, container in containers_with_paths(spec, path):
        yield from _validate_env(container, place)
        yield from _validate_mounts(container, place, is_ephemeral=".ephemeralContainers[" in place)
        yield from _validate_apparmor(container, place)
        yield from _validate_not_empty(container, place)
        yield from _validate_resources(container, place)
        if (container.get("securityContext") or {}).get("procMount") == "Unmasked" and spec.get("hostUsers", True):
            yield invalid(
                f"{place}.securityContext.procMount", "Unmasked", "`hostUsers` must be false to use `Unmasked`"
            )
    yield from _validate_resources(spec, path)
    overhead = spec.get("overhead") or {}
    yield from _validate_amounts(overhead, f"{path}.overhead")
    if any(name.startswith(HUGE_PAGES) for name in overhead) and not overhead.keys() & {"cpu", "memory"}:
        yield forbidden(f"{path}.overhead", "HugePages require cpu or memory")
    for index, volume in enumerate(spec.get("volumes") or ()):
        yield from validate_iscsi_name(volume.get("name") or "", volume, f"{path}.volumes[{index}].name")
        yield from _volume_errors(without_name(volume), f"{path}.volumes[{index}]")
    yield from _validate_apparmor(spec, path)
    yield from _validate_not_empty(spec, path)
    yield from _validate_ipc_sysctls(spec, path)
    yield from _validate_label_keys(spec, path)
    nodes = ((spec.get("affinity") or {}).get("nodeAffinity") or {}).get(REQUIRED) or {}
    yield from validate_node_label_values(nodes, f"{path}.affinity.nodeAffinity.{REQUIRED}")
    yield from validate_operating_system(spec, path)


def _validate_env(container: Spec, path: str) -> Errors:
    for index, variable in enumerate(container.get("env") or ()):
        source = variable.get("valueFrom")
        if not source:
            continue
        place = f"{path}.env[{index}].valueFrom"
        yield from _validate_downward_reference(source, place)
        for field in ("configMapKeyRef", "secretKeyRef"):
            yield from checks.dns_subdomain((source.get(field) or {}).get("name"), f"{place}.{field}.name")
    for index, source in enumerate(container.get("envFrom") or ()):
        for field in ("configMapRef", "secretRef"):
            name = ((source.get(field) or {}).get("name") or "").removesuffix("-")
            yield from checks.dns_subdomain(name, f"{path}.envFrom[{index}].{field}.name")


def _validate_downward_reference(source: Spec, path: str) -> Errors:
    field = source.get("fieldRef") or {}
    if (field.get("apiVersion") or "v1") != "v1":
        yield invalid(f"{path}.fieldRef.apiVersion", field["apiVersion"], "must be v1")
    keyed = SUBSCRIPT.fullmatch(field.get("fieldPath") or "")
    if keyed:
        key = keyed["key"].lower() if keyed[1] == "annotations" else keyed["key"]
        yield from checks.qualified_name(key, f"{path}.fieldRef.fieldPath")
    reference = source.get("resourceFieldRef") or {}
    divisors = CPU_DIVISORS if (reference.get("resource") or "").endswith(".cpu") else BYTE_DIVISORS
    if reference.get("divisor", "0") not in ("0", *divisors):
        yield invalid(f"{path}.resourceFieldRef.divisor", reference["divisor"], f"must be one of {', '.join(divisors)}")


def _validate_mounts(container: Spec, path: str, *, is_ephemeral: bool) -> Errors:
    for index, mount in enumerate(container.get("volumeMounts") or ()):
        place = f"{path}.volumeMounts[{index}]"
        if mount.get("recursiveReadOnly", "Disabled") != "Disabled" and mount.get("mountPropagation", "None") != "None":
            yield forbidden(f"{place}.recursiveReadOnly", "may only be specified when mountPropagation is None")
        for field in ("subPath", "subPathExpr"):
            if is_ephemeral and mount.get(field):
                yield forbidden(f"{place}.{field}", "cannot be set for an Ephemeral Container")
    seen = set()
    for index, device in enumerate(container.get("volumeDevices") or ()):
        name = device.get("name")
        if name in seen:
            yield invalid(f"{path}.volumeDevices[{index}].name", name, "must be unique")
        seen.add(name)


def _validate_apparmor(holder: Spec, path: str) -> Errors:
    name = ((holder.get("securityContext") or {}).get("appArmorProfile") or {}).get("localhostProfile") or ""
    place = f"{path}.securityContext.appArmorProfile.localhostProfile"
    if name != name.strip():
        yield invalid(place, name, "must not be padded with whitespace")
    if len(name) > MAX_APPARMOR_PROFILE:
        yield too_long(place, MAX_APPARMOR_PROFILE)


def _validate_not_empty(holder: Spec, path: str) -> Errors:
    """Reject an empty string in the optional fields of a pod or a container for which it does not mean "unset"."""
    parts = [(path, holder), (f"{path}.securityContext", holder.get("securityContext") or {})]
    for name in ("topologySpreadConstraints", "volumeMounts"):
        parts += [(f"{path}.{name}[{index}]", item) for index, item in enumerate(holder.get(name) or ())]
    for place, part in parts:
        if "" in part.values():
            yield from (required(f"{place}.{field}") for field in NOT_EMPTY if part.get(field) == "")
    for field in ("appArmorProfile", "seccompProfile"):
        profile = (holder.get("securityContext") or {}).get(field) or {}
        if profile.get("localhostProfile") == "" and profile.get("type") != "Localhost":
            yield invalid(f"{path}.securityContext.{field}.localhostProfile", "", "requires the type Localhost")


def _validate_resources(holder: Spec, path: str) -> Errors:
    for part in ("limits", "requests"):
        yield from _validate_amounts((holder.get("resources") or {}).get(part) or {}, f"{path}.resources.{part}")


def _validate_amounts(amounts: Mapping[str, str], path: str) -> Errors:
    for name, amount in amounts.items():
        if "/" in name and NATIVE_DOMAIN not in name and not is_extended(name):
            yield invalid(f"{path}[{name}]", name, "doesn't follow extended resource name standard")
        if name.startswith(HUGE_PAGES) and not _is_whole_pages(amount, name.removeprefix(HUGE_PAGES)):
            yield invalid(f"{path}[{name}]", amount, f"is not a multiple of the page size in {name}")


def _is_whole_pages(amount: str, page_size: str) -> bool:
    try:
        size = parse_quantity(page_size)
    except QuantityError:
        return False
    return size > 0 and size % 1 == 0 and parse_quantity(amount) % size == 0


@memoize_by_value
def _volume_errors(volume: Spec, path: str) -> tuple[FieldError, ...]:
    return tuple(_validate_volume(volume, path))


def _validate_volume(volume: Spec, path: str) -> Errors:
    for name, source in volume.items():
        yield from validate_external_source(name, source, f"{path}.{name}")
    csi = volume.get("csi") or {}
    yield from checks.max_bytes(MAX_CSI_DRIVER)(csi.get("driver") or "", f"{path}.csi.driver")
    secret = (csi.get("nodePublishSecretRef") or {}).get("name")
    yield from checks.dns_subdomain(secret, f"{path}.csi.nodePublishSecretRef.name")
    template = (volume.get("ephemeral") or {}).get("volumeClaimTemplate")
    if template:
        yield from _validate_claim_template(template, f"{path}.ephemeral.volumeClaimTemplate")
    for index, item in enumerate((volume.get("downwardAPI") or {}).get("items") or ()):
        yield from _validate_downward_reference(item, f"{path}.downwardAPI.items[{index}]")
    yield from _validate_projections(volume.get("projected") or {}, f"{path}.projected")


def _validate_claim_template(template: Spec, path: str) -> Errors:
    for field, value in (template.get("metadata") or {}).items():
        if value and field not in ("annotations", "labels"):
            yield forbidden(f"{path}.metadata.{field}", "cannot be set for an ephemeral volume")


def _validate_projections(projected: Spec, path: str) -> Errors:
    seen = set()
    for number, projection in enumerate(projected.get("sources") or ()):
        for field in ("secret", "configMap", "downwardAPI"):
            for index, item in enumerate((projection.get(field) or {}).get("items") or ()):
                place = f"{path}.sources[{number}].{field}.items[{index}]"
                yield from _validate_downward_reference(item, place)
                if item.get("path") in seen:
                    yield invalid(f"{place}.path", item.get("path"), "conflicting duplicate paths")
                seen.add(item.get("path"))


def _validate_ipc_sysctls(spec: Spec, path: str) -> Errors:
    for index, sysctl in enumerate((spec.get("securityContext") or {}).get("sysctls") or ()):
        if spec.get("hostIPC") and (sysctl.get("name") or "").replace("/", ".").startswith(IPC_SYSCTLS):
            place = f"{path}.securityContext.sysctls[{index}].name"
            yield invalid(place, sysctl["name"], "may not be specified if 'hostIPC' is true")


def _validate_label_keys(spec: Spec, path: str) -> Errors:
    """Reject `matchLabelKeys` that the selector already uses. A Pod's selectors have each key merged in once."""
    spread = enumerate(spec.get("topologySpreadConstraints") or ())
    terms = [(f"{path}.topologySpreadConstraints[{index}]", term) for index, term in spread]
    terms += pod_affinity_terms(spec.get("affinity") or {}, f"{path}.affinity")
    for place, term in terms:
        selector = term.get("labelSelector") or {}
        uses = Counter(requirement.get("key") for requirement in selector.get("matchExpressions") or ())
        uses.update(list(selector.get("matchLabels") or ()))
        for index, key in enumerate(term.get("matchLabelKeys") or ()):
            if uses[key] > 1:
                yield invalid(
                    f"{place}.matchLabelKeys[{index}]", key, "exists in both matchLabelKeys and labelSelector"
                )
