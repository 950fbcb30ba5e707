"""PodSecurity: enforce the Pod Security Standard that a namespace's labels select.

The labels are `pod-security.kubernetes.io/enforce|audit|warn: privileged|baseline|restricted`, each with an optional
`-version: latest|v1.N`. The plugin's configuration provides the defaults. Workload templates only cause warnings; their
pods are rejected. A version selects the rules of that release of Kubernetes.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, ClassVar

from windlass import AdmissionRequest, Attributes
from windlass.apimachinery.names import HOST_ADDRESS, HOST_DEVICES
from windlass.errors import ErrorDetails, FieldError, ForbiddenError, InvalidError
from windlass.kinds import invalid
from windlass.logs import get_logger
from windlass.objects import annotations_of, is_being_deleted, labels_of
from windlass_admission.pod_security.levels import LEVELS, MODES, VERSION
from windlass_admission.pod_security.standards import LATEST, containers, violations
from windlass_kinds.objects.access import HAS_USERS
from windlass_kinds.objects.docker_volumes import REQUEST

PREFIX = "pod-security.kubernetes.io/"
TEMPLATES = {
    ("", "replicationcontrollers"),
    ("", "podtemplates"),
    ("apps", "replicasets"),
    ("apps", "deployments"),
    ("apps", "statefulsets"),
    ("apps", "daemonsets"),
    ("batch", "jobs"),
    ("batch", "cronjobs"),
}
NAMED_PODS = 10
"""How many violating pods are named in the warning about a namespace's new level."""
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Policy:
    """A level and its version, such as `restricted:latest`."""

    level: str = "privileged"
    version: str = "latest"

    def __str__(self) -> str:
        return f"{self.level}:{self.version}"

    def violations_of(self, pod: Mapping[str, Any]) -> str:
        """Return the violations of a pod or a template, or '' if there are none."""
        if self.level == "privileged":
            return ""
        annotations = annotations_of(pod)
        minor = LATEST if self.version == "latest" else int(self.version.removeprefix("v1."))
        return ", ".join(violations(pod.get("spec") or {}, annotations, self.level, minor))


PRIVILEGED = Policy()
BASELINE = Policy("baseline")


@dataclass(frozen=True, slots=True)
class Exemptions:
    """The namespaces, users and runtime classes that are exempt."""

    namespaces: frozenset[str] = frozenset()
    usernames: frozenset[str] = frozenset()
    runtime_classes: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class PodSecurity:
    """Rejects pods by the `enforce` level of their namespace, warns by `warn`, logs by `audit`."""

    defaults: Mapping[str, Policy] = field(default_factory=dict)
    exemptions: Exemptions = Exemptions()
    name: ClassVar[str] = "PodSecurity"
    keeps_schema: ClassVar[bool] = True
    validates_connect: ClassVar[bool] = True
    admits: ClassVar[Sequence[str]] = (
        "services",
        "services/status",
        "persistentvolumeclaims",
        "persistentvolumeclaims/status",
    )
    validates: ClassVar[Sequence[str]] = (
        "namespaces",
        "pods",
        "pods/ephemeralcontainers",
        *(f"{plural}.{group}".rstrip(".") for group, plural in TEMPLATES),
    )

    def admit(self, request: AdmissionRequest) -> None:
        """Remove the annotations that would give a namespace more of the nodes than its pods can have."""
        if (request.group, request.resource) == ("", "persistentvolumeclaims"):
            self._admit_claim(request)
        else:
            self._admit_service(request)

    def _admit_claim(self, request: AdmissionRequest) -> None:
        """Keep a claim away from the nodes' Docker volumes where a pod could not have a `hostPath`."""
        claim = request.obj
        if claim is None or self._exempt(request, {}):
            return
        if annotations_of(claim).get(REQUEST) in (None, annotations_of(request.old or {}).get(REQUEST)):
            return
        enforced = self.policy(_namespace_labels(request), "enforce")
        if enforced.level == "privileged":
            return
        del claim["metadata"]["annotations"][REQUEST]
        if request.old is None and not (claim.get("spec") or {}).get("volumeName") and _has_docker_nodes(request):
            request.warnings.append(f'the claim gets no Docker volume: PodSecurity "{enforced}" forbids host paths')

    def _admit_service(self, request: AdmissionRequest) -> None:
        """Keep a Service off the nodes' own ports where a pod could not have a `hostPort`."""
        service = request.obj
        if (request.group, request.resource) != ("", "services") or service is None:
            return
        if HOST_ADDRESS not in annotations_of(service) or self._exempt(request, {}):
            return
        enforced = self.policy(_namespace_labels(request), "enforce")
        if enforced.level != "privileged":
            del service["metadata"]["annotations"][HOST_ADDRESS]
            request.warnings.append(
                f'the annotation {HOST_ADDRESS} is removed: PodSecurity "{enforced}" forbids host ports'
            )

    def validate(self, request: AdmissionRequest) -> None:
        """Raise ForbiddenError for a pod below its namespace's level, InvalidError for labels that name no level."""
        if request.obj is None:
            return
        what = (request.group, request.resource)
        if request.operation == "CONNECT":
            self._check_entry(request)
        elif what == ("", "namespaces") and not request.subresource:
            self._check_namespace(request, request.obj)
        elif what == ("", "pods") and _needs_check(request):
            self._check_pod(request, request.obj)
        elif what in TEMPLATES and not request.subresource:
            self._check_template(request, request.obj)

    def policy(self, labels: Mapping[str, str], mode: str) -> Policy:
        """Return a namespace's policy for one mode. As in Kubernetes, an invalid level means the strictest one."""
        default = self._default(labels, mode)
        if PREFIX + mode not in labels and f"{PREFIX}{mode}-version" not in labels:
            return default
        level = labels.get(PREFIX + mode, default.level)
        version = labels.get(f"{PREFIX}{mode}-version", default.version)
        return Policy(level if level in LEVELS else LEVELS[-1], version if VERSION.fullmatch(version) else "latest")

    def _default(self, labels: Mapping[str, str], mode: str) -> Policy:
        """Return the configured policy, which is at least `baseline` in a user's namespace.

        Without a `warn` label, a stricter `enforce` label also warns.
        """
        configured = self.defaults.get(mode, PRIVILEGED)
        if mode == "enforce" and HAS_USERS in labels and configured.level == "privileged":
            return BASELINE
        has_level = PREFIX + "enforce" in labels or HAS_USERS in labels
        if mode == "warn" and has_level and PREFIX + "warn" not in labels:
            return max(configured, self.policy(labels, "enforce"), key=lambda policy: LEVELS.index(policy.level))
        return configured

    def _exempt(self, request: AdmissionRequest, spec: Mapping[str, Any]) -> bool:
        return (
            request.namespace in self.exemptions.namespaces
            or request.user.name in self.exemptions.usernames
            or spec.get("runtimeClassName") in self.exemptions.runtime_classes
        )

    def _check_pod(self, request: AdmissionRequest, pod: Mapping[str, Any]) -> None:
        if self._exempt(request, pod.get("spec") or {}):
            return
        labels = _namespace_labels(request)
        enforced = self.policy(labels, "enforce")
        if violated := enforced.violations_of(pod):
            raise ForbiddenError(f'pods "{request.name}" is forbidden: violates PodSecurity "{enforced}": {violated}')
        self._warn_and_audit(request, labels, pod)

    def _check_entry(self, request: AdmissionRequest) -> None:
        """Keep a namespace's users out of a pod that predates its level, and would make them root on the node."""
        if request.resource != "pods" or request.subresource not in ("exec", "attach"):
            return
        labels = _namespace_labels(request)
        if HAS_USERS not in labels or self.policy(labels, "enforce").level == "privileged":
            return
        pod = request.reader.get("pods", request.namespace, request.name) or {}
        violated = BASELINE.violations_of(pod)
        if not violated or self._exempt(request, pod.get("spec") or {}):
            return
        everywhere = Attributes(request.user, "create", "", "v1", "pods", request.subresource)
        if request.authorize and not request.authorize(everywhere).allowed:
            raise ForbiddenError(
                f'pods "{request.name}" is forbidden: only a user with cluster-wide rights may enter a pod that '
                f'violates PodSecurity "baseline": {violated}'
            )

    def _check_template(self, request: AdmissionRequest, obj: Mapping[str, Any]) -> None:
        template = _template(obj)
        if template and not self._exempt(request, template.get("spec") or {}):
            self._warn_and_audit(request, _namespace_labels(request), template)

    def _warn_and_audit(self, request: AdmissionRequest, labels: Mapping[str, str], pod: Mapping[str, Any]) -> None:
        """Warn the user and log the violations of the modes `warn` and `audit`."""
        warned = self.policy(labels, "warn")
        audited = self.policy(labels, "audit")
        if violated := warned.violations_of(pod):
            request.warnings.append(f'would violate PodSecurity "{warned}": {violated}')
        if violated := audited.violations_of(pod):
            log.info(
                "pod_security_audit",
                policy=str(audited),
                resource=request.resource,
                namespace=request.namespace,
                name=request.name,
                user=request.user.name,
                violations=violated,
            )

    def _check_namespace(self, request: AdmissionRequest, namespace: Mapping[str, Any]) -> None:
        labels = labels_of(namespace)
        errors = list(_label_errors(labels))
        if errors and not is_being_deleted(namespace):
            text = ", ".join(f"{error.field}: {error.message}" for error in errors)
            details = ErrorDetails(kind="Namespace", name=request.name, causes=errors)
            raise InvalidError(f'Namespace "{request.name}" is invalid: {text}', details=details)
        before = labels_of(request.old or {})
        enforced = self.policy(labels, "enforce")
        exempt = request.name in self.exemptions.namespaces
        if request.old is None or exempt or enforced == self.policy(before, "enforce"):
            return
        violated = [pod for pod in request.reader.list("pods", request.name) if enforced.violations_of(pod)]
        if violated:
            request.warnings += _warnings_of(request.name, enforced, violated)
        if enforced.level != "privileged":
            request.warnings += _host_port_warnings(request.reader.list("services", request.name))


def _has_docker_nodes(request: AdmissionRequest) -> bool:
    infos = ((node.get("status") or {}).get("nodeInfo") or {} for node in request.reader.list("nodes", ""))
    return any(info.get("containerRuntimeVersion", "").startswith("docker:") for info in infos)


def _warnings_of(namespace: str, enforced: Policy, pods: Sequence[Mapping[str, Any]]) -> list[str]:
    first = f'existing pods in namespace "{namespace}" violate the new PodSecurity enforce level "{enforced}"'
    named = [f"{pod['metadata']['name']}: {enforced.violations_of(pod)}" for pod in pods[:NAMED_PODS]]
    rest = len(pods) - len(named)
    return [first, *named, *([f"and {rest} more pods"] if rest else [])]


def _host_port_warnings(services: Sequence[Mapping[str, Any]]) -> list[str]:
    names = [service["metadata"]["name"] for service in services if HOST_ADDRESS in annotations_of(service)]
    return [f"service {name} loses its ports on the nodes when it is next updated" for name in names[:NAMED_PODS]]


def _needs_check(request: AdmissionRequest) -> bool:
    """Return whether a write must be checked: it creates a pod, adds a container or changes an image, as in Kubernetes.

    So must one that turns a pod's hostPath volumes into devices.
    """
    if request.subresource:
        return request.subresource == "ephemeralcontainers"
    devices, earlier = (annotations_of(pod or {}).get(HOST_DEVICES) for pod in (request.obj, request.old))
    return request.operation == "CREATE" or devices != earlier or _images(request.obj) != _images(request.old)


def _images(pod: Mapping[str, Any] | None) -> list[str]:
    return [container.get("image", "") for container in containers((pod or {}).get("spec") or {})]


def _template(obj: Mapping[str, Any]) -> Mapping[str, Any] | None:
    spec = obj.get("spec") or obj
    found: Mapping[str, Any] | None = (spec.get("jobTemplate") or {"spec": spec})["spec"].get("template")
    return found


def _namespace_labels(request: AdmissionRequest) -> Mapping[str, str]:
    namespace = request.reader.get("namespaces", "", request.namespace)
    return labels_of(namespace or {})


def _label_errors(labels: Mapping[str, str]) -> Iterator[FieldError]:
    for mode in MODES:
        level = labels.get(PREFIX + mode)
        version = labels.get(f"{PREFIX}{mode}-version")
        if level is not None and level not in LEVELS:
            message = f"must be one of {', '.join(LEVELS)}"
            yield invalid(f"metadata.labels[{PREFIX}{mode}]", level, message)
        if version is not None and not VERSION.fullmatch(version):
            message = 'must be "latest" or "v1.x"'
            yield invalid(f"metadata.labels[{PREFIX}{mode}-version]", version, message)
