"""Ingresses without a controller, a backend or a certificate."""

from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress

from windlass import Obj, ObjView
from windlass.apis.resources import INGRESSCLASSES, SECRETS, SERVICES
from windlass.objects import annotations_of
from windlass_diagnosis.checks import contests
from windlass_diagnosis.checks.ingress_access import blocked_by_policy, shared_host
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import ClusterReader, UnreadableError, time_of
from windlass_diagnosis.wording import did_you_mean, event_line, listed
from windlass_kinds.objects.access import backends_of

CREATION_SECONDS = 5.0
"""The Service or the Secret may come later in the same manifest."""
ADDRESS_SECONDS = 20.0
ISSUING_SECONDS = 300.0
ISSUER_ANNOTATIONS = ("windlass.dev/tls-acme", "cert-manager.io/cluster-issuer", "cert-manager.io/issuer")
REJECTIONS = (
    "UnsupportedAnnotation",
    "InvalidAnnotation",
    "Refused",
    "InvalidHost",
    "InvalidPath",
    "UnsupportedBackend",
)
"""Events about the Ingress itself, which only a change of it can resolve."""
IS_DEFAULT = "ingressclass.kubernetes.io/is-default-class"
START = "Start the ingress controller with `windlass up --ingress`."


async def examine(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Finding]:
    """Yield what keeps an Ingress from serving its hosts."""
    if not _has_address(ingress):
        yield Pending("no address")
    async for problem in shared_host(ingress, cluster):
        yield problem
    for step in (_controller, _second_controller, _backends, blocked_by_policy, _certificates, _rejected_parts):
        with suppress(UnreadableError):  # a viewer may not read Secrets, but should get the other results
            async for problem in step(ingress, cluster):
                yield problem if cluster.age(ingress) >= CREATION_SECONDS else Pending(problem.cause)


def _has_address(ingress: ObjView) -> bool:
    return bool(ingress.get("status", {}).get("loadBalancer", {}).get("ingress"))


async def _controller(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    if not _has_address(ingress):
        for problem in class_problems(ingress, await cluster.find(INGRESSCLASSES), cluster.age(ingress)):
            yield problem


async def _second_controller(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    event = await contests.current_event(ingress, cluster)
    if event and time_of(event) >= _last_edit(ingress):
        cause = "Two ingress controllers serve it, and its status has the other one's address."
        fix = "Set `ingressClassName`, and give each controller a class of its own."
        yield Problem("TwoIngressControllers", cause, fix, [event_line(event)], severity="warning")


def _last_edit(ingress: ObjView) -> str:
    writes = [entry for entry in ingress["metadata"].get("managedFields") or () if not entry.get("subresource")]
    return str(max((entry.get("time", "") for entry in writes), default=""))


def class_problems(ingress: ObjView, classes: Sequence[ObjView], age: float) -> Iterator[Problem]:
    """Explain an Ingress without an address. Pure."""
    names = [ingress_class["metadata"]["name"] for ingress_class in classes]
    defaults = [ingress_class for ingress_class in classes if annotations_of(ingress_class).get(IS_DEFAULT) == "true"]
    default = defaults[0]["metadata"]["name"] if defaults else ""
    name = (
        ingress["spec"].get("ingressClassName") or annotations_of(ingress).get("kubernetes.io/ingress.class") or default
    )
    evidence = [f"IngressClasses in this cluster: {listed(names) or 'none'}"]
    if not classes:
        yield Problem("NoIngressController", "The cluster has no ingress controller.", START, evidence)
    elif name not in names:
        cause = (
            f'IngressClass "{name}" does not exist.' if name else "It names no IngressClass, and none is the default."
        )
        yield Problem("MissingIngressClass", cause, f"Set `ingressClassName` to one of: {listed(names)}.", evidence)
    elif age > ADDRESS_SECONDS:
        cause = f'No controller of IngressClass "{name}" has given it an address.'
        yield Problem("NoIngressController", cause, START, evidence, severity="warning")


async def _backends(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    namespace = ingress["metadata"]["namespace"]
    for backend in backends_of(ingress):
        name = backend["name"]
        wanted = backend["port"].get("name") or backend["port"].get("number")
        service = await cluster.get(SERVICES, name, namespace)
        if service is None:
            others = [other["metadata"]["name"] for other in await cluster.find(SERVICES, namespace)]
            cause = f'Its backend, Service "{name}", does not exist in namespace {namespace}.'
            fix = f"{did_you_mean(name, others)}Correct the name, or create the Service with `windlass apply`."
            yield Problem("MissingBackend", cause, fix, [f"Services in the namespace: {listed(others) or 'none'}"])
            continue
        ports = service["spec"].get("ports") or ()
        if (
            ports
            and service["spec"].get("type") != "ExternalName"
            and not any(wanted in (port["port"], port.get("name")) for port in ports)
        ):
            evidence = [f"ports of Service {name}: {listed(port['port'] for port in ports)}"]
            fix = "Set the backend's `port` to a `port` of the Service, not to its `targetPort`."
            yield Problem("MissingBackendPort", f'Its backend, Service "{name}", has no port {wanted}.', fix, evidence)


async def _certificates(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    for entry in ingress["spec"].get("tls") or ():
        name = entry.get("secretName")
        secret = await cluster.get(SECRETS, name, ingress["metadata"]["namespace"]) if name else None
        if not name or (secret and all(secret.get("data", {}).get(key) for key in ("tls.crt", "tls.key"))):
            continue
        events = await cluster.warnings(ingress, "CertificateFailed", "CertificateSkipped", "AcmeNotConfigured")
        is_ordered = any(key in annotations_of(ingress) for key in ISSUER_ANNOTATIONS)
        if is_ordered and not events and cluster.age(ingress) < ISSUING_SECONDS:
            continue
        fault = "lacks tls.crt or tls.key" if secret else "does not exist"
        cause = f'The Secret "{name}" for its certificate {fault}.'
        hosts = listed(entry.get("hosts") or ()) or "its hosts"
        evidence = [*map(event_line, events[:1]), f"clients of {hosts} get a certificate that they do not trust"]
        create = "Correct `secretName`, or create a Secret of type kubernetes.io/tls with `tls.crt` and `tls.key`."
        yield Problem(
            "MissingCertificate", cause, "Fix what keeps it from being issued." if is_ordered else create, evidence
        )


async def _rejected_parts(ingress: Obj, cluster: ClusterReader) -> AsyncIterator[Problem]:
    """Repeat the controller's events. They outlast their cause, so only those since the last change count."""
    changed = _last_edit(ingress)
    for event in await cluster.warnings(ingress, *REJECTIONS):
        if time_of(event) >= changed:
            is_partial = "is ignored" in event.get("message", "") or "; using" in event.get("message", "")
            cause = "The ingress controller " + ("ignores a setting." if is_partial else "does not serve all of it.")
            fix = "Correct or remove what the event names."
            yield Problem(
                event["reason"], cause, fix, [event_line(event)], severity="warning" if is_partial else "error"
            )
