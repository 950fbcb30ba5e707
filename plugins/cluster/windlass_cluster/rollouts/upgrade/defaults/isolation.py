"""Checks the connections that the isolation of users' namespaces would stop.

A client is a running pod whose specification or ConfigMaps name a server's address, or whose connection to a server
this machine tracks.
"""

import json
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL
from windlass.apimachinery.selectors import from_labels
from windlass.apimachinery.types import Obj
from windlass_cluster.rollouts.upgrade.defaults.flows import answered_flows
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, is_accepted, name_objects
from windlass_kinds.rules.isolation import (
    CREATED_FOR,
    HAS_USERS,
    ISOLATION_POLICY,
    account_namespaces,
    has_own_policy,
    is_writers_binding,
    isolation_of,
)
from windlass_kinds.rules.policy_peers import all_pod_peers

NAMESPACES = "/api/v1/namespaces"
POLICIES = "/apis/networking.k8s.io/v1/networkpolicies"
RBAC = "/apis/rbac.authorization.k8s.io/v1"


def find(survey: Survey) -> Iterator[str]:
    """Yield the pods that would lose a server in a user's namespace."""
    if survey.cluster.joined:
        return
    of_users = namespaces_of_users(survey)
    senders: dict[str, set[str]] = defaultdict(set)
    for flow in answered_flows() if of_users else ():
        senders[flow.receiver.address].add(flow.sender.address)
    for name, namespace in of_users.items():
        policies = [policy for policy in survey.everything(POLICIES) if _namespace(policy) == name]
        earlier = next((policy for policy in policies if policy["metadata"]["name"] == ISOLATION_POLICY), None)
        if earlier is not None and isolation_of(earlier):
            yield from _lost_neighbours(survey, name, [policy for policy in policies if policy is not earlier])
        elif earlier is None and HAS_USERS not in labels_of(namespace) and not is_accepted(namespace):
            yield from _lost_clients(survey, namespace, policies, set(of_users), senders)
        yield from _lost_networks(survey, namespace)


def namespaces_of_users(survey: Survey) -> dict[str, Obj]:
    """Return by name the namespaces that `users add` created, or gave to a user who may do more than read."""
    bindings = survey.everything(f"{RBAC}/rolebindings")
    granted = {_namespace(binding) for binding in bindings if is_writers_binding(binding)}
    return {
        namespace["metadata"]["name"]: namespace
        for namespace in survey.everything(NAMESPACES)
        if namespace["metadata"]["name"] in granted or {CREATED_FOR, HAS_USERS} & labels_of(namespace).keys()
    }


def _namespace(obj: Obj) -> str:
    return str(obj["metadata"]["namespace"])


def _running(survey: Survey) -> list[Obj]:
    """Return the pods with an address of their own."""
    pods = survey.everything("/api/v1/pods")
    return [pod for pod in pods if pod["status"].get("phase") == "Running" and not pod["spec"].get("hostNetwork")]


def _addresses(*pods: Obj) -> list[str]:
    return [entry["ip"] for pod in pods for entry in pod["status"].get("podIPs") or ()]


def _lost_clients(
    survey: Survey, namespace: Obj, policies: list[Obj], of_users: set[str], senders: Mapping[str, set[str]]
) -> Iterator[str]:
    """`senders` has the addresses that have connected to each address."""
    name = namespace["metadata"]["name"]
    servers = [pod for pod in _running(survey) if _namespace(pod) == name and not has_own_policy(pod, policies)]
    if not servers:
        return
    others = [pod for pod in _running(survey) if _namespace(pod) != name and not is_accepted(pod)]
    if CREATED_FOR in labels_of(namespace):
        add_ons = account_namespaces(survey.everything(f"{RBAC}/clusterrolebindings")) - of_users
        shut_out = [pod for pod in others if _namespace(pod) not in add_ons]
    else:
        shut_out = [pod for pod in others if _namespace(pod) in of_users]
    address = _address_pattern(survey, name, servers)
    connected = {sender for server in _addresses(*servers) for sender in senders.get(server, ())}
    clients = [
        pod
        for pod in shut_out
        if connected.intersection(_addresses(pod)) or address.search(_configuration(survey, pod))
    ]
    if clients:
        yield (
            f"namespace {name} of a user would be isolated, but {name_objects('pod', clients)} uses one of its "
            "servers. Admit the clients with a NetworkPolicy there, which must also list the server's clients in "
            f"{name} and outside the cluster. Or leave the namespace open with `kubectl label namespace {name} "
            f"{HAS_USERS}=true`, or accept that with {how_to_accept('namespace', namespace)}"
        )


def _lost_networks(survey: Survey, namespace: Obj) -> Iterator[str]:
    """Yield the external networks of Compose projects through which a user's pods reach another namespace."""
    if is_accepted(namespace):
        return
    name = namespace["metadata"]["name"]
    elsewhere = [policy for policy in survey.everything(POLICIES) if _namespace(policy) != name]
    networks = {peer.open_network for policy in elsewhere for peer in all_pod_peers(policy)}
    joined = {label for pod in _running(survey) if _namespace(pod) == name for label in labels_of(pod)}
    for label in sorted((networks & joined) - labels_of(namespace).keys()):
        yield (
            f"the pods of a user in namespace {name} would no longer reach other namespaces through the Compose "
            f"network {label.rpartition('/')[2]}. Allow it with `kubectl label namespace {name} {label}=true`, or "
            f"accept that with {how_to_accept('namespace', namespace)}"
        )


def _address_pattern(survey: Survey, namespace: str, servers: list[Obj]) -> re.Pattern[str]:
    """Return a pattern for the names and addresses at which other namespaces reach some pods."""
    addresses = _addresses(*servers)
    for service in survey.everything("/api/v1/services"):
        selector = service["spec"].get("selector") if _namespace(service) == namespace else None
        if selector and any(from_labels(selector).matches(labels_of(pod)) for pod in servers):
            addresses.append(f"{service['metadata']['name']}.{namespace}")
            addresses += [address for address in service["spec"].get("clusterIPs") or () if address != "None"]
    alternatives = "|".join(map(re.escape, addresses)) or "(?!)"
    return re.compile(rf"(?<![\w-])(?:{alternatives})(?:\.svc\b|(?![\w-]|\.\w))")


def _configuration(survey: Survey, pod: Obj) -> str:
    """Return a pod's specification, with the ConfigMaps and the ExternalName Services that it names."""
    text = json.dumps(pod["spec"])
    for config_map in survey.everything("/api/v1/configmaps"):
        if _namespace(config_map) == _namespace(pod) and f'"{config_map["metadata"]["name"]}"' in text:
            text += " ".join(["", *(config_map.get("data") or {}).values()])
    for service in survey.everything("/api/v1/services"):
        target = service["spec"].get("externalName") if _namespace(service) == _namespace(pod) else None
        if target and re.search(rf"\b{service['metadata']['name']}\b", text):
            text += f" {target}"
    return text


def _lost_neighbours(survey: Survey, namespace: str, policies: list[Obj]) -> Iterator[str]:
    """Yield the policies that relied on the earlier isolation to admit their namespace's own pods."""
    pods = [pod for pod in _running(survey) if _namespace(pod) == namespace]
    admitting = [policy for policy in policies if _admits_namespace(policy)]
    closed = [pod for pod in pods if not has_own_policy(pod, admitting)] if len(pods) > 1 else []
    for policy in policies:
        # A Compose project's policies admit the members of its networks.
        if COMPOSE_PROJECT_LABEL in labels_of(policy) or is_accepted(policy):
            continue
        if any(has_own_policy(pod, [policy]) for pod in closed):
            yield (
                f"the pods that {name_objects('networkpolicy', [policy])} selects would admit only what it lists, and "
                "no longer their whole namespace. Add the rule `from: [{podSelector: {}}]` to it, or accept that with "
                f"{how_to_accept('networkpolicy', policy)}"
            )


def _admits_namespace(policy: Obj) -> bool:
    """Return whether a policy has a rule for all pods of its namespace."""
    for rule in policy["spec"].get("ingress") or ():
        peers = rule.get("from") or [{}]
        if not rule.get("ports") and any(not any(peer.values()) for peer in peers):
            return True
    return False
