"""Turn this control plane into a worker. Its agent, pods and volumes stay.

Everything that needs the administrator's certificate or the store happens before the commit, and the keys are deleted
after it. So a machine whose demotion was interrupted can always finish it with what it still has.
"""

import json
import os
import shutil
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from urllib.parse import urlsplit

from windlass.apimachinery.names import CONTROL_PLANE_LABEL
from windlass.apimachinery.types import Obj
from windlass.auth.pki import certificate_key_hash
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.api_access import ApiAccess
from windlass.cli.local.control_plane import GRACE_SECONDS
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.identities import write_user_kubeconfig
from windlass.cli.local.output import report, warn
from windlass.client.failover import SELECTOR, servers_of
from windlass.errors import ConfigError, WindlassError
from windlass.plugin.interfaces.authn import NODE_PREFIX
from windlass.serving.api_servers import MEMORY, remembered_servers
from windlass.store.backup import local_files
from windlass.store.marker import MARKER_FILE
from windlass.store.zookeeper.url import ENVIRONMENT
from windlass_auth.ingress import INGRESS_NODE_ROLE
from windlass_cluster.api import Api, error_message
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts.addresses import CLUSTER_CIDR
from windlass_cluster.lifecycle.rolling_restart import restart_processes
from windlass_cluster.lifecycle.sequence import process_names, stop_apiserver
from windlass_cluster.lifecycle.zookeeper import stop_member
from windlass_cluster.planning.drivers import Drivers
from windlass_cluster.processes import ProcessTable
from windlass_cluster.zookeeper.member_dir import MemberDir
from windlass_cluster.zookeeper.membership import remove_member
from windlass_cluster.zookeeper.roster import State
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

CA_KEY = "ca.key"
WRITE_SECONDS = 30.0
BINDINGS = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
API_SLICES = f"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector={SELECTOR}"


@dataclass(frozen=True, slots=True)
class Demotion:
    """The steps up to the commit. `server` is the URL of the control plane that this machine uses afterwards."""

    cluster: Cluster
    server: str
    data_dir: DataDir
    processes: ProcessTable

    def run(self) -> Cluster:
        """Return the worker that `cluster.json` now describes. Raises WindlassError."""
        self.leave_ensemble()
        self.stop_control_plane()
        self.update_node()
        return self.commit()

    def leave_ensemble(self) -> None:
        """Remove this machine's member. Raises ConfigError if the quorum needs it."""
        if self.cluster.has_member and MemberDir(self.data_dir).exists:
            remove_member(self.data_dir, self.cluster.node_name)

    def stop_control_plane(self) -> None:
        """Stop before `update_node` uses the other server, so that the last two cannot be demoted at the same time."""
        self.processes.stop("manager", GRACE_SECONDS)
        stop_apiserver(self.data_dir, self.processes)
        stop_member(self.processes)

    def update_node(self) -> None:
        """Make the Node like one that has joined with a token, and let it keep its ingress."""
        node = self.cluster.node_name
        key = certificate_key_hash((self.data_dir.pki / f"node-{node}.crt").read_bytes())
        patch = {"metadata": {"labels": {CONTROL_PLANE_LABEL: None}, "annotations": {JOIN_KEY: key}}}
        self._send("PATCH", f"/api/v1/nodes/{node}", patch)
        if self.cluster.ingress and self._send("POST", BINDINGS, _ingress_binding(node)):
            report(f"Created the ClusterRoleBinding ingress-{node}, with which this node's ingress reads all Secrets")

    def commit(self) -> Cluster:
        """Record the machine as a worker."""
        worker = as_worker(self.cluster, self.server)
        worker.save(self.data_dir)
        return worker

    def _send(self, method: str, path: str, body: Obj) -> bool:
        """Write through the other server. Return False if the object already exists. Raises WindlassError."""
        headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        options = {"method": method, "headers": headers, "body": json.dumps(body).encode(), "timeout": WRITE_SECONDS}
        code, response = fetch(self.server, path, admin_context(self.data_dir), **options)
        if code not in (200, 201, 409):
            raise WindlassError(f"{self.server}{path}: {error_message(code, response)}; run `windlass demote` again")
        return code != 409


def _ingress_binding(node: str) -> Obj:
    group = "rbac.authorization.k8s.io"
    return {
        "apiVersion": f"{group}/v1",
        "kind": "ClusterRoleBinding",
        "metadata": {"name": f"ingress-{node}"},
        "roleRef": {"apiGroup": group, "kind": "ClusterRole", "name": INGRESS_NODE_ROLE},
        "subjects": [{"apiGroup": group, "kind": "User", "name": NODE_PREFIX + node}],
    }


def find_other_server(cluster: Cluster, data_dir: DataDir) -> str:
    """Return the URL of another control plane that is ready. Raises ConfigError if there is none."""
    context = admin_context(data_dir)
    # This machine's own server is down if an earlier attempt was interrupted.
    remembered = remembered_servers(data_dir.agent(cluster.node_name) / MEMORY)
    with closing(Api(cluster.server, context, remembered)) as api:
        listed = servers_of(api.get(API_SLICES).get("items", ()))
    others = [url for url in listed or remembered if urlsplit(url).hostname != cluster.own_address]
    for server in others:
        code, _ = fetch(server, "/readyz", context)
        if code == 200:
            return server
    if others:
        raise ConfigError(
            f"{cluster.node_name} cannot be demoted while no other control plane is ready; start {' or '.join(others)}"
        )
    raise ConfigError(
        f"{cluster.node_name} is the only control plane that is running; start another, or add one with "
        "`windlass token create --control-plane`"
    )


def as_worker(cluster: Cluster, server: str) -> Cluster:
    """Return the options that `windlass join` would have recorded, so that the machine can join again later. Pure."""
    ranges = () if cluster.cluster_cidrs == (CLUSTER_CIDR,) else cluster.cluster_cidrs
    pod_cidr = "" if cluster.pod_cidr == Cluster.DEFAULT_POD_CIDR else cluster.pod_cidr  # the Node keeps its range
    return replace(cluster, joined=server, store="", port=0, tls_sans=(), cluster_cidrs=ranges, pod_cidr=pod_cidr)


def has_keys(data_dir: DataDir) -> bool:
    """Return whether the machine has the CA's key. A worker has it only after an interrupted promotion or demotion."""
    return (data_dir.pki / CA_KEY).exists()


def cancel_promotion(worker: Cluster, data_dir: DataDir) -> None:
    """Remove the member that an interrupted promotion has announced to the ensemble, if any."""
    member_dir = MemberDir(data_dir)
    if member_dir.exists and member_dir.member.state is State.JOINING:
        remove_member(data_dir, worker.node_name)


def restart_as_worker(worker: Cluster, data_dir: DataDir, processes: ProcessTable, drivers: Drivers) -> None:
    """Point the agent and the ingress controller at the other control plane. A stopped machine stays stopped."""
    write_user_kubeconfig(data_dir, worker, worker.user, ApiAccess())
    if os.environ.pop(ENVIRONMENT, ""):
        warn(f"remove ${ENVIRONMENT} from this machine's shell profiles and from its systemd unit's environment file")
    names = [name for name in process_names(worker, data_dir) if processes.get(name)]
    restart_processes(worker, data_dir, processes, drivers, names)


def delete_keys(worker: Cluster, data_dir: DataDir) -> None:
    """Delete the keys, credentials, backups and ZooKeeper data that only a control plane has.

    The CA's key is deleted last, because `has_keys` recognizes an unfinished demotion by it.
    """
    MemberDir(data_dir).delete()
    _delete(data_dir.root / local_files.DIRECTORY)
    kept = {"ca.crt", CA_KEY, f"{worker.user}.crt", f"{worker.user}.key"}
    keys = [path for path in data_dir.pki.iterdir() if path.name not in kept]
    kubeconfigs = map(data_dir.kubeconfig, ("admin", "manager", "ingress"))
    for path in (*keys, *kubeconfigs, data_dir.zookeeper_credentials, data_dir.root / MARKER_FILE):
        _delete(path)
    for path in sorted(data_dir.root.glob(f"{data_dir.database.name}*")):
        if not path.name.endswith(("-wal", "-shm")):
            warn(f"{path} has the Secrets from before the conversion; delete it, or move it and any state.key")
    _delete(data_dir.pki / CA_KEY)


def _delete(path: Path) -> None:
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)
