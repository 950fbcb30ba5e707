"""A pod's /etc/resolv.conf from its DNS policy and configuration, within the resolver's limits. Pure."""

import ipaddress
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from windlass import ObjView
from windlass_hostagent.pod_fields import log_name

MAX_NAMESERVERS = 3
"""The limit of glibc and musl. The two limits of the search list are the kubelet's."""
MAX_SEARCHES = 32
MAX_SEARCH_CHARACTERS = 2048
MUSL_SEARCH_CHARACTERS = 246
"""musl, the C library of Alpine, ignores a line of more than 255 bytes."""
CLUSTER_OPTIONS = ("ndots:5",)
SEARCH_DOMAIN = re.compile(r"[\w-][\w.-]{0,252}", re.ASCII)


@dataclass(frozen=True, slots=True)
class DnsConfig:
    """The lines of a resolv.conf.

    `uplinks` are the servers behind a host's resolver on loopback; they are not written.
    """

    nameservers: Sequence[str] = ()
    searches: Sequence[str] = ()
    options: Sequence[str] = ()
    uplinks: Sequence[str] = ()

    def text(self) -> str:
        """Return the file. A long search list follows a shortened one for musl; other resolvers use the last."""
        searches = _unique(
            " ".join(domains) for domains in (fitting_searches(self.searches, MUSL_SEARCH_CHARACTERS), self.searches)
        )
        lines = [f"search {domains}" for domains in searches if domains]
        lines += [f"nameserver {address}" for address in self.nameservers]
        lines += [f"options {' '.join(self.options)}"] if self.options else []
        return "".join(f"{line}\n" for line in lines)


@dataclass(frozen=True, slots=True)
class ClusterDns:
    """The cluster's DNS settings. Without `addresses`, pods get the node's own resolver."""

    addresses: Sequence[str] = ()
    domain: str = "cluster.local"


@dataclass(frozen=True, slots=True)
class DnsWarning:
    """The reason and message of a warning Event about a pod's DNS configuration."""

    reason: str
    message: str


def parse_resolv_conf(text: str) -> DnsConfig:
    """Parse a host's file as glibc does: invalid entries are skipped, and the last search line counts."""
    nameservers: list[str] = []
    searches: list[str] = []
    options: list[str] = []
    for line in text.split("\n"):
        keyword, *values = re.split("[#;]", line)[0].split() or [""]
        if keyword == "nameserver" and values and _is_address(values[0]):
            nameservers.append(values[0])
        elif keyword in ("search", "domain") and values:
            searches = [value.removesuffix(".") for value in values if SEARCH_DOMAIN.fullmatch(value)]
        elif keyword == "options":
            options += [value for value in values if value.isascii() and value.isprintable()]
    return DnsConfig(nameservers, searches, options)


def _is_address(text: str) -> bool:
    try:
        ipaddress.ip_address(text)
    except ValueError:
        return False
    return text.isascii()


def is_loopback(server: str) -> bool:
    """Return whether a server's address refers to the client's own network namespace."""
    address = ipaddress.ip_address(server)
    address = getattr(address, "ipv4_mapped", None) or address
    return address.is_loopback or address.is_unspecified


def _is_reachable(server: str, cluster: ClusterDns) -> bool:
    """Return whether a pod with its own network can reach a server of the host."""
    address = ipaddress.ip_address(server)
    if address.version == 6:
        ipv4_only = bool(cluster.addresses) and not any(":" in listed for listed in cluster.addresses)
        if ipv4_only or address.is_link_local or "%" in server:
            return False
    return not is_loopback(server)


def _from_host(pod: ObjView, cluster: ClusterDns, node: DnsConfig) -> tuple[DnsConfig, list[DnsWarning]]:
    """Return the host's configuration with servers that the pod can reach.

    Where the host prefers one that the pod cannot reach, the cluster's DNS takes its place and forwards to it.
    """
    if pod["spec"].get("hostNetwork"):
        return replace(node, nameservers=node.uplinks or node.nameservers), []
    servers = [address for address in node.nameservers if _is_reachable(address, cluster)]
    if not servers or is_loopback(node.nameservers[0]):
        uplinks = [address for address in node.uplinks if _is_reachable(address, cluster)]
        servers = [*(cluster.addresses or uplinks), *servers]
    warnings = []
    if not servers and not (pod["spec"].get("dnsConfig") or {}).get("nameservers"):
        message = (
            "The node has no nameserver that pods can reach. Start its agent with --resolv-conf, or set dnsConfig."
        )
        warnings.append(DnsWarning("DNSConfigForming", message))
    return replace(node, nameservers=servers), warnings


def _unique(items: Iterable[str]) -> list[str]:
    return list(dict.fromkeys(items))


def _base(pod: ObjView, cluster: ClusterDns, node: DnsConfig) -> tuple[DnsConfig, list[DnsWarning]]:
    """Return the configuration from `dnsPolicy`, before `dnsConfig` is merged into it."""
    spec = pod["spec"]
    meta = pod["metadata"]
    policy = spec.get("dnsPolicy") or "ClusterFirst"
    if policy == "None":
        return DnsConfig(), []
    if policy == "Default" or (policy == "ClusterFirst" and spec.get("hostNetwork")):
        return _from_host(pod, cluster, node)
    if not cluster.addresses:
        message = (
            f'pod: "{log_name(pod)}". kubelet does not have ClusterDNS IP configured and cannot create Pod '
            f'using "{policy}" '
            'policy. Falling back to "Default" policy.'
        )
        config, warnings = _from_host(pod, cluster, node)
        return config, [DnsWarning("MissingClusterDNS", message), *warnings]
    domain = cluster.domain
    searches = [f"{meta['namespace']}.svc.{domain}", f"svc.{domain}", domain, *node.searches]
    return DnsConfig(cluster.addresses, searches, CLUSTER_OPTIONS), []


def merge_options(first: Sequence[str], more: Sequence[ObjView]) -> list[str]:
    """Merge resolver options by name. The later value wins."""
    merged = {option.partition(":")[0]: option for option in first}
    for option in more:
        name = str(option["name"])
        value = option.get("value")
        merged[name] = name if value in (None, "") else f"{name}:{value}"
    return list(merged.values())


def pod_dns(pod: ObjView, cluster: ClusterDns, node: DnsConfig) -> tuple[DnsConfig, list[DnsWarning]]:
    """Return the pod's DNS configuration, and warnings about what was omitted."""
    base, warnings = _base(pod, cluster, node)
    own = pod["spec"].get("dnsConfig") or {}
    nameservers = _unique([*base.nameservers, *(own.get("nameservers") or ())])
    searches = _unique([*base.searches, *(own.get("searches") or ())])
    options = merge_options(base.options, own.get("options") or ())
    kept_servers = nameservers[:MAX_NAMESERVERS]
    kept_searches = fitting_searches(searches)
    if kept_servers != nameservers:
        message = (
            "Nameserver limits were exceeded, some nameservers have been omitted, "
            f"the applied nameserver line is: {' '.join(kept_servers)}"
        )
        warnings.append(DnsWarning("DNSConfigForming", message))
    if kept_searches != searches:
        message = (
            "Search Line limits were exceeded, some search paths have been omitted, "
            f"the applied search line is: {' '.join(kept_searches)}"
        )
        warnings.append(DnsWarning("DNSConfigForming", message))
    return DnsConfig(kept_servers, kept_searches, options), warnings


def fitting_searches(searches: Sequence[str], characters: int = MAX_SEARCH_CHARACTERS) -> list[str]:
    """Return the leading search domains that fit the resolver's limits."""
    kept: list[str] = []
    length = 0
    for search in searches[:MAX_SEARCHES]:
        length += len(search) + (1 if kept else 0)
        if length > characters:
            break
        kept.append(search)
    return kept
