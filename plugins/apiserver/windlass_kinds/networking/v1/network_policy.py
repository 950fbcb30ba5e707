"""NetworkPolicies."""

import ipaddress

from windlass.apimachinery import names
from windlass.apimachinery.checks import port_or_name
from windlass.apimachinery.field_errors import forbidden, invalid, invalid_each, required
from windlass.apimachinery.schema import Int, IntOrString, ListOf, Nested, ObjectSchema, Str
from windlass.apimachinery.scheme import Column, Strategy
from windlass.apimachinery.selectors import describe_label_selector
from windlass.apimachinery.table import AGE
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.builtin import builtin_kind
from windlass.apis.meta.v1 import ApiObject, LabelSelector
from windlass.apis.meta.validation import validate_label_selector
from windlass.apis.resources import NETWORKPOLICIES
from windlass.errors import FieldError
from windlass_kinds.addresses import address_warnings, validate_cidr

INGRESS = "Ingress"
EGRESS = "Egress"
MAX_POD_REFERENCES = 500
MAX_EXCEPTIONS = 2000
"""Each one splits its block into up to 128 networks."""


class NetworkPolicyPort(ObjectSchema):
    """A port or port range."""

    end_port = Int("Last port of the range that starts at `port`, inclusive.")
    port = IntOrString("Number or name of the port. If unset, all ports match.", checks=(port_or_name,))
    protocol = Str("Transport protocol: TCP, UDP or SCTP.", default="TCP", enum=("TCP", "UDP", "SCTP"))


class IPBlock(ObjectSchema):
    """A range of IP addresses, with optional exceptions."""

    cidr = Str("IP range in CIDR notation, such as `192.0.2.0/24`.", required=True)
    except_ = ListOf("CIDR ranges within `cidr` to exclude.", Str("One entry."), data_key="except", list_type="atomic")


class NetworkPolicyPeer(ObjectSchema):
    """The source or destination of allowed traffic: selected pods or an IP range."""

    ip_block = Nested("Range of IP addresses. Cannot be combined with the selectors.", IPBlock)
    namespace_selector = Nested(
        "Selects namespaces by label. All their pods match, unless `podSelector` restricts them.", LabelSelector
    )
    pod_selector = Nested(
        "Selects pods by label. Without `namespaceSelector`, it applies to the policy's namespace.", LabelSelector
    )


class NetworkPolicyIngressRule(ObjectSchema):
    """Allows incoming traffic that matches both `from` and `ports`."""

    from_ = ListOf(
        "Allowed sources. If empty, all sources are allowed.", NetworkPolicyPeer, data_key="from", list_type="atomic"
    )
    ports = ListOf("Allowed destination ports. If empty, all ports are allowed.", NetworkPolicyPort, list_type="atomic")


class NetworkPolicyEgressRule(ObjectSchema):
    """Allows outgoing traffic that matches both `to` and `ports`."""

    ports = ListOf("Allowed destination ports. If empty, all ports are allowed.", NetworkPolicyPort, list_type="atomic")
    to = ListOf("Allowed destinations. If empty, all destinations are allowed.", NetworkPolicyPeer, list_type="atomic")


class NetworkPolicySpec(ObjectSchema):
    """The pods that a NetworkPolicy applies to, and the traffic that it allows."""

    egress = ListOf(
        "Rules that allow outgoing traffic from the selected pods.", NetworkPolicyEgressRule, list_type="atomic"
    )
    ingress = ListOf(
        "Rules that allow incoming traffic to the selected pods.", NetworkPolicyIngressRule, list_type="atomic"
    )
    pod_selector = Nested(
        "Selects the pods that the policy applies to. An empty selector matches all pods in the namespace.",
        LabelSelector,
        default={},
    )
    policy_types = ListOf(
        "Directions in which the pods are isolated: Ingress, Egress or both. Traffic that no policy allows is blocked.",
        Str("Ingress or Egress.", required=True, enum=(INGRESS, EGRESS)),
        list_type="atomic",
    )


class NetworkPolicy(ApiObject):
    """Restricts the network traffic of the selected pods.

    Policies are additive: traffic passes if any of them allows it.
    """

    spec = Nested("Selected pods and allowed traffic.", NetworkPolicySpec, default={})


class NetworkPolicyStrategy(Strategy):
    """Behaviour of network policies."""

    has_generation = True
    columns = (
        Column(
            "Pod-Selector",
            lambda obj, _now: describe_label_selector((obj.get("spec") or {}).get("podSelector")),
            description="Pods that the policy selects.",
        ),
        AGE,
    )

    def default(self, obj: Obj) -> None:
        """Default `policyTypes` to Ingress, plus Egress if there are egress rules."""
        spec = obj["spec"]
        if not spec.get("policyTypes"):
            spec["policyTypes"] = [INGRESS, *([EGRESS] if spec.get("egress") else [])]

    def validate(self, obj: Obj) -> list[FieldError]:
        """Check selectors, peers, ports and directions."""
        spec = obj.get("spec") or {}
        found = validate_label_selector(spec.get("podSelector"), "spec.podSelector")
        for direction, side in (("ingress", "from"), ("egress", "to")):
            for index, rule in enumerate(spec.get(direction) or ()):
                path = f"spec.{direction}[{index}]"
                for position, port in enumerate(rule.get("ports") or ()):
                    found += _validate_port(port, f"{path}.ports[{position}]")
                for position, peer in enumerate(rule.get(side) or ()):
                    found += _validate_peer(peer, f"{path}.{side}[{position}]")
        if len(spec.get("policyTypes") or ()) > 2:
            message = "may not specify more than two policyTypes"
            found.append(invalid("spec.policyTypes", spec["policyTypes"], message))
        return found + _validate_size(spec)

    def warnings(self, obj: Obj) -> list[str]:
        """Warn about ambiguous CIDRs."""
        blocks = ("spec.ingress.from.ipBlock", "spec.egress.to.ipBlock")
        return address_warnings(obj, *(f"{block}.{field}" for block in blocks for field in ("cidr", "except")))


def _validate_size(spec: ObjView) -> list[FieldError]:
    """Limit what the manager and the nodes multiply, mostly by the cluster's pods. Kubernetes has no such limit."""
    rules = [*(spec.get("ingress") or ()), *(spec.get("egress") or ())]
    peers = [peer for rule in rules for peer in rule.get("from") or rule.get("to") or ()]
    ports = [port for rule in rules for port in rule.get("ports") or ()]
    count = sum(peer.get("ipBlock") is None for peer in peers) + sum(isinstance(p.get("port"), str) for p in ports)
    if count > MAX_POD_REFERENCES:
        detail = f"may have at most {MAX_POD_REFERENCES} named ports and peers with selectors; split the policy"
        return [forbidden("spec", detail)]
    holes = sum(len((peer.get("ipBlock") or {}).get("except") or ()) for peer in peers)
    if holes > MAX_EXCEPTIONS:
        return [forbidden("spec", f"may have at most {MAX_EXCEPTIONS} entries in `except`; join adjacent ones")]
    return []


def _validate_port(port: ObjView, path: str) -> list[FieldError]:
    first = port.get("port")
    last = port.get("endPort")
    if first == "":
        return [invalid(f"{path}.port", first, "must be a port number or name")]
    if last is None:
        return []
    if first is None:
        return [required(f"{path}.port", "must be specified when `endPort` is set")]
    if isinstance(first, str):
        return [invalid(f"{path}.endPort", last, "may not be specified when `port` is non-numeric")]
    if last < first:
        return [invalid(f"{path}.endPort", last, "must be greater than or equal to `port`")]
    return invalid_each(f"{path}.endPort", last, names.validate_port_number(last))


def _validate_peer(peer: ObjView, path: str) -> list[FieldError]:
    block = peer.get("ipBlock")
    selectors = [key for key in ("podSelector", "namespaceSelector") if peer.get(key) is not None]
    if block is None and not selectors:
        return [required(path, "must specify a peer")]
    if block is not None and selectors:
        return [forbidden(path, "may not specify both ipBlock and another peer")]
    if block is not None:
        return _validate_block(block, f"{path}.ipBlock")
    return [error for key in selectors for error in validate_label_selector(peer[key], f"{path}.{key}")]


def _validate_block(block: ObjView, path: str) -> list[FieldError]:
    cidr = block.get("cidr") or ""
    if not cidr:
        return [required(f"{path}.cidr")]
    found = validate_cidr(cidr, f"{path}.cidr")
    if names.validate_cidr(cidr):  # not for an ambiguous one, which an update may keep
        return found
    whole = ipaddress.ip_network(cidr, strict=False)
    for index, text in enumerate(block.get("except") or ()):
        where = f"{path}.except[{index}]"
        found += validate_cidr(text, where)
        if names.validate_cidr(text):
            continue
        part = ipaddress.ip_network(text, strict=False)
        if part.version != whole.version or not part.subnet_of(whole) or part == whole:  # type: ignore[arg-type]
            found.append(invalid(where, text, f"must be a strict subset of `cidr` {cidr}"))
    return found


KINDS = (builtin_kind(NETWORKPOLICIES, NetworkPolicy, NetworkPolicyStrategy(), short_names=("netpol",)),)
