"""`windlass up` with no options, on a machine like a user's.

The machine is a network namespace with a stock Docker daemon (FORWARD DROP), a LAN address inside the default Service
range, and a shell with unhelpful settings. A second namespace is its LAN. The tests run in order on one cluster.
"""

import json
import os
import re
import socket
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import pytest

from tests.support.links import without_carrier
from tests.support.waiting import wait_until
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import NetworkNamespaces, private_network
from windlass_hostlib.host_access import METADATA_NAMESPACES, TRUSTED_SOURCES
from windlass_kinds.rules.firewalls import CLOSED_PORTS

pytestmark = [pytest.mark.root, pytest.mark.docker, pytest.mark.busybox]
ROOT = Path(__file__).parents[2]
HOST, NEIGHBOR = "10.110.0.5", "10.110.0.1"
SHELL = {"LC_ALL": "xx_XX.ISO-8859-1", "https_proxy": "http://127.0.0.1:1", "HTTP_PROXY": "http://127.0.0.1:1"}
HOST_STATE = ("ip -o link", "ip -4 route show table all", "ip rule", "nft --stateless list ruleset")
WEB_SERVER = ("busybox", "httpd", "-f", "-p", "80", "-h")


def run(*command, check=True, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=600, **options)
    assert not check or done.returncode == 0, f"{command}\n{done.stdout}\n{done.stderr}"
    return done


def warnings_of(up):
    """Return what `up` wrote to stderr, without the progress that it reports on a slow machine."""
    return [line for line in up.stderr.splitlines() if not re.match(r"waiting for |\S+ is not ready yet: ", line)]


class Machine:
    def __init__(self, root, dockerd, lan):
        self.data_dir, self.dockerd, self.lan = root / "data", dockerd, ("nsenter", f"--net={lan}")
        plain = {name: value for name, value in os.environ.items() if "proxy" not in name.lower()}
        self.environment = {**plain, "HOME": str(root), "KUBECONFIG": str(self.data_dir / "admin.kubeconfig")}

    def windlass(self, *arguments, **options):
        cluster = {"WINDLASS_DATA_DIR": str(self.data_dir), "DOCKER_HOST": self.dockerd.endpoint}
        environment = {**self.environment, **SHELL, **cluster}
        return run(sys.executable, "-m", "windlass.cli", *arguments, env=environment, umask=0o077, **options)

    def kubectl(self, *arguments):
        return run("kubectl", *arguments, env=self.environment).stdout

    def get(self, name):
        return json.loads(self.kubectl("get", name, "-o", "json"))

    def curl(self, *arguments, source=()):
        return run(*source, "curl", "-sk", "--max-time", "3", *arguments, check=False, env=self.environment).stdout

    def state(self):
        return [without_carrier(run(*command.split()).stdout) for command in HOST_STATE]

    @property
    def node_ip(self):
        (node,) = self.get("nodes")["items"]
        return next(one["address"] for one in node["status"]["addresses"] if one["type"] == "InternalIP")


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    root = tmp_path_factory.mktemp("default")
    (root / "index.html").write_text("outside")
    with ExitStack() as stack:
        stack.enter_context(private_network())
        lan = stack.enter_context(closing(NetworkNamespaces()))()
        run("ip", "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", lan)
        for source, address in (((), HOST), (("nsenter", f"--net={lan}"), NEIGHBOR)):
            run(*source, "ip", "address", "add", f"{address}/20", "dev", "eth0")
            run(*source, "ip", "link", "set", "eth0", "up")
        run("ip", "route", "add", "default", "via", NEIGHBOR)
        machine = Machine(root, stack.enter_context(PrivateDockerd.temporary()), lan)
        run("iptables", "-P", "FORWARD", "DROP")  # Docker sets it only where forwarding was off, as on a fresh machine
        server = stack.enter_context(subprocess.Popen([*machine.lan, *WEB_SERVER, root]))
        stack.callback(server.kill)
        wait_until(lambda: machine.curl(f"http://{NEIGHBOR}/"))
        for policy in ("DROP", "ACCEPT"):  # creates the chain, which a test uses
            run("iptables", "-P", "INPUT", policy)
        machine.before = machine.state()
        stack.callback(machine.windlass, "down", "--purge", "--yes", "--grace=0")
        machine.started = machine.windlass("up")
        yield machine


@pytest.fixture(scope="module")
def in_pod(machine):
    """Run a shell command in the pod of tests/vm/client.yaml, which has curl and may list pods."""
    libraries = re.findall(r"/\S+", run("ldd", "/usr/bin/curl").stdout)
    layer = machine.data_dir.with_name("curl.tar")
    run("tar", "-chf", layer, "/usr/bin/curl", "/bin/busybox", *libraries)
    machine.dockerd.docker("import", str(layer), "curl:local")
    machine.windlass("apply", "-f", ROOT / "tests/vm/client.yaml", "--wait")
    return lambda script: machine.kubectl("exec", "client", "--", "busybox", "sh", "-c", script)


def test_up_avoids_the_lan_and_is_not_degraded(machine):
    assert f"10.96.0.0/12 overlaps this machine's address {HOST}/20" in machine.started.stdout
    assert "https://127.0.0.1:6443" in machine.started.stdout
    assert warnings_of(machine.started) == []
    assert wait_until(lambda: machine.curl(f"http://{NEIGHBOR}/")) == "outside"
    with socket.create_server((HOST, 8000)) as server:
        run(*machine.lan, "busybox", "nc", "-w", "5", HOST, "8000", "-e", "true")
        server.accept()[0].close()


def test_doctor_finds_the_pod_network_working(machine):
    output = machine.windlass("doctor", check=False).stdout
    for check in ("ranges", "pod to pod", "pod to Service", "pod to DNS", "pod to API"):
        assert re.search(f"^ok +{check}", output, re.MULTILINE), output
    copies = machine.windlass("images", "list", "--imported").stdout
    assert re.search(r"^busybox:local +linux/", copies, re.MULTILINE), copies


def test_hello_runs_without_kubectl_or_a_registry(machine):
    machine.dockerd.docker("rmi", "--force", "busybox:local")  # the node fetches the copy that `doctor` has stored
    done = machine.windlass("hello")
    assert "the cluster keeps" not in done.stderr
    printed = done.stdout
    assert printed.count("Hello from Windlass, this is hello-") == 3
    assert str(ROOT) not in printed.replace(str(machine.data_dir), "")


def test_guestbook_pods_talk_through_services(machine):
    machine.windlass("apply", "-f", ROOT / "examples/guestbook", "--wait")
    url = f"http://{machine.get('service/guestbook')['spec']['clusterIP']}/cgi-bin/guestbook"
    wait_until(lambda: "written" in machine.curl("-d", "Ada was here", url))
    wait_until(lambda: "Ada was here" in machine.curl(url))


def test_a_pod_lists_pods_with_its_service_account(in_pod):
    script = """cd /var/run/secrets/kubernetes.io/serviceaccount; read -r token <token
        curl -sSf --cacert ca.crt -H "Authorization: Bearer $token" https://kubernetes.default.svc/api/v1/namespaces/default/pods"""
    assert "client" in [pod["metadata"]["name"] for pod in json.loads(in_pod(script))["items"]]


@pytest.mark.parametrize("source", ["pod", "host"])
def test_kube_dns_answers_at_its_cluster_ip(machine, in_pod, source):
    dns = json.loads(machine.kubectl("get", "-n", "kube-system", "service/kube-dns", "-o", "json"))["spec"]["clusterIP"]
    query = "busybox nslookup -type=a kubernetes.default.svc.cluster.local"
    found = (
        in_pod(f"{query} kube-dns.kube-system.svc.cluster.local")
        if source == "pod"
        else run(*query.split(), dns).stdout
    )
    assert f"{dns}:53" in found
    assert f"Address: {machine.get('service/kubernetes')['spec']['clusterIP']}\n" in found


def test_a_pod_reaches_the_lan(in_pod):
    assert in_pod(f"curl -sS --max-time 30 http://{NEIGHBOR}/") == "outside"


@pytest.mark.usefixtures("in_pod")
def test_node_ports_host_ports_and_load_balancers_respond(machine):
    node = machine.node_ip
    assert machine.get("pod/client")["status"]["hostIP"] == node
    assert wait_until(lambda: machine.get("service/hello-lb")["status"]["loadBalancer"])["ingress"][0]["ip"] == node
    port = machine.get("service/hello-lb")["spec"]["ports"][0]["nodePort"]
    for address, source in ((f"{node}:8081", ()), (f"{node}:{port}", ()), (f"{HOST}:{port}", machine.lan)):
        wait_until(lambda address=address, source=source: "Hello" in machine.curl(f"http://{address}/", source=source))
    wait_until(lambda: machine.curl("http://127.0.0.1:8082/") == "client\n")


@contextmanager
def denying_firewall():
    run("iptables", "-I", "INPUT", "-i", "lo", "-j", "ACCEPT")
    run("iptables", "-P", "INPUT", "DROP")
    try:
        yield
    finally:
        run("iptables", "-P", "INPUT", "ACCEPT")
        run("iptables", "-D", "INPUT", "-i", "lo", "-j", "ACCEPT")


@pytest.mark.usefixtures("in_pod")
def test_a_closed_port_is_reported_once_with_the_command_that_opens_it(machine):
    """The load balancer with a private address and the host port on loopback are not reported."""

    def page():
        return machine.curl(f"http://{HOST}:30083/", source=machine.lan)

    def printed_commands(*arguments, **options):
        done = machine.windlass(*arguments, check=False, **options)
        return re.findall("`(iptables .*)`", done.stdout + done.stderr)

    command = "iptables -I INPUT -p tcp --dport 30083 -j ACCEPT"
    spec = {"type": "NodePort", "selector": {"app": "hello"}, "ports": [{"port": 8080, "nodePort": 30083}]}
    manifest = json.dumps({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "closed"}, "spec": spec})
    with denying_firewall(), ExitStack() as stack:
        wait_until(lambda: CLOSED_PORTS in machine.get("nodes")["items"][0]["metadata"].get("annotations", ()))
        assert printed_commands("apply", "-f", "-", "--wait", input=manifest) == [command]
        stack.callback(machine.kubectl, "delete", "service/closed")
        assert printed_commands("why") == [command]
        assert page() == ""
        run(*command.split())
        stack.callback(run, *command.replace("-I", "-D").split())
        wait_until(lambda: "Hello" in page())
        wait_until(lambda: printed_commands("why") == [])


def test_the_api_is_closed_to_the_lan(machine):
    run(*machine.lan, "ip", "route", "add", machine.node_ip, "via", HOST)
    assert wait_until(lambda: machine.curl(f"https://{machine.node_ip}:6443/livez")) == "ok"
    for address in (HOST, machine.node_ip):
        assert machine.curl(f"https://{address}:6443/livez", source=machine.lan) == ""


def test_behind_a_firewall_pods_reach_only_the_ports_that_the_cluster_needs(machine, in_pod):
    def reaches(address, port):
        return in_pod(f"busybox nc -w 2 {address} {port} -e busybox true && echo open || true") == "open\n"

    node = machine.node_ip
    with socket.create_server((HOST, 5432)), ExitStack() as firewall:
        assert reaches(HOST, 5432)
        firewall.enter_context(denying_firewall())
        for place in (("kubernetes.default.svc", 443), (node, 6443), (node, 10250), (node, 10257)):
            wait_until(lambda place=place: reaches(*place))
        assert not reaches(HOST, 5432)


def test_an_administrator_makes_exceptions_for_a_namespace_and_a_neighbour(machine, in_pod):
    """Nothing is sent to the metadata service: the test reads the rules."""

    def metadata_rules():
        return run("nft", "list", "chain", "inet", "windlass-bridge-wl0", "metadata").stdout

    def from_lan():
        return machine.curl(f"http://{pod}:8080/", source=machine.lan)

    pod = machine.get("pod/client")["status"]["podIP"]
    wait_until(lambda: in_pod(f"curl -s http://{pod}:8080/ || true"))
    run(*machine.lan, "ip", "route", "add", pod, "via", HOST)
    assert from_lan() == ""
    assert "saddr" not in metadata_rules()
    annotate = ("annotate", "namespace", "kube-system")
    machine.kubectl(*annotate, f"{TRUSTED_SOURCES}={NEIGHBOR}", f"{METADATA_NAMESPACES}=default")
    wait_until(lambda: from_lan() == "client\n")
    assert "ip saddr" in metadata_rules()
    machine.kubectl(*annotate, f"{TRUSTED_SOURCES}-", f"{METADATA_NAMESPACES}-")
    wait_until(lambda: "saddr" not in metadata_rules())
    assert from_lan() == ""


@pytest.mark.nginx
def test_the_ingress_is_turned_on_and_off_and_passes_the_firewall(machine):
    def status(address, source=()):
        return machine.curl("-o", "/dev/null", "-w", "%{http_code}", f"http://{address}/", source=source)

    with socket.create_server(("127.0.0.1", 443)):
        assert "127.0.0.1:443: the port is in use" in machine.windlass("up", "--ingress", check=False).stderr
    with denying_firewall():
        assert f"ingress: http://{HOST}, https://{HOST}\n" in machine.windlass("up", "--ingress").stdout
        for place in (("127.0.0.1", ()), (machine.node_ip, ()), (HOST, machine.lan)):
            wait_until(lambda place=place: status(*place) == "404")
    assert machine.curl(f"https://{HOST}:6443/livez", source=machine.lan) == ""  # the API stays closed
    machine.windlass("up", "--no-ingress")
    assert status("127.0.0.1") == "000"
    assert "--dport 80" not in run("iptables", "-S").stdout


def test_a_running_cluster_of_the_first_release_gets_the_address_and_keeps_its_pods(machine):
    machine.windlass("down", "--grace", "0")
    assert "pods cannot reach the API server" in machine.windlass("up", "--node-ip", "127.0.0.1").stderr
    machine.windlass("hello")
    record = machine.data_dir / "cluster.json"
    record.write_text(json.dumps({k: v for k, v in json.loads(record.read_text()).items() if "auto_" not in k}))
    containers = machine.dockerd.docker("ps", "--quiet", "--filter", "name=hello").split()
    assert warnings_of(machine.windlass("up")) == []
    wait_until(lambda: machine.node_ip != "127.0.0.1")
    wait_until(lambda: machine.node_ip in machine.kubectl("get", "endpoints", "kubernetes"))
    wait_until(lambda: {pod["status"]["hostIP"] for pod in machine.get("pods")["items"]} == {machine.node_ip})
    assert len(containers) == 6
    assert machine.dockerd.docker("ps", "--quiet", "--filter", "name=hello").split() == containers


def test_dns_responds_until_down_which_leaves_no_link_route_rule_or_socket(machine):
    dns = json.loads(machine.kubectl("get", "-n", "kube-system", "service/kube-dns", "-o", "json"))["spec"]["clusterIP"]
    query = ("busybox", "nslookup", "-type=a", "kubernetes.default.svc.cluster.local", dns)
    wait_until(lambda: any(machine.data_dir.glob("agent/*/dns_drivers/builtin/services.jsonl")))
    machine.windlass("down", "--keep-pods")
    wait_until(lambda: run(*query, check=False).returncode == 0)
    machine.windlass("down", "--grace", "0")
    assert not re.search(r":(53|6443)\s", run("ss", "-Hltun").stdout)
    assert machine.state() == machine.before
    assert str(machine.data_dir) not in Path("/proc/self/mounts").read_text()
