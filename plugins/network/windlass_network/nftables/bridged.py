"""Makes packets between the pods of one bridge pass connection tracking and the IP hooks.

The option is set on the pods' bridge alone. The host-wide sysctl would apply the host's firewall to every other bridge
too.
"""

import ipaddress
from collections.abc import Iterable
from typing import Any

from windlass_hostlib.hostnet.br_netfilter import load_br_netfilter


def filter_bridge(netlink: Any, index: int) -> None:
    """Turn filtering on for a bridge. The option has no effect until br_netfilter is loaded. Blocks."""
    netlink.link("set", index=index, kind="bridge", br_nf_call_iptables=1, br_nf_call_ip6tables=1)


def filter_bridges_of(netlink: Any, addresses: Iterable[str]) -> bool:
    """Turn filtering on for the bridges that these pod addresses are on, whichever network driver created them.

    Return False if the kernel has no br_netfilter. Blocks.
    """
    if not load_br_netfilter():
        return False
    wanted = [ipaddress.ip_address(text) for text in addresses]
    closest: dict[Any, tuple[int, int]] = {}
    for found in netlink.get_addr() if wanted else ():
        network = ipaddress.ip_network((found.get_attr("IFA_ADDRESS"), found["prefixlen"]), strict=False)
        for address in wanted:
            if address in network:
                closest[address] = max(closest.get(address, (0, 0)), (network.prefixlen, found["index"]))
    for index in {index for _, index in closest.values()}:
        info = netlink.get_links(index)[0].get_attr("IFLA_LINKINFO")
        if info is not None and info.get_attr("IFLA_INFO_KIND") == "bridge":
            filter_bridge(netlink, index)
    return True
