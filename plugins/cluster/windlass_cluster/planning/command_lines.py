"""The options of a local cluster's host agents."""

import shlex

from windlass.cli.local.command_lines import Options
from windlass.cli.local.datadir import DataDir
from windlass.config.interpreter import OWN_PYTHON
from windlass_cluster.cluster import Cluster

ROTATION_HELPER = (OWN_PYTHON, "-P", "-m", "windlass_cluster.rotation")


def node_options(cluster: Cluster, data_dir: DataDir, name: str, address: str, pod_cidr: str) -> Options:
    """Return the options that a running agent and its cleanup share."""
    return {
        "node_name": name,
        "runtime": cluster.runtime,
        "network": cluster.network,
        "data_dir": data_dir.agent(name),
        "node_ip": address,
        "pod_cidr": pod_cidr,
        "cluster_cidr": cluster.cluster_cidrs,
        "service_cidr": cluster.service_cidrs,
    }


def agent_options(cluster: Cluster, data_dir: DataDir, name: str, endpoint: str = "") -> Options:
    """Return what a running agent needs besides `node_options`. `endpoint` is the address of its runtime's daemon."""
    user = f"node-{name}"
    return {
        "kubeconfig": data_dir.kubeconfig(user),
        "tls_cert": data_dir.pki / f"{user}.crt",
        "tls_key": data_dir.pki / f"{user}.key",
        "client_ca": data_dir.pki / "ca.crt",
        "rotation_helper": shlex.join([*ROTATION_HELPER, str(data_dir.root.absolute())]),
        "daemon_logs": data_dir.logs.absolute(),
        "port_fallback": not (cluster.nodes or cluster.joined),
        "max_pods": cluster.max_pods,
        "runtime_endpoint": endpoint,
    }
