"""The `baseline` and `restricted` Pod Security Standards, as pure checks of a pod spec.

Source: kubernetes.io/docs/concepts/security/pod-security-standards. Linux and Windows pods are checked alike.
"""

import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any

from windlass.apimachinery.names import APPARMOR_PREFIX
from windlass_admission.pod_security.levels import LEVELS

type Spec = Mapping[str, Any]
type Check = Callable[[Spec, Mapping[str, str]], str]

LATEST = sys.maxsize
"""The minor version that selects the newest rules."""
DEFAULT_CAPABILITIES = frozenset(
    {
        "AUDIT_WRITE",
        "CHOWN",
        "DAC_OVERRIDE",
        "FOWNER",
        "FSETID",
        "KILL",
        "MKNOD",
        "NET_BIND_SERVICE",
        "SETFCAP",
        "SETGID",
        "SETPCAP",
        "SETUID",
        "SYS_CHROOT",
    }
)
SAFE_SYSCTLS = {
    0: (
        "kernel.shm_rmid_forced",
        "net.ipv4.ip_local_port_range",
        "net.ipv4.ip_unprivileged_port_start",
        "net.ipv4.ping_group_range",
        "net.ipv4.tcp_syncookies",
    ),
    27: ("net.ipv4.ip_local_reserved_ports",),
    29: (
        "net.ipv4.tcp_fin_timeout",
        "net.ipv4.tcp_keepalive_intvl",
        "net.ipv4.tcp_keepalive_probes",
        "net.ipv4.tcp_keepalive_time",
    ),
    32: ("net.ipv4.tcp_rmem", "net.ipv4.tcp_wmem"),
}
"""By the minor version that first allows them."""
SELINUX_TYPES = frozenset({"", "container_t", "container_init_t", "container_kvm_t"})
RESTRICTED_VOLUMES = frozenset(
    {
        "configMap",
        "csi",
        "downwardAPI",
        "emptyDir",
        "ephemeral",
        "image",
        "persistentVolumeClaim",
        "projected",
        "secret",
    }
)
SECCOMP_ANNOTATIONS = ("seccomp.security.alpha.kubernetes.io/pod", "container.seccomp.security.alpha.kubernetes.io/")


@dataclass(frozen=True, slots=True)
class Rule:
    """One control. `check` returns a pod's violation, or '' if there is none.

    A rule applies from the minor version `since`. It replaces earlier rules of the same name, and a weaker one that it
    names.
    """

    name: str
    level: str
    check: Check
    replaces: str = ""
    since: int = 0


def violations(spec: Spec, annotations: Mapping[str, str], level: str, minor: int = LATEST) -> list[str]:
    """Return a pod's violations of a level in version 1.`minor`.

    Those of `baseline` come before those of `restricted`, each ordered by rule name.
    """
    results = [rule.check(spec, annotations) for rule in _rules_of(level, minor)]
    return [violation for violation in results if violation]


@lru_cache
def _rules_of(level: str, minor: int) -> Sequence[Rule]:
    rank = LEVELS.index(level)
    rules = {rule.name: rule for rule in RULES if LEVELS.index(rule.level) <= rank and rule.since <= minor}.values()
    replaced = {rule.replaces for rule in rules}
    return sorted((r for r in rules if r.name not in replaced), key=lambda r: (LEVELS.index(r.level), r.name))


def containers(spec: Spec) -> Iterator[Mapping[str, Any]]:
    """Yield a pod's init, regular and ephemeral containers."""
    for field in ("initContainers", "containers", "ephemeralContainers"):
        yield from spec.get(field) or ()


def _context(of: Mapping[str, Any]) -> Mapping[str, Any]:
    context: Mapping[str, Any] = of.get("securityContext") or {}
    return context


def _named(noun: str, names: Sequence[str]) -> str:
    quoted = ", ".join(f'"{name}"' for name in names)
    return f"{noun}{'s' if len(names) > 1 else ''} {quoted}"


def _offenders(spec: Spec, offends: Callable[[Mapping[str, Any]], bool]) -> list[str]:
    return [container["name"] for container in containers(spec) if offends(container)]


def _pod_and(spec: Spec, offends: Callable[[Mapping[str, Any]], bool]) -> str:
    """Name the pod and the containers that violate a rule, or return '' if none does."""
    who = ["pod"] if offends(spec) else []
    names = _offenders(spec, offends)
    return " and ".join([*who, *([_named("container", names)] if names else [])])


def _host_process(spec: Spec, _: Mapping[str, str]) -> str:
    who = _pod_and(spec, lambda of: bool((_context(of).get("windowsOptions") or {}).get("hostProcess")))
    return f"hostProcess ({who} must not set securityContext.windowsOptions.hostProcess=true)" if who else ""


def _host_namespaces(spec: Spec, _: Mapping[str, str]) -> str:
    shared = [f"{field}=true" for field in ("hostNetwork", "hostPID", "hostIPC") if spec.get(field)]
    return f"host namespaces ({', '.join(shared)})" if shared else ""


def _host_image(spec: Spec, _: Mapping[str, str]) -> str:
    """Check for the host image, which exposes as much of the node as a hostPath of `/`."""
    from windlass.plugin.interfaces.runtime import is_host_image  # noqa: PLC0415 - `privileged` needs no check

    names = _offenders(spec, lambda c: is_host_image(c.get("image") or ""))
    return f"host image ({_named('container', names)} must not use the node's file system as an image)" if names else ""


def _privileged(spec: Spec, _: Mapping[str, str]) -> str:
    names = _offenders(spec, lambda c: bool(_context(c).get("privileged")))
    return f"privileged ({_named('container', names)} must not set securityContext.privileged=true)" if names else ""


def _added(spec: Spec, allowed: frozenset[str]) -> str:
    """Describe the containers that add forbidden capabilities, or return '' if none does."""
    names = []
    extra = set()
    for container in containers(spec):
        beyond = set((_context(container).get("capabilities") or {}).get("add") or ()) - allowed
        if beyond:
            names.append(container["name"])
            extra |= beyond
    if not names:
        return ""
    listed = ", ".join(f'"{capability}"' for capability in sorted(extra))
    return f"{_named('container', names)} must not include {listed} in securityContext.capabilities.add"


def _capabilities_baseline(spec: Spec, _: Mapping[str, str]) -> str:
    added = _added(spec, DEFAULT_CAPABILITIES)
    return f"non-default capabilities ({added})" if added else ""


def _capabilities_restricted(spec: Spec, _: Mapping[str, str]) -> str:
    keep = _offenders(spec, lambda c: "ALL" not in ((_context(c).get("capabilities") or {}).get("drop") or ()))
    must = f'{_named("container", keep)} must set securityContext.capabilities.drop=["ALL"]' if keep else ""
    problems = [problem for problem in (must, _added(spec, frozenset({"NET_BIND_SERVICE"}))) if problem]
    return f"unrestricted capabilities ({'; '.join(problems)})" if problems else ""


def _volume_source(volume: Mapping[str, Any]) -> str:
    return next((field for field in volume if field != "name" and volume[field] is not None), "emptyDir")


def _host_path(spec: Spec, _: Mapping[str, str]) -> str:
    names = [volume["name"] for volume in spec.get("volumes") or () if _volume_source(volume) == "hostPath"]
    return f"hostPath volumes ({_named('volume', names)})" if names else ""


def _restricted_volumes(spec: Spec, _: Mapping[str, str]) -> str:
    sources = {v["name"]: _volume_source(v) for v in spec.get("volumes") or ()}
    forbidden = {name: source for name, source in sources.items() if source not in RESTRICTED_VOLUMES}
    if not forbidden:
        return ""
    verb = "use" if len(forbidden) > 1 else "uses"
    listed = ", ".join(f'"{source}"' for source in sorted(set(forbidden.values())))
    noun = "types" if len(set(forbidden.values())) > 1 else "type"
    return f"restricted volume types ({_named('volume', list(forbidden))} {verb} restricted volume {noun} {listed})"


def _host_ports(spec: Spec, _: Mapping[str, str]) -> str:
    ports = {c["name"]: [p["hostPort"] for p in c.get("ports") or () if p.get("hostPort")] for c in containers(spec)}
    names = [name for name, used in ports.items() if used]
    if not names:
        return ""
    used = sorted({port for found in ports.values() for port in found})
    verb = "use" if len(names) > 1 else "uses"
    noun = "hostPorts" if len(used) > 1 else "hostPort"
    return f"hostPort ({_named('container', names)} {verb} {noun} {', '.join(map(str, used))})"


def _action_hosts(container: Mapping[str, Any]) -> set[str]:
    probes = (container.get(field) for field in ("livenessProbe", "readinessProbe", "startupProbe"))
    hooks = ((container.get("lifecycle") or {}).get(field) for field in ("postStart", "preStop"))
    actions = (handler.get(kind) or {} for handler in (*probes, *hooks) if handler for kind in ("httpGet", "tcpSocket"))
    return {action["host"] for action in actions if action.get("host")}


def _probe_hosts(spec: Spec, _: Mapping[str, str]) -> str:
    """Check for probes and hooks that make the node connect to an address of the pod author's choice."""
    names = sorted(_offenders(spec, lambda c: bool(_action_hosts(c))))
    if not names:
        return ""
    hosts = sorted({host for container in containers(spec) for host in _action_hosts(container)})
    verb = "use" if len(names) > 1 else "uses"
    return f"probe or lifecycle host ({_named('container', names)} {verb} {_named('probe or lifecycle host', hosts)})"


def _apparmor(spec: Spec, annotations: Mapping[str, str]) -> str:
    forbidden = {
        f'{key}="{value}"'
        for key, value in annotations.items()
        if key.startswith(APPARMOR_PREFIX) and value != "runtime/default" and not value.startswith("localhost/")
    }
    who = _pod_and(spec, lambda of: (_context(of).get("appArmorProfile") or {}).get("type") == "Unconfined")
    problems = [f'{who} must not set AppArmor profile type to "Unconfined"'] if who else []
    if forbidden:
        problems.append(f"{'annotations' if len(forbidden) > 1 else 'annotation'} {', '.join(sorted(forbidden))}")
    noun = "profiles" if len(problems) > 1 or len(forbidden) > 1 else "profile"
    return f"forbidden AppArmor {noun} ({'; '.join(problems)})" if problems else ""


def _selinux(allowed: frozenset[str], spec: Spec, _: Mapping[str, str]) -> str:
    def options(of: Mapping[str, Any]) -> Mapping[str, Any]:
        found: Mapping[str, Any] = _context(of).get("seLinuxOptions") or {}
        return found

    def offends(of: Mapping[str, Any]) -> bool:
        chosen = options(of)
        return chosen.get("type", "") not in allowed or bool(chosen.get("user")) or bool(chosen.get("role"))

    who = _pod_and(spec, offends)
    if not who:
        return ""
    chosen = [options(of) for of in (spec, *containers(spec))]
    types = sorted({found["type"] for found in chosen if found.get("type", "") not in allowed})
    problems = [_named("type", types)] if types else []
    problems += [f"{field} may not be set" for field in ("user", "role") if any(found.get(field) for found in chosen)]
    return f"seLinuxOptions ({who} set forbidden securityContext.seLinuxOptions: {'; '.join(problems)})"


def _proc_mount(spec: Spec, _: Mapping[str, str]) -> str:
    names = _offenders(spec, lambda c: _context(c).get("procMount", "Default") != "Default")
    if not names:
        return ""
    return f'procMount ({_named("container", names)} must not set securityContext.procMount to "Unmasked")'


def _seccomp_type(of: Mapping[str, Any]) -> str:
    return str((_context(of).get("seccompProfile") or {}).get("type", ""))


def _seccomp_annotations(_: Spec, annotations: Mapping[str, str]) -> str:
    found = sorted(
        f'{key}="{value}"'
        for key, value in annotations.items()
        if key.startswith(SECCOMP_ANNOTATIONS) and value == "unconfined"
    )
    noun = "annotations" if len(found) > 1 else "annotation"
    return f"seccompProfile (forbidden {noun} {', '.join(found)})" if found else ""


def _seccomp_baseline(spec: Spec, _: Mapping[str, str]) -> str:
    who = _pod_and(spec, lambda of: _seccomp_type(of) == "Unconfined")
    return f'seccompProfile ({who} must not set securityContext.seccompProfile.type to "Unconfined")' if who else ""


def _seccomp_restricted(spec: Spec, annotations: Mapping[str, str]) -> str:
    unconfined = _seccomp_baseline(spec, annotations)
    if unconfined or _seccomp_type(spec):
        return unconfined
    names = _offenders(spec, lambda c: not _seccomp_type(c))
    wanted = 'securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost"'
    return f"seccompProfile (pod or {_named('container', names)} must set {wanted})" if names else ""


def _sysctls(minor: int, spec: Spec, _: Mapping[str, str]) -> str:
    safe = {name for since, names in SAFE_SYSCTLS.items() if since <= minor for name in names}
    names = sorted({sysctl["name"] for sysctl in _context(spec).get("sysctls") or ()} - safe)
    return f"forbidden sysctls ({', '.join(names)})" if names else ""


def _escalation(spec: Spec, _: Mapping[str, str]) -> str:
    names = _offenders(spec, lambda c: _context(c).get("allowPrivilegeEscalation") is not False)
    must = "must set securityContext.allowPrivilegeEscalation=false"
    return f"allowPrivilegeEscalation != false ({_named('container', names)} {must})" if names else ""


def _non_root(spec: Spec, _: Mapping[str, str]) -> str:
    explicit = _pod_and(spec, lambda of: _context(of).get("runAsNonRoot") is False)
    if explicit:
        return f"runAsNonRoot != true ({explicit} must not set securityContext.runAsNonRoot=false)"
    if _context(spec).get("runAsNonRoot"):
        return ""
    names = _offenders(spec, lambda c: not _context(c).get("runAsNonRoot"))
    must = "must set securityContext.runAsNonRoot=true"
    return f"runAsNonRoot != true (pod or {_named('container', names)} {must})" if names else ""


def _root_user(spec: Spec, _: Mapping[str, str]) -> str:
    who = _pod_and(spec, lambda of: _context(of).get("runAsUser") == 0)
    return f"runAsUser=0 ({who} must not set runAsUser=0)" if who else ""


def _with_host_users(check: Check, spec: Spec, annotations: Mapping[str, str]) -> str:
    """Skip a check for a pod in a user namespace. A node that cannot provide one does not start the pod."""
    return "" if spec.get("hostUsers") is False else check(spec, annotations)


RULES = (
    Rule("appArmorProfile", "baseline", _apparmor),
    Rule("capabilities_baseline", "baseline", _capabilities_baseline),
    Rule("hostImage", "baseline", _host_image),
    Rule("hostNamespaces", "baseline", _host_namespaces),
    Rule("hostPathVolumes", "baseline", _host_path),
    Rule("hostPorts", "baseline", _host_ports),
    Rule("hostProbesAndHostLifecycle", "baseline", _probe_hosts, since=34),
    Rule("privileged", "baseline", _privileged),
    Rule("procMount", "baseline", _proc_mount),
    Rule("procMount", "baseline", partial(_with_host_users, _proc_mount), since=35),
    Rule("seLinuxOptions", "baseline", partial(_selinux, SELINUX_TYPES)),
    Rule("seLinuxOptions", "baseline", partial(_selinux, SELINUX_TYPES | {"container_engine_t"}), since=31),
    Rule("seccompProfile_baseline", "baseline", _seccomp_annotations),
    Rule("seccompProfile_baseline", "baseline", _seccomp_baseline, since=19),
    *(Rule("sysctls", "baseline", partial(_sysctls, minor), since=minor) for minor in SAFE_SYSCTLS),
    Rule("windowsHostProcess", "baseline", _host_process),
    Rule("allowPrivilegeEscalation", "restricted", _escalation, since=8),
    Rule("capabilities_restricted", "restricted", _capabilities_restricted, "capabilities_baseline", since=22),
    Rule("procMount_restricted", "restricted", _proc_mount, "procMount", since=35),
    Rule("restrictedVolumes", "restricted", _restricted_volumes, "hostPathVolumes"),
    Rule("runAsNonRoot", "restricted", _non_root),
    Rule("runAsNonRoot", "restricted", partial(_with_host_users, _non_root), since=35),
    Rule("runAsUser", "restricted", _root_user, since=23),
    Rule("runAsUser", "restricted", partial(_with_host_users, _root_user), since=35),
    Rule("seccompProfile_restricted", "restricted", _seccomp_restricted, "seccompProfile_baseline", since=19),
)
