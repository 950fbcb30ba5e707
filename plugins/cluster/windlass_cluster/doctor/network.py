"""Checks of the machine's network: nftables, firewall, address ranges, ports and DNS. They change nothing."""

from collections.abc import Collection

from windlass.cli.local.cluster import LOOPBACK, SERVICE_CIDR
from windlass.cli.local.preflight import is_local_address, is_port_free
from windlass.errors import ConfigError
from windlass.plugin.hostfs.packages import install_command, install_hint
from windlass.plugin.hostfs.privileges import Ability, can, lacking
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_cluster.cluster import Cluster
from windlass_cluster.doctor.host import run_program
from windlass_cluster.hosts import addresses, host_network
from windlass_hostlib.nft_support import describe_missing, missing_parts

API_PORT = 6443


def check_nftables() -> Finding:
    """Check that nft is installed and that the kernel has the parts of nftables that the rules use."""
    consequence = "pods have no egress and NetworkPolicies are not enforced"
    version = run_program("nft", "--version")
    if version is None:
        fix = install_command("nftables") or install_hint("nftables")
        return Finding(Level.FAILED, "nftables", f"nft is not installed: {consequence}", fix)
    if can(Ability.NETWORK) and run_program("nft", "list", "tables") is None:
        fix = "run `modprobe nf_tables` on the host"
        return Finding(Level.FAILED, "nftables", f"`nft list tables` fails: {consequence}", fix)
    missing = describe_missing(missing_parts()) if can(Ability.NETWORK) else ""
    if missing:
        detail, _, fix = missing.partition("; ")
        return Finding(Level.WARNING, "nftables", detail, fix)
    return Finding(Level.OK, "nftables", version.partition("(")[0].strip())


def check_firewall() -> Finding:
    """Name what filters traffic here. The host agent reports a firewall that it cannot open as a Node condition."""
    missing = lacking(Ability.NETWORK)
    if missing:
        return Finding(Level.SKIPPED, "firewall", f"reading the rules needs {missing}")
    rules = (run_program("iptables", "-S") or "").splitlines()
    found = [f"iptables {chain} policy DROP" for chain in ("INPUT", "FORWARD") if f"-P {chain} DROP" in rules]
    if any("-j ufw-" in rule for rule in rules):
        found.append("ufw")
    if "firewalld" in (run_program("nft", "list", "tables") or ""):
        found.append("firewalld")
    detail = f"{', '.join(found)}; the host agent adds rules for the cluster's traffic" if found else "no default drop"
    return Finding(Level.OK, "firewall", detail)


def check_ranges(cluster: Cluster | None, own_addresses: Collection[str] = ()) -> Finding:
    """Check the cluster's ranges against the host's networks. A link with one of `own_addresses` is the cluster's."""
    try:
        used = host_network.used_networks()
    except ConfigError as error:
        detail, _, fix = str(error).partition("; ")
        return Finding(Level.FAILED, "ranges", detail, fix)
    if cluster is None:
        try:
            services = addresses.choose_range(SERVICE_CIDR, used, "--service-cidr")
        except ConfigError as error:
            detail, _, fix = str(error).partition("; ")
            return Finding(Level.FAILED, "ranges", detail, fix)
        return Finding(Level.OK, "ranges", f"a new cluster would use the free Service range {services}")
    own_links = {
        entry.link for entry in used if entry.network.num_addresses == 1 and str(entry.network[0]) in own_addresses
    }
    others = [entry for entry in used if entry.link not in own_links]
    for cidr in (*cluster.pod_ranges, *cluster.service_cidrs):
        overlap = addresses.find_overlap(cidr, others)
        if overlap is not None:
            detail = f"the cluster's range {cidr} overlaps this machine's {overlap.source}"
            fix = "leave that network, or move the workloads to a new cluster, which chooses free ranges"
            return Finding(Level.WARNING, "ranges", detail, fix)
    return Finding(Level.OK, "ranges", f"pods {cluster.pod_ranges[0]}, Services {', '.join(cluster.service_cidrs)}")


def check_ports(cluster: Cluster | None, running: Collection[str]) -> Finding:
    """Check that the API server has its port, or can get it."""
    if cluster is not None and (cluster.joined or (cluster.nodes and "apiserver" not in running)):
        return Finding(Level.SKIPPED, "ports", "the API server has no address on this machine")
    address = cluster.address if cluster else LOOPBACK
    port = cluster.port if cluster else API_PORT
    if not is_local_address(address):
        fix = "run `windlass up --node-ip ADDRESS` with one of its addresses"
        return Finding(Level.FAILED, "ports", f"this machine no longer has the Node address {address}", fix)
    if "apiserver" in running:
        return Finding(Level.OK, "ports", f"the API server listens on {address}:{port}")
    if not is_port_free(address, port):
        fix = f"stop the program that `ss -ltnp sport = {port}` shows, or run `windlass up --port PORT`"
        return Finding(Level.FAILED, "ports", f"{address}:{port} is not available", fix)
    return Finding(Level.OK, "ports", f"{address}:{port} is free")


def check_dns() -> Finding:
    """Check that the machine has a name server to which cluster DNS can forward. No query is sent."""
    servers = dict.fromkeys(str(server.network[0]) for server in host_network.name_servers())
    if not servers:
        detail = "/etc/resolv.conf has no name server: pods resolve only the cluster's own names"
        return Finding(Level.WARNING, "dns", detail, "add a `nameserver` line, or connect the machine to a network")
    return Finding(Level.OK, "dns", f"name servers {', '.join(servers)}")
