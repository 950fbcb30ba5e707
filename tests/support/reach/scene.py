"""A dual-stack cluster of two nodes with default settings, its drill, and the sources and targets in them.

The pods only sleep: `probes` serves and connects in their network namespaces. Each Service has one endpoint, on node2.
So it is local for a client of node2's address, and remote for one of node1's.
"""

import os
import shlex
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import yaml

from tests.support.containers import RUN, import_busybox, main_processes, marked_command
from tests.support.pods import pod_manifest
from tests.support.reach.lan import PREFIX, namespace_of
from tests.support.reach.probes import Endpoint
from tests.support.sites import PUBLIC, Host
from tests.support.waiting import wait_until

POD_PORT = 8000
DRILL_PORT = 8001
"""The drill's pods have the same addresses as the original's."""
HOSTS_PORT = 5432
HOST_PORT = 8081
BALANCER_PORT = 8082
ROUTED_BALANCER_PORT = 8083
NODE_PORT = 30080
USERS_NODE_PORT = 30081

SERVICE_RANGES = ("10.96.0.0/12", "fd00:96::/108")
CONFIG = '[plugins.config.windlass-controllers]\ncluster_cidrs = ["10.244.0.0/16", "fd00:244::/48"]\n'
POOLS = f'[plugins.config.windlass-network-loadbalancer]\npools = ["{PUBLIC}.30/32", "{PREFIX}30/128"]\n'
ROUTED_ADDRESSES = {"node1": ("198.51.100.1", "2001:db8:2::1"), "node2": ("198.51.100.2", "2001:db8:2::2")}
"""What another controller, such as MetalLB with BGP, gives to a load balancer and routes to each node."""
RESTRICTED = {
    "runAsNonRoot": True,
    "runAsUser": 1000,
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}


@dataclass(frozen=True)
class Source:
    name: str
    namespace: str
    port: int = POD_PORT
    """Where it serves its own name. A connection to that port on loopback shows that a probe from here works."""
    node: Host | None = None


@dataclass(frozen=True)
class Target:
    endpoint: Endpoint
    machine: Host
    """The machine whose firewall is in front of it. A connection from that machine shows that the target is up."""
    is_local: bool = False
    """Its external traffic policy is Local."""

    def is_served_on(self, node):
        """Return whether a node translates its address. One without a local endpoint drops the connection."""
        return not self.is_local or node is self.machine


def _marker(name):
    return f"reach{os.getpid()}-{name}"


def _pod(name, node, **container):
    container = {"command": marked_command(_marker(name), RUN), "securityContext": RESTRICTED, **container}
    return pod_manifest(name, container=container, nodeName=node.name, labels={"app": name})


def _object(version, kind, name, spec):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def _service(name, pod, *ports, **spec):
    ports = [{"name": f"port{index}", "targetPort": POD_PORT, **port} for index, port in enumerate(ports)]
    spec = {"selector": {"app": pod}, "ports": ports, "ipFamilyPolicy": "RequireDualStack", **spec}
    return _object("v1", "Service", name, spec)


def _ingress(service):
    backend = {"service": {"name": service, "port": {"number": 80}}}
    rule = {
        "host": f"{service}.example.com",
        "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]},
    }
    return _object("networking.k8s.io/v1", "Ingress", service, {"rules": [rule]})


def _namespaces_of(name, count=1):
    """Wait until the containers with this marker run, and return their network namespaces."""
    wait_until(lambda: len(main_processes(_marker(name))) == count)
    return [f"/proc/{pid}/ns/net" for pid in main_processes(_marker(name))]


class Scene:
    """`sources` has the sources by column of the table, and `targets` the targets by row."""

    def __init__(self, lan, prober):
        self.lan = lan
        self.sources = defaultdict(list)
        self.targets = defaultdict(list)
        self.prober = prober
        self._root = lan.internet.root
        self._runtime = "docker" if lan.has_docker else "process"
        # A cluster has either pools or the nodes' addresses for its load balancers. Each of the two clusters tries one.
        self._has_pools = lan.has_docker
        self._start_control_plane()
        self._back_up()
        with ThreadPoolExecutor() as pool:
            drill = pool.submit(self._restore_drill)
            self._join()
            self._create_workloads()
            drill.result()
        self._add_machines()
        self._add_pods()
        self._add_services()
        self._add_drill()

    def _start_control_plane(self):
        node = self.lan.node1
        config = self._root / "windlass.toml"
        config.write_text(CONFIG + POOLS if self._has_pools else CONFIG)
        options = [f"--runtime={self._runtime}", "--node-name=node1", f"--node-ip={node.address}", f"--config={config}"]
        node.windlass("up", *options, *(f"--service-cidr={one}" for one in SERVICE_RANGES), "--ingress")
        self.cluster = self.lan.internet.administrators_view(node)
        import_busybox(self.cluster)

    def _back_up(self):
        """Back up the cluster while it has only the drill's application, and then delete that."""
        template = _pod("copy", self.lan.node1)
        spec = template["spec"]
        del spec["nodeName"]
        spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        spec["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
        labels = template["metadata"]["labels"]
        replicas = {"replicas": 2, "selector": {"matchLabels": labels}}
        replicas["template"] = {"metadata": {"labels": labels}, "spec": spec}
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
        self.cluster.create("default", _object("v1", "PersistentVolumeClaim", "data", claim))
        self.cluster.create("default", _object("apps/v1", "Deployment", "copy", replicas))
        (self._root / "password").write_text("example")
        self._repository = (str(self._root / "repository"), f"--password-file={self._root}/password")
        self.lan.node1.windlass("volumes", "repository", "add", "main", *self._repository)
        self.cluster.wait_rolled_out("default", "copy")
        self.lan.node1.windlass("volumes", "backup", "data")
        self.cluster.request("DELETE", self.cluster.api.path("deployment", "default", "copy"))
        _namespaces_of("copy", 0)

    def _restore_drill(self):
        self.lan.drill.windlass("volumes", "restore-cluster", *self._repository, "--drill", "--", "--node-name=drill")

    def _join(self):
        command = shlex.split(self.lan.node1.windlass("token", "create").splitlines()[0])
        self.lan.node2.windlass(*command[1:], f"--runtime={self._runtime}", "--node-name=node2")

    def _create_workloads(self):
        node1, node2 = self.lan.nodes
        create = self.cluster.create
        for node in self.lan.nodes:
            ports = [{"containerPort": POD_PORT, "hostPort": HOST_PORT}]
            create("default", _pod(f"pod-{node.name}", node), _pod(f"web-{node.name}", node, ports=ports))
            create("default", _service(f"web-{node.name}", f"web-{node.name}", {"port": 80}))
            create("default", _ingress(f"web-{node.name}"))
        ports = [{"port": 80, "nodePort": NODE_PORT, "protocol": protocol} for protocol in ("TCP", "UDP")]
        create("default", _service("node-port", "web-node2", *ports, type="NodePort"))
        policy = "Local" if self._has_pools else "Cluster"  # so that node2 announces the pool's address
        balancer = {"type": "LoadBalancer", "externalTrafficPolicy": policy}
        create("default", _service("balancer", "web-node2", {"port": BALANCER_PORT}, **balancer))
        self._create_routed_balancer()

        for user in ("ann", "bob"):
            node1.windlass("users", "add", user, f"--output={self._root}/{user}.kubeconfig")
        shop = _service("shop", "ann-node2", {"port": 80, "nodePort": USERS_NODE_PORT}, type="NodePort")
        self._apply_as("ann", _pod("ann-node2", node2), shop, _ingress("shop"))
        self._apply_as("bob", _pod("bob-node1", node1), _pod("bob-node2", node2))

        job = {"image": "busybox:local", "command": marked_command(_marker("job"), RUN), "network_mode": "none"}
        project = self._root / "compose.yaml"
        project.write_text(yaml.safe_dump({"name": "box", "services": {"job": job}}))
        node1.windlass("compose", f"--file={project}", "up", "--detach")

    def _create_routed_balancer(self):
        other = {"type": "LoadBalancer", "loadBalancerClass": "example.com/bgp", "allocateLoadBalancerNodePorts": False}
        self.cluster.create("default", _service("routed", "web-node2", {"port": ROUTED_BALANCER_PORT}, **other))
        addresses = [{"ip": address} for pair in ROUTED_ADDRESSES.values() for address in pair]
        path = f"{self.cluster.api.path('service', 'default', 'routed')}/status"
        patch = {"status": {"loadBalancer": {"ingress": addresses}}}
        self.cluster.api.request("PATCH", path, patch, **{"Content-Type": "application/merge-patch+json"})

    def _apply_as(self, user, *objects):
        path = self._root / f"{user}.yaml"
        path.write_text(yaml.safe_dump_all(objects))
        self.lan.node1.windlass("apply", f"--kubeconfig={self._root}/{user}.kubeconfig", "-f", str(path))

    def _add_source(self, column, name, namespace, port=POD_PORT, node=None):
        self.prober.serve(namespace, name, port)
        self.sources[column].append(Source(name, namespace, port, node))

    def _add_targets(self, row, machine, addresses, *endpoint, **fields):
        self.targets[row] += [Target(Endpoint(address, *endpoint, **fields), machine) for address in addresses]

    def _add_machines(self):
        lan = self.lan
        for node in lan.nodes:
            self._add_source("node", node.name, namespace_of(node), HOSTS_PORT, node)
            self._add_targets("host's port", node, node.addresses, HOSTS_PORT, node.name)
        for neighbour in (lan.friend, lan.stranger):
            self._add_source("machine", neighbour.name, namespace_of(neighbour))
            self._route(neighbour, SERVICE_RANGES, lan.node1)
            for node in lan.nodes:
                self._route(neighbour, self.cluster.get("node", node.name)["spec"]["podCIDRs"], node)
        for host in (lan.friend, lan.stranger, lan.drill):
            for node in lan.nodes:
                self._route(host, ROUTED_ADDRESSES[node.name], node)

    def _route(self, host, destinations, node):
        pairs = zip(destinations, node.addresses, strict=True)
        host.ip(*(f"route add {destination} via {gateway}" for destination, gateway in pairs))

    def _add_pods(self):
        for node in self.lan.nodes:
            self._add_pod("pod", "unpublished pod", "default", f"pod-{node.name}", node)
            self._add_pod("user", "the user's own pod", "bob", f"bob-{node.name}", node)
            self._add_pod("", "unpublished pod", "default", f"web-{node.name}", node)
            self._add_targets("host port", node, node.addresses, HOST_PORT, f"web-{node.name}")
        self._add_pod("", "another user's pod", "ann", "ann-node2", self.lan.node2)
        self._add_source("no network", "job", *_namespaces_of("job"))

    def _add_pod(self, column, row, namespace, name, node):
        self.cluster.wait_ready(namespace, name)
        [network] = _namespaces_of(name)
        if column:
            self._add_source(column, name, network, node=node)
        else:
            self.prober.serve(network, name, POD_PORT)
        addresses = [one["ip"] for one in self.cluster.get("pod", name, "-n", namespace)["status"]["podIPs"]]
        self._add_targets(row, node, addresses, POD_PORT, name)

    def _add_services(self):
        node1 = self.lan.node1
        add = self._add_targets
        for node in self.lan.nodes:
            web = f"web-{node.name}"
            add("cluster IP", node1, self.cluster.get("service", web)["spec"]["clusterIPs"], 80, web)
            add("node port", node, node.addresses, NODE_PORT, "web-node2")
            add("node port", node, node.addresses, NODE_PORT, "web-node2", "udp")
            add("a user's node port", node, node.addresses, USERS_NODE_PORT, "ann-node2")
            add("load balancer", node, ROUTED_ADDRESSES[node.name], ROUTED_BALANCER_PORT, "web-node2")
            add("ingress", node1, node1.addresses, 80, web, http_host=f"{web}.example.com")
        add("a user's ingress", node1, node1.addresses, 80, "ann-node2", http_host="shop.example.com")
        add("API and DNS", node1, self.cluster.get("service", "kubernetes")["spec"]["clusterIPs"], 443)
        add(
            "API and DNS",
            node1,
            [self.cluster.get("service", "kube-dns", "-n", "kube-system")["spec"]["clusterIP"]],
            53,
        )
        self._add_balancer()

    def _add_balancer(self):
        def published():
            service = self.cluster.get("service", "balancer")
            return [one["ip"] for one in service["status"].get("loadBalancer", {}).get("ingress", ())]

        wait_until(lambda: len(published()) == 2, details=published)  # one per family of the pools, or one per node
        node2 = self.lan.node2
        for address in published():
            machine = next((node for node in self.lan.nodes if node.address == address), node2)
            endpoint = Endpoint(address, BALANCER_PORT, "web-node2")
            self.targets["load balancer"].append(Target(endpoint, machine, is_local=self._has_pools))
        [port] = self.cluster.get("service", "balancer")["spec"]["ports"]
        for node in [node2] if self._has_pools else self.lan.nodes:
            self._add_targets("its unasked node port", node, node.addresses, port["nodePort"], "web-node2")

    def _add_drill(self):
        machine = self.lan.drill
        self.prober.serve(namespace_of(machine), "drill", HOSTS_PORT)
        self._add_targets("the drill's host's port", machine, machine.addresses, HOSTS_PORT, "drill")
        for network in _namespaces_of("copy", 2):
            self._add_source("drill", "copy", network, DRILL_PORT)
        for pod in yaml.safe_load(machine.windlass("get", "pods", "--selector=app=copy", "--output=json"))["items"]:
            addresses = [one["ip"] for one in pod["status"]["podIPs"]]
            self._add_targets("a pod of the drill", machine, addresses, DRILL_PORT, "copy")
