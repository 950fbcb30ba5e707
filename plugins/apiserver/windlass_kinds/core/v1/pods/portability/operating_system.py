"""Rules for `spec.os` and the Windows security options."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery import names
from windlass.apimachinery.field_errors import forbidden, invalid, invalid_each
from windlass.errors import FieldError
from windlass_kinds.core.v1.pods.defaults import containers_with_paths

LINUX_ONLY = (
    "allowPrivilegeEscalation",
    "appArmorProfile",
    "capabilities",
    "fsGroup",
    "fsGroupChangePolicy",
    "privileged",
    "procMount",
    "readOnlyRootFilesystem",
    "runAsGroup",
    "runAsUser",
    "seLinuxChangePolicy",
    "seLinuxOptions",
    "seccompProfile",
    "supplementalGroups",
    "supplementalGroupsPolicy",
    "sysctls",
)
LINUX_ONLY_IN_SPEC = ("hostIPC", "hostPID", "hostUsers", "resources", "shareProcessNamespace")
MAX_CREDENTIAL_SPEC = 64 * 1024
MAX_DOMAIN = 255
MAX_USER = 104
NETBIOS_DOMAIN = re.compile(r'[^\\/:*?"<>|.][^\\/:*?"<>|]{0,14}')
DNS_DOMAIN = re.compile(r"{0}(\.{0})*".format("[a-zA-Z0-9]([a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?"))
USER = re.compile(r'[^"/\\:;|=,+*?<>@\[\]]+')

Spec = Mapping[str, Any]


def validate_operating_system(spec: Spec, path: str) -> Iterator[FieldError]:
    """Check that a PodSpec uses only the settings of its operating system, and that the Windows settings are valid."""
    system = (spec.get("os") or {}).get("name")
    foreign = {"linux": ("windowsOptions",), "windows": LINUX_ONLY}.get(system or "", ())
    for place, holder in ((path, spec), *containers_with_paths(spec, path)):
        context = holder.get("securityContext") or {}
        for field in foreign:
            if context.get(field) not in (None, []):
                yield forbidden(f"{place}.securityContext.{field}", f"cannot be set for a {system} pod")
        yield from _validate_options(context.get("windowsOptions") or {}, f"{place}.securityContext.windowsOptions")
    for field in LINUX_ONLY_IN_SPEC if system == "windows" else ():
        if field in spec:
            yield forbidden(f"{path}.{field}", "cannot be set for a windows pod")
    yield from _validate_host_process(spec, path)


def _validate_options(options: Spec, path: str) -> Iterator[FieldError]:
    name = options.get("gmsaCredentialSpecName")
    if name is not None:
        yield from invalid_each(f"{path}.gmsaCredentialSpecName", name, names.validate_dns1123_subdomain(name))
    if not 0 < len(options.get("gmsaCredentialSpec", "-")) <= MAX_CREDENTIAL_SPEC:
        yield invalid(f"{path}.gmsaCredentialSpec", "", f"must have 1 to {MAX_CREDENTIAL_SPEC} characters")
    user = options.get("runAsUserName")
    if user is not None and not _is_user_name(user):
        yield invalid(f"{path}.runAsUserName", user, "must be a Windows user name, as USER or DOMAIN\\USER")


def _is_user_name(text: str) -> bool:
    domain, backslash, user = text.rpartition("\\")
    if backslash and (
        len(domain) > MAX_DOMAIN or not (NETBIOS_DOMAIN.fullmatch(domain) or DNS_DOMAIN.fullmatch(domain))
    ):
        return False
    has_controls = any(char < " " or char == "\x7f" for char in text)
    return not has_controls and len(user) <= MAX_USER and bool(user.strip(". ") and USER.fullmatch(user))


def _host_process(holder: Spec) -> bool | None:
    found: bool | None = ((holder.get("securityContext") or {}).get("windowsOptions") or {}).get("hostProcess")
    return found


def _validate_host_process(spec: Spec, path: str) -> Iterator[FieldError]:
    of_pod = _host_process(spec)
    own = [_host_process(container) for _, container in containers_with_paths(spec, path)]
    effective = {bool(of_pod if value is None else value) for value in own}
    place = f"{path}.securityContext.windowsOptions.hostProcess"
    if len(effective) > 1 or (of_pod is not None and effective - {of_pod}):
        yield invalid(place, of_pod, "must be the same for the pod and all of its containers")
    if True in effective and not spec.get("hostNetwork"):
        yield invalid(f"{path}.hostNetwork", False, "must be true if the pod has hostProcess containers")
