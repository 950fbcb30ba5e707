"""Complete and check the addresses that `windlass up` was given, before anything is created."""

from collections.abc import Sequence
from dataclasses import replace

from windlass.cli.local.cluster import SERVICE_CIDR
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import report
from windlass.errors import ConfigError
from windlass.plugin.hostfs.privileges import Ability, can
from windlass_api.services.ranges import ServiceRanges
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts import addresses, host_network, simulated
from windlass_cluster.hosts.addresses import CLUSTER_CIDR, UsedNetwork
from windlass_hostlib.hostnet.ranges import check_ranges

POD_RANGE_OPTION = "`cluster_cidrs` in the --config file"


def plan_addresses(wanted: Cluster, known: Cluster | None, data_dir: DataDir, *, started: bool) -> Cluster:
    """Return the cluster with its ranges and Node address. Empty `service_cidrs` and `cluster_cidrs` are chosen here.

    `known` is the cluster as it was last started: it keeps its ranges, because its Services and Node have addresses
    from them. `started` is true until a `down` has cleaned up after it. Raises ConfigError.
    """
    changes_host = wanted.has_pod_network and can(Ability.POD_NETWORK)
    used = host_network.used_networks() if changes_host else []
    try:
        cluster = _with_ranges(wanted, known, used)
        if cluster.nodes:
            cluster = replace(cluster, underlay=_underlay(cluster, known, data_dir), pod_cidr="")
        elif cluster.auto_node_ip and changes_host:
            cluster = replace(cluster, node_ip=_node_address(cluster, known, used, started=started))
        ServiceRanges.parse(cluster.service_cidrs)
        for _, address in cluster.identities():
            check_ranges(address, cluster.pod_ranges, cluster.service_cidrs)
    except ValueError as error:
        raise ConfigError(str(error)) from error
    if not cluster.nodes and not started:
        _reject_new_overlaps(cluster, known, used)
    return cluster


def _with_ranges(wanted: Cluster, known: Cluster | None, used: Sequence[UsedNetwork]) -> Cluster:
    services = wanted.service_cidrs
    pods = wanted.cluster_cidrs
    if known is not None:
        services = services or known.service_cidrs
        pods = pods or known.cluster_cidrs
    else:
        if not services:
            services = (_free_range("Service", SERVICE_CIDR, used, (*pods, CLUSTER_CIDR, wanted.pod_cidr)),)
        if not pods:
            free = _free_range("pod", CLUSTER_CIDR, used, services)
            if free != CLUSTER_CIDR:  # the default is recorded as an empty tuple
                pods = (free,)
    pod_cidr = wanted.pod_cidr or ("" if pods else Cluster.DEFAULT_POD_CIDR)
    return replace(wanted, service_cidrs=services, cluster_cidrs=pods, pod_cidr=pod_cidr)


def _free_range(kind: str, default: str, used: Sequence[UsedNetwork], other_ranges: Sequence[str]) -> str:
    overlap = addresses.find_overlap(default, used)
    if overlap is None:
        return default
    option = POD_RANGE_OPTION if kind == "pod" else "--service-cidr"
    chosen = addresses.choose_range(default, [*used, *addresses.reserved(other_ranges)], option)
    report(f"The default {kind} range {default} overlaps this machine's {overlap.source}; using {chosen}")
    return chosen


def _node_address(cluster: Cluster, known: Cluster | None, used: Sequence[UsedNetwork], *, started: bool) -> str:
    """Keep the previous address, unless the machine has joined a network that contains it since the last `down`."""
    own_ranges = addresses.reserved((*cluster.pod_ranges, *cluster.service_cidrs))
    taken = own_ranges if started else [*own_ranges, *used]
    if known is not None and known.has_private_address and addresses.find_overlap(known.node_ip, taken) is None:
        return known.node_ip
    return addresses.choose_node_address([*used, *own_ranges])


def _underlay(cluster: Cluster, known: Cluster | None, data_dir: DataDir) -> str:
    """Return the range of the hosts' link: the previous one, or a new one outside of the cluster's ranges."""
    if known is not None and known.nodes == cluster.nodes and known.underlay:
        return known.underlay
    taken = [*simulated.used_ranges(), *cluster.cluster_cidrs, *cluster.service_cidrs]
    return str(simulated.choose_network(simulated.cluster_tag(data_dir), taken))


def _reject_new_overlaps(cluster: Cluster, known: Cluster | None, used: Sequence[UsedNetwork]) -> None:
    """Reject a range that hides a network of the host. A range that the cluster had before is the agent's to report."""
    before = {*known.pod_ranges, *known.service_cidrs} if known else set()
    options = dict.fromkeys(cluster.cluster_cidrs, POD_RANGE_OPTION)
    if cluster.pod_cidr:
        options[cluster.pod_cidr] = "--pod-cidr"
    options |= dict.fromkeys(cluster.service_cidrs, "--service-cidr")
    for cidr, option in options.items():
        if cidr in before:
            continue
        overlap = addresses.find_overlap(cidr, used)
        if overlap is not None:
            raise ConfigError(f"range {cidr} overlaps this machine's {overlap.source}; choose another with {option}")
