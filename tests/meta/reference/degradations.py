"""The table of docs/reference/networking.md. Its reasons are those that the source reports."""

import ast

from tests.meta.reference.markdown import table
from tests.support.repository import ROOT

CONDITION = "DegradedCondition.NETWORK"
MEANINGS = {
    "AddressConflict": "In an encrypted network, a control plane has the same address as this machine or its gateway. "
    "This node's pods cannot reach the API.",
    "DnsNotServed": "Another DNS server has port 53 on the bridge's address, or the DNS driver fails.",
    "EgressNotLimited": "The node cannot block the egress of a [drill](backups.md#egress-in-a-drill), so it starts no pod.",
    "HostFirewall": "A firewall may drop the cluster's traffic, and Windlass cannot change it.",
    "InvalidTrustedSource": "An entry of [`windlass.dev/trusted-sources`](#routing-to-pods) is neither an address nor a range.",
    "NftablesUnavailable": "`nft` is missing, or the kernel rejects the rules. The message names what is missing, and "
    "whether Services use a slower proxy or NetworkPolicies are not enforced.",
    "NoEncryption": "WireGuard does not work on this node.",
    "NeighbourTableFull": "The kernel's ARP table is nearly full. Raise the limit that the message names.",
    "NoNftablesRules": "The bridge's nftables table could not be created. Pods cannot reach addresses outside the cluster, and other machines can route to them.",
    "NoSourceCheck": "The kernel lacks nftables for bridges, so a pod can [forge its address](#source-addresses).",
    "NotRoot": "The node lacks [privileges](machines.md#privileges), so its pods have no network of their own, "
    "no Services and no cluster DNS.",
    "PoliciesNotEnforced": "The node cannot apply NetworkPolicies.",
    "RangeOverlap": "The range of the pods or the Services overlaps a network of the host. The host's network has priority.",
    "ServicesNotApplied": "The node repeatedly fails to apply changes of Services.",
    "StaleTunnels": "The node cannot save the state of its WireGuard tunnels, so the state that it shows is out of date.",
}


def _reasons(source):
    """Yield the argument that follows the condition in each call. It is a literal or a constant of the module."""
    tree = ast.parse(source)
    constants = {ast.unparse(one.targets[0]): one.value for one in tree.body if isinstance(one, ast.Assign)}
    for call in ast.walk(tree):
        if isinstance(call, ast.Call) and call.args and ast.unparse(call.args[0]) == CONDITION:
            yield ast.literal_eval(constants.get(ast.unparse(call.args[1]), call.args[1]))


def render():
    """Return the reasons of `NetworkDegraded`."""
    paths = (path for part in ("core", "hostagent", "plugins") for path in (ROOT / part).rglob("*.py"))
    sources = (path.read_text(encoding="utf-8") for path in paths)
    found = {reason for source in sources if CONDITION in source for reason in _reasons(source)}
    assert found == set(MEANINGS), f"describe or remove in {__name__}: {sorted(found ^ set(MEANINGS))}"
    return [table(("Reason", "Meaning"), [(f"`{reason}`", MEANINGS[reason]) for reason in sorted(found)])]
