"""Keeps the guards of an owned namespace in effect. It applies to all writers, since an owner can act as accounts."""

from windlass import AdmissionRequest, ForbiddenError, ObjView
from windlass_kinds.objects.access import HAS_USERS
from windlass_users.patterns.guards import GUARDS, is_guarded
from windlass_users.patterns.records import is_administrator, owner_of

COMPOSE_NETWORK = "external.network.compose.windlass.dev/"
"""The prefix of the labels with which an administrator joins namespaces to a network of Compose."""
WITHOUT_USERS = {"key": HAS_USERS, "operator": "DoesNotExist"}


class ContentAdmission:
    """The admission plugin."""

    name = "WindlassPatternGuards"
    admits = ()
    validates = ("pods", "resourcequotas/status", *GUARDS)

    def admit(self, request: AdmissionRequest) -> None:
        """Do nothing: this plugin only validates."""

    def validate(self, request: AdmissionRequest) -> None:
        """Reject a pod while a guard is missing, a change to a guard, and a NetworkPolicy that ends the isolation."""
        if request.resource == "pods" and request.operation != "CREATE":
            return
        if not owner_of(request.reader.get("namespaces", "", request.namespace)):
            return
        if request.resource == "pods":
            if not is_guarded(request.reader, request.namespace):
                reason = f"namespace {request.namespace} has no quota or isolation yet; try again in a minute"
                raise ForbiddenError(f'pods "{request.name}" is forbidden: {reason}')
            return
        if is_administrator(request):
            return
        resource = f"{request.resource}.{request.group}".removesuffix(".")
        forbidden = f'{resource} "{request.name}" is forbidden'
        if request.name == GUARDS[resource]:
            raise ForbiddenError(f"{forbidden}: it guards the namespace, so only an administrator can change it")
        if request.resource == "networkpolicies" and request.obj is not None:
            rules = request.obj["spec"].get("ingress") or ()
            if not all(_keeps_isolation(rule, request.namespace) for rule in rules):
                raise ForbiddenError(
                    f"{forbidden}: it would end the isolation of namespace {request.namespace}; "
                    "a rule that admits other namespaces or addresses must list single ports"
                )


def _keeps_isolation(rule: ObjView, namespace: str) -> bool:
    """Return whether an ingress rule publishes single ports, as a Service can, or admits no other user's pods."""
    ports = rule.get("ports")
    if ports and all("port" in port and "endPort" not in port for port in ports):
        return True
    peers = rule.get("from")
    return bool(peers) and all(_is_trusted(peer, namespace) for peer in peers or ())


def _is_trusted(peer: ObjView, namespace: str) -> bool:
    if "ipBlock" in peer:
        return False
    selector = peer.get("namespaceSelector")
    if selector is None:
        return True
    labels = selector.get("matchLabels") or {}
    if labels.get("kubernetes.io/metadata.name") == namespace:
        return True
    if any(key.startswith(COMPOSE_NETWORK) for key in labels):
        return True
    # Compose admits the members of an external network like this.
    members = (peer.get("podSelector") or {}).get("matchLabels") or {}
    is_external_network = any(key.startswith(COMPOSE_NETWORK) for key in members)
    return is_external_network and WITHOUT_USERS in (selector.get("matchExpressions") or ())
