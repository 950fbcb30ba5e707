"""`windlass up --nodes 3`: three hosts on one machine, and what happens to machines."""

import ipaddress
import json
import socket
import ssl
import subprocess
import sys
import urllib.request
from functools import partial
from pathlib import Path

import pytest

from tests.support.containers import RUN, import_busybox
from tests.support.pods import pod_manifest
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.cli.local.datadir import DataDir
from windlass.testing.ports import free_ports
from windlass_cluster.cluster import Cluster
from windlass_cluster.hosts.simulated import Host, cluster_tag, create_hosts, runtime_dir

pytestmark = [pytest.mark.root, pytest.mark.busybox]
NODES = ("node1", "node2", "node3")
ALONE = True
UDP_SERVER = """
import socket
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
    server.bind(("0.0.0.0", 8081))
    while True:
        server.sendto(socket.gethostname().encode(), server.recvfrom(100)[1])
"""
UDP_CLIENT = """
import socket, sys
for address in sys.argv[1:]:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
        client.settimeout(2)
        client.connect((address, 8081))
        for _ in range(30):
            try:
                client.send(b"who")
                print(client.recv(100).decode())
                break
            except OSError:
                pass
"""
SCRIPT = f"mkdir -p /tmp/www; hostname > /tmp/www/name; httpd -p 8080 -h /tmp/www; {RUN}"


def web(node):
    return pod_manifest(
        f"web-{node}",
        labels={"app": "web"},
        image="hosts:1",
        container={"command": ["/bin/busybox", "sh", "-c", SCRIPT]},
        nodeSelector={"kubernetes.io/hostname": node},
        terminationGracePeriodSeconds=1,
    )


def service(name, **spec):
    whole = {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}], **spec}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": whole}


def soon_moved(name, kind, replicas, **spec):
    """Return a workload whose pods spread over the hosts and leave one that does not answer at once."""
    template = web("")["spec"]
    del template["nodeSelector"]
    template["containers"][0]["readinessProbe"] = {
        "tcpSocket": {"port": 8080},
        "periodSeconds": 1,
        "timeoutSeconds": 60,
    }
    keys = ("node.kubernetes.io/unreachable", "node.kubernetes.io/not-ready")
    template["tolerations"] = [
        {"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 1} for key in keys
    ]
    labels = {"app": name}
    template["topologySpreadConstraints"] = [{
        "maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": {"matchLabels": labels},
    }]  # fmt: skip
    whole = {"replicas": replicas, "selector": {"matchLabels": labels}, **spec}
    whole["template"] = {"metadata": {"labels": labels}, "spec": template | spec.get("template", {})}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": whole}


class Hosts:
    """The cluster with one web pod on each host."""

    def __init__(self, cluster):
        self.cluster = cluster

    def windlass(self, *arguments):
        return self.cluster.windlass(*arguments, "--data-dir", str(self.cluster.data_dir)).stdout

    def pod(self, node):
        return self.cluster.get("pod", f"web-{node}")

    def start_pods(self):
        self.create(*map(web, NODES))
        self.wait_pods()

    def wait_pods(self):
        self.cluster.wait_ready("default", *(f"web-{node}" for node in NODES))

    def fetch(self, node, ip, check=True):
        """Fetch a page from inside the pod on a node."""
        command = ("busybox", "timeout", "5", "busybox", "wget", "-q", "-O", "-", f"http://{ip}:8080/name")
        return self.cluster.kubectl("exec", f"web-{node}", "--", *command, check=check).strip()

    def wait_reaches(self, source, ip, target):
        """Wait until the pod on one node gets the page of another's: a server listens, and routes are there, soon after Ready."""
        self.cluster.wait(lambda: self.fetch(source, ip, check=False) == f"web-{target}")

    def create(self, *objects):
        self.cluster.create("default", *objects)

    def answers(self, node, address, count=20):
        """Return what so many fetches in a row get, from inside the pod on a node; an error is an empty answer."""
        fetch = f"busybox timeout 5 busybox wget -q -O - http://{address}/name || echo"
        script = f"for i in $(busybox seq {count}); do {fetch}; done"
        return self.cluster.kubectl("exec", f"web-{node}", "--", "busybox", "sh", "-c", script).splitlines()

    def uids(self, app):
        return {pod["metadata"]["uid"] for pod in self.pods(app)}

    def pods(self, app):
        return self.cluster.get("pods", "-l", f"app={app}")["items"]

    def endpoints(self, name):
        """Return the addresses that a Service leads to."""
        slices = self.cluster.get("endpointslices", "-l", f"kubernetes.io/service-name={name}")["items"]
        found = [end for one in slices for end in one["endpoints"] or ()]
        return {address for end in found if end["conditions"]["ready"] for address in end["addresses"]}

    def everybody_reaches_everybody(self):
        ips = {node: self.pod(node)["status"]["podIP"] for node in NODES}
        assert len(set(ips.values())) == 3
        urls = " ".join(f"http://{ip}:8080/name" for ip in ips.values())
        fetch = (
            "--",
            "busybox",
            "sh",
            "-c",
            f"for url in {urls}; do busybox timeout 5 busybox wget -q -O - $url; done",
        )
        for source in NODES:
            pages = partial(self.cluster.kubectl, "exec", f"web-{source}", *fetch, check=False)
            self.cluster.wait(lambda pages=pages: pages().split() == [f"web-{node}" for node in NODES])

    def ready(self, node):
        conditions = self.cluster.get("node", node)["status"]["conditions"]
        return next(c["status"] for c in conditions if c["type"] == "Ready") == "True"


@pytest.fixture(scope="module")
def hosts(hosts_cluster):
    found = Hosts(hosts_cluster)
    assert import_busybox(hosts_cluster, "hosts:1").count("hosts:1") == 3
    found.start_pods()
    return found


def test_pods_on_three_hosts_fetch_each_other(hosts):
    """By address, with ranges that the cluster gave: no two alike."""
    nodes = hosts.cluster.get("nodes")["items"]
    assert sorted(n["metadata"]["name"] for n in nodes) == list(NODES)
    assert len({n["spec"]["podCIDR"] for n in nodes}) == 3
    hosts.everybody_reaches_everybody()


def test_the_api_server_reaches_pods_and_agents_of_every_host(hosts):
    for node in NODES:
        path = f"/api/v1/namespaces/default/pods/http:web-{node}:8080/proxy/name"
        assert hosts.cluster.kubectl("get", "--raw", path).strip() == f"web-{node}"
        assert hosts.cluster.kubectl("logs", f"web-{node}") == ""


def fetch(address, port):
    """Return what answers this machine; '' when nothing does."""
    try:
        with urllib.request.urlopen(f"http://{address}:{port}/name", timeout=30) as answer:
            return answer.read().decode().strip()
    except OSError:
        return ""


def test_a_service_answers_by_address_name_node_port_and_balancer(hosts):
    """Each pod and each host reaches the pods of all three, by IPv4 and by IPv6; so does this machine, from outside."""
    hosts.create(service("web", type="LoadBalancer", ipFamilyPolicy="PreferDualStack"))
    spec = hosts.cluster.get("service", "web")["spec"]
    alone = hosts.cluster.runtime == "process"
    assert spec["ipFamilies"] == (["IPv4", "IPv6"] if alone else ["IPv4"])
    everybody = {f"web-{node}" for node in NODES}
    for node in NODES:
        for address in (f"[{ip}]" if ":" in ip else ip for ip in spec["clusterIPs"]):
            hosts.cluster.wait(lambda node=node, address=address: set(hosts.answers(node, address)) == everybody)
        lookup = ("exec", f"web-{node}", "--", "busybox", "nslookup", "web.default.svc.cluster.local")
        hosts.cluster.wait_said(lambda lookup=lookup: hosts.cluster.kubectl(*lookup, check=False), spec["clusterIP"])
        (address,) = [a for a in hosts.cluster.get("node", node)["status"]["addresses"] if a["type"] == "InternalIP"]
        place = (address["address"], spec["ports"][0]["nodePort"])
        hosts.cluster.wait(lambda place=place: fetch(*place) in everybody)
    if not alone:
        return
    balancer = hosts.cluster.wait(lambda: hosts.cluster.get("service", "web")["status"]["loadBalancer"].get("ingress"))
    hosts.cluster.wait(lambda: fetch(balancer[0]["ip"], 80) in everybody)


@pytest.mark.nginx
@pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True)
def test_an_ingress_answers_by_host_name_with_tls(hosts, tmp_path):
    """`windlass ingress` on this machine, straight to pods on three hosts."""
    authority = CertificateAuthority(tmp_path / "pki")
    certificate, key = authority.issue("shop", CertificateRequest("shop.test", hosts=("shop.test",)))
    hosts.cluster.kubectl("create", "secret", "tls", "shop", f"--cert={certificate}", f"--key={key}")
    rule = "shop.test/*=web:80,tls=shop"
    hosts.cluster.kubectl("create", "ingress", "shop", "--class=nginx", f"--rule={rule}")
    port, http_port = free_ports(2)
    context = ssl.create_default_context(cafile=authority.certificate_path)

    def ask():
        try:
            with (
                socket.create_connection(("127.0.0.1", port), 10) as plain,
                context.wrap_socket(plain, server_hostname="shop.test") as secure,
            ):
                secure.sendall(b"GET /name HTTP/1.0\r\nHost: shop.test\r\n\r\n")
                return secure.makefile().read().rstrip().rpartition("\n")[2]
        except OSError:
            return ""

    options = ["--address", "127.0.0.1", "--http-port", str(http_port), "--https-port", str(port)]
    command = [sys.executable, "-m", "windlass.cli", "ingress", *options, "--data-dir", str(tmp_path / "ingress")]
    with subprocess.Popen([*command, "--kubeconfig", hosts.cluster.environment["KUBECONFIG"]]) as ingress:
        try:
            hosts.cluster.wait(lambda: ask().startswith("web-node"))
            hosts.cluster.wait(lambda: {ask() for _ in range(20)} == {f"web-{node}" for node in NODES})
        finally:
            ingress.terminate()


@pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True)
def test_udp_and_pods_on_the_hosts_own_network(hosts):
    """C196, C197: UDP between pods of all hosts, and HTTP from a host-network pod to each of them."""
    pods = []
    for node in NODES:
        pod = web(node)
        pod["metadata"] = {"name": f"udp-{node}"}
        pod["spec"]["containers"][0] |= {"image": "host", "command": [sys.executable, "-c", UDP_SERVER]}
        pods.append(pod)
    on_host = web("node1")
    on_host["metadata"] = {"name": "web-host"}
    on_host["spec"] |= {"hostNetwork": True}
    on_host["spec"]["containers"][0]["command"][-1] = RUN
    hosts.create(*pods, on_host)
    names = [pod["metadata"]["name"] for pod in pods]
    hosts.cluster.kubectl(
        "wait", "--for=condition=Ready", "--timeout=120s", "pod/web-host", *(f"pod/{n}" for n in names)
    )
    addresses = [hosts.cluster.get("pod", name)["status"]["podIP"] for name in names]
    ask = ("exec", "udp-node1", "--", sys.executable, "-c", UDP_CLIENT, *addresses)
    hosts.cluster.wait(lambda: hosts.cluster.kubectl(*ask).split() == names)
    for node in NODES:
        hosts.wait_reaches("host", hosts.pod(node)["status"]["podIP"], node)
    hosts.cluster.kubectl("delete", "pod", "web-host", *names, "--wait=false")


@pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True)
def test_network_policies_hold_between_hosts(hosts):
    """Closed but for one pod of another host, and open again when the policy has gone."""
    hosts.cluster.kubectl("label", "pod", "web-node1", "role=closed")
    hosts.cluster.kubectl("label", "pod", "web-node2", "role=friend")
    ip = hosts.pod("node1")["status"]["podIP"]
    ingress = [{"from": [{"podSelector": {"matchLabels": {"role": "friend"}}}], "ports": [{"port": 8080}]}]
    policy = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "closed"},
        "spec": {"podSelector": {"matchLabels": {"role": "closed"}}, "ingress": ingress},
    }
    hosts.cluster.kubectl("create", "-f", "-", text=json.dumps(policy))
    hosts.cluster.wait(lambda: hosts.fetch("node3", ip, check=False) != "web-node1")
    hosts.wait_reaches("node2", ip, "node1")
    assert hosts.fetch("node3", ip, check=False) != "web-node1"
    hosts.wait_reaches("node1", hosts.pod("node3")["status"]["podIP"], "node3")
    hosts.cluster.kubectl("delete", "networkpolicy", "closed")
    hosts.wait_reaches("node3", ip, "node1")


@pytest.mark.parametrize("hosts_cluster", [pytest.param("docker", marks=pytest.mark.docker)], indirect=True)
@pytest.mark.long
def test_a_host_is_cut_off_and_healed(hosts):
    """Its pods leave Services and are replaced elsewhere; afterwards nothing is there twice, nor begun anew."""
    near_node2 = {"weight": 100, "preference": {"matchExpressions": [
        {"key": "kubernetes.io/hostname", "operator": "In", "values": ["node2"]}]}}  # fmt: skip
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [near_node2]}}
    database = soon_moved("db", "StatefulSet", 1, serviceName="db", template={"affinity": affinity})
    hosts.create(soon_moved("front", "Deployment", 3), service("front"), database)
    for workload in ("deployment/front", "statefulset/db"):
        hosts.cluster.kubectl("rollout", "status", workload, "--timeout=120s")
    address = hosts.cluster.get("service", "front")["spec"]["clusterIP"]
    lost = {p["metadata"]["name"]: p for p in hosts.pods("front") if p["spec"]["nodeName"] == "node2"}
    ordinal = hosts.cluster.get("pod", "db-0")
    assert lost
    assert ordinal["spec"]["nodeName"] == "node2"
    before = hosts.pod("node2")["status"]["containerStatuses"][0]["containerID"]
    hosts.windlass("host", "cut", "node2")
    try:
        assert "cut off" in hosts.windlass("host", "list")
        hosts.cluster.wait(lambda: not hosts.ready("node2"))
        hosts.cluster.wait(lambda: not hosts.endpoints("front") & {p["status"]["podIP"] for p in lost.values()})
        hosts.cluster.wait(lambda: all(hosts.answers("node1", address)))
        assert all(hosts.answers("node1", address, 100))
        hosts.cluster.wait(lambda: len(hosts.endpoints("front")) == 3)
        assert hosts.cluster.get("pod", "db-0")["metadata"]["uid"] == ordinal["metadata"]["uid"]
    finally:
        hosts.windlass("host", "heal", "node2")
    hosts.cluster.wait(lambda: hosts.ready("node2"))
    old = {pod["metadata"]["uid"] for pod in (ordinal, *lost.values())}
    for app, count in (("front", 3), ("db", 1)):
        hosts.cluster.wait(lambda app=app, count=count: len(hosts.uids(app) - old) == len(hosts.uids(app)) == count)
    hosts.wait_pods()
    hosts.everybody_reaches_everybody()
    for gone in (ordinal, *lost.values()):
        assert not hosts.fetch("node2", gone["status"]["podIP"], check=False).startswith(gone["metadata"]["name"])
    assert hosts.pod("node2")["status"]["containerStatuses"][0]["containerID"] == before


@pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True)
def test_a_host_is_switched_off_and_on(hosts):
    hosts.windlass("host", "stop", "node3")
    assert "stopped" in hosts.windlass("host", "list")
    assert "Ready" in hosts.windlass("host", "start", "node3")
    hosts.cluster.wait(lambda: hosts.pod("node3")["status"]["containerStatuses"][0]["restartCount"] > 0)
    hosts.wait_pods()
    hosts.everybody_reaches_everybody()


@pytest.fixture
def machine(hosts):
    """A machine on the hosts' link that is no part of the cluster."""
    data_dir = DataDir(hosts.cluster.data_dir)
    underlay = Cluster.load(data_dir).underlay_of(cluster_tag(data_dir))
    found = Host("laptop", str(underlay.network[200]), f"wl{underlay.tag}-laptop", f"wl{underlay.tag}x")
    create_hosts(underlay, [found], Cluster.load(data_dir).port)
    yield found
    subprocess.run(["ip", "link", "delete", found.link], check=True)
    subprocess.run(["ip", "netns", "delete", found.namespace], check=True)


@pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True)
@pytest.mark.long
def test_another_machine_joins_with_a_token(hosts, machine, tmp_path):
    """It brings a token and the CA's hash; a wrong one of either, or a name that is taken, gets it nothing."""
    cluster = hosts.cluster
    command = hosts.windlass("token", "create", "--ttl", "10m").split()

    def there(*arguments, check=True):
        inside = machine.enter([sys.executable, "-m", "windlass.cli", *arguments])
        return cluster.run(*inside, "--data-dir", str(tmp_path / "laptop"), check=check)

    join = [*command[1:], "--runtime", "process"]
    assert "already exists" in there(*join, "--node-name", "node1", check=False).stderr
    wrong = [word if not word.startswith("sha256:") else "sha256:0" for word in join]
    assert "does not match --ca-cert-hash" in there(*wrong, check=False).stderr
    try:
        assert "laptop has joined" in there(*join, "--node-name", "laptop").stdout
        there("down")
        assert "laptop is Ready in the cluster at" in there("up").stdout  # as after a reboot
        assert "node laptop: Ready" in there("status").stdout
        import_busybox(cluster, "hosts:1")
        hosts.create(web("laptop"))
        cluster.wait_ready("default", "web-laptop")
        hosts.wait_reaches("node1", hosts.pod("laptop")["status"]["podIP"], "laptop")
        hosts.wait_reaches("laptop", hosts.pod("node2")["status"]["podIP"], "node2")

        moved = str(ipaddress.ip_address(machine.ip) + 1)
        (link,) = (one for one in json.loads(cluster.run(*machine.enter(["ip", "-j", "-4", "address"])).stdout)
                   if one["addr_info"][0]["local"] == machine.ip)  # fmt: skip
        for verb, address in (("del", machine.ip), ("add", moved)):
            cidr = f"{address}/{link['addr_info'][0]['prefixlen']}"
            cluster.run(*machine.enter(["ip", "address", verb, cidr, "dev", link["ifname"]]))
        assert f"no longer has the Node address {machine.ip}" in there("status", check=False).stderr
        assert "laptop has joined" in there(*join, "--node-name", "laptop").stdout
        cluster.wait(
            lambda: cluster.request("GET", "/api/v1/nodes/laptop")["status"]["addresses"][0]["address"] == moved
        )
        hosts.wait_reaches("node1", hosts.pod("laptop")["status"]["podIP"], "laptop")
        cluster.kubectl("delete", "pod", "web-laptop")
    finally:
        there("down", "--purge", "--yes", "--grace=0")
        cluster.kubectl("delete", "node", "laptop", "--ignore-not-found")
    assert hosts.windlass("token", "list").startswith(command[command.index("--token") + 1][:6])


@pytest.mark.parametrize("hosts_cluster", ["process"], indirect=True)
def test_another_up_changes_nothing_and_down_leaves_nothing(hosts):
    cluster, data_dir = hosts.cluster, DataDir(hosts.cluster.data_dir)
    agent = cluster.process("hostagent-node1")
    cluster.up()
    assert cluster.process("hostagent-node1") == agent
    stubborn = web("node1")
    stubborn["metadata"]["name"] = "stubborn"
    stubborn["spec"]["terminationGracePeriodSeconds"] = 600
    stubborn["spec"]["containers"][0]["command"][-1] = "trap '' TERM; while :; do sleep 1; done"
    cluster.kubectl("create", "-f", "-", text=json.dumps(stubborn))
    cluster.kubectl("wait", "pod/stubborn", "--for=condition=Ready", "--timeout=120s")
    told = cluster.windlass("down", "--grace", "2", "--data-dir", str(cluster.data_dir)).stderr
    assert told == "node1: pod default/stubborn has a grace period of 600 s, but was killed after 2 s\n"
    tag = cluster_tag(data_dir)
    shown = "".join(
        subprocess.run(command, capture_output=True, text=True, check=True).stdout
        for command in (["ip", "link"], ["ip", "netns"], ["ip", "route"])
    )
    assert f"wl{tag}" not in shown
    assert f"wlu{tag}" not in shown
    assert not runtime_dir(data_dir).exists()
    assert str(cluster.data_dir) not in Path("/proc/self/mounts").read_text()
