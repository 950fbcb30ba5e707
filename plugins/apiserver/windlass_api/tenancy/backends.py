"""The ingress connects from a node, which no isolation shuts out. So it must not be led into another namespace."""

from collections.abc import Iterator, Mapping

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import ObjView
from windlass.registry.commit import PendingWrite
from windlass_api.tenancy.hosts import INGRESSES
from windlass_api.tenancy.writers import may_write_in
from windlass_kinds.rules.ingress_hosts import SHARED_WITH, auth_host, backends_of, is_shared_with
from windlass_kinds.rules.isolation import HAS_USERS

ServiceKey = tuple[str, str]


def external_name(service: ObjView | None) -> str:
    """Return the DNS name that a Service stands for, or ''."""
    spec = (service or {}).get("spec") or {}
    return str(spec.get("externalName") or "") if spec.get("type") == "ExternalName" else ""


def adds_backend(write: PendingWrite) -> bool:
    """Return whether an Ingress refers to something that it did not refer to before a write."""
    new = write.new or {}
    old = write.old or {}
    return not _backend_names(new) <= _backend_names(old) or auth_host(new) not in ("", auth_host(old))


def foreign_backends(write: PendingWrite) -> Iterator[str]:
    """Yield a reason for each Service of another namespace that a write of an Ingress or a Service would publish."""
    reader = write.backend.reader
    stored = {
        "ingresses": {obj["metadata"]["name"]: obj for obj in reader.list(INGRESSES, write.namespace)},
        "services": {obj["metadata"]["name"]: obj for obj in reader.list("services", write.namespace)},
    }
    before = _reached(write, **stored)
    stored[write.kind.plural][write.name] = write.new or {}
    for namespace, name in sorted(_reached(write, **stored) - before):
        service = reader.get("services", namespace, name)
        if not may_write_in(write, namespace) and not (service and is_shared_with(service, write.namespace)):
            yield (
                f"an Ingress would lead to Service {namespace}/{name} of another namespace; to allow that, have "
                f"that Service annotated with {SHARED_WITH}={write.namespace}"
            )


def _reached(write: PendingWrite, ingresses: Mapping[str, ObjView], services: Mapping[str, ObjView]) -> set[ServiceKey]:
    """Return the Services of other namespaces that a namespace's Ingresses lead to."""
    found = set()
    for ingress in ingresses.values():
        for name in _backend_names(ingress):
            found.add(_follow((write.namespace, name), write.namespace, services))
        # Its response is not passed on, and a common authentication service is the usual case.
        auth = _follow(_service_named(auth_host(ingress)), write.namespace, services)
        if auth and HAS_USERS in labels_of(write.backend.reader.get("namespaces", "", auth[0]) or {}):
            found.add(auth)
    return {key for key in found if key}


def _follow(key: ServiceKey | None, namespace: str, services: Mapping[str, ObjView]) -> ServiceKey | None:
    """Follow a namespace's ExternalName Services, and return the first Service that is not its own."""
    seen = set()
    while key and key[0] == namespace:
        if key in seen:
            return None
        seen.add(key)
        key = _service_named(external_name(services.get(key[1])))
    return key


def _service_named(host: str) -> ServiceKey | None:
    """Return the Service of a name such as `web.shop.svc`, in any cluster domain, also with a pod's name in front."""
    labels = host.lower().split(".")
    for index in range(2, len(labels)):
        if labels[index] == "svc":
            return labels[index - 1], labels[index - 2]
    return None


def _backend_names(ingress: ObjView) -> set[str]:
    return {backend["name"] for backend in backends_of(ingress)}
