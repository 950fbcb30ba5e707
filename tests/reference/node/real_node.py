"""A real one-node Kubernetes: control plane, kubelet, kube-proxy, CoreDNS, containerd and the CNI plugins.

A kubelet deletes the logs and cgroups that it does not know, and tunes the kernel. So the node gets a cgroup root of its
own, and a mount namespace with private state directories and read-only sysctls. Image collection and eviction are off.
Only the empty mount points /var/lib/kubelet and /var/lib/cni stay on the machine.
"""

import json
import os
import resource
import signal
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.reference.node import images
from tests.reference.node.scenarios import NODE
from tests.reference.servers import START_SECONDS, _program
from tests.support.waiting import wait_until
from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.testing.netns import is_private_network

NODE_IP, DNS_IP, API_IP = "10.243.0.1", "10.96.0.10", "10.96.0.1"
PODS, SERVICES = "10.244.0.0/24", "10.96.0.0/12"
MAX_PODS = 110
"""The default of both the kubelet and Windlass."""
NETWORK = f"""
ip link add node type bridge
ip address add {NODE_IP}/32 dev node
ip link set node up
ip route add {SERVICES} dev node src {NODE_IP}
sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1
"""
# kubelet exits unless it finds or can set six sysctls, so it is shown plain files with the values that it wants.
# A user namespace may mount /proc only while there is one in which nothing is covered, which /run/proc is.
# The mounts are cut off from the machine's, and then shared among themselves for mountPropagation.
PRIVATE_MOUNTS = """
mkdir -p private/log private/kubelet private/cni /var/lib/kubelet /var/lib/cni
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/proc
mount -t proc proc /run/proc
mount --bind private/log /var/log
mount --bind private/kubelet /var/lib/kubelet
mount --bind private/cni /var/lib/cni
mount --bind -o ro /proc/sys/kernel /proc/sys/kernel
mount --bind -o ro /proc/sys/vm /proc/sys/vm
for wanted in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp -p private)
    echo "${wanted#*=}" >"$file"
    mount --bind -o ro "$file" "/proc/sys/${wanted%=*}"
done
mount --make-rshared /
exec containerd --config containerd.toml
"""
CONTAINERD = """
version = 2
root = "{directory}/containerd"
state = "/run/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
grpc.address = "{directory}/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
restrict_oom_score_adj = true  # lowering it needs CAP_SYS_RESOURCE, which root in a container lacks
enable_unprivileged_ports = true  # these two are the defaults since containerd 2.0
enable_unprivileged_icmp = true
cni = {{bin_dir = "/usr/lib/cni", conf_dir = "{directory}/cni"}}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {{ShimCgroup = "/{cgroup}/shims"}}
"""
CNI = {
    "cniVersion": "1.0.0",
    "name": "reference",
    "plugins": [
        {
            "type": "bridge",
            "isDefaultGateway": True,
            "hairpinMode": True,
            "ipam": {"type": "host-local", "subnet": PODS},
        },
        {"type": "portmap", "capabilities": {"portMappings": True}},
    ],
}
COREFILE = f""".:53 {{
    bind {NODE_IP}
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig admin.kubeconfig windlass
        pods insecure
    }}
}}
"""
DNS_SERVICE = f"""
apiVersion: v1
kind: Service
metadata: {{name: kube-dns, namespace: kube-system}}
spec: {{clusterIP: {DNS_IP}, ports: [{{name: udp, port: 53, protocol: UDP}}, {{name: tcp, port: 53}}]}}
---
apiVersion: v1
kind: Endpoints
metadata: {{name: kube-dns, namespace: kube-system}}
subsets: [{{addresses: [{{ip: {NODE_IP}}}], ports: [{{name: udp, port: 53, protocol: UDP}}, {{name: tcp, port: 53}}]}}]
"""
CONTROLLER = (
    "--kubeconfig=admin.kubeconfig --secure-port=0 --leader-elect=false --kube-api-qps=500 --kube-api-burst=500"
)
CONTROL_PLANE = {
    "etcd": "--data-dir=etcd",
    "kube-apiserver": f"--etcd-servers=http://127.0.0.1:2379 --advertise-address={NODE_IP} --allow-privileged "
    f"--service-cluster-ip-range={SERVICES} --authorization-mode=Node,RBAC --client-ca-file=ca.crt "
    "--tls-cert-file=server.crt --tls-private-key-file=server.key --kubelet-preferred-address-types=InternalIP "
    "--kubelet-client-certificate=admin.crt --kubelet-client-key=admin.key "
    "--service-account-key-file=server.crt --service-account-signing-key-file=server.key "
    "--service-account-issuer=https://kubernetes.default.svc.cluster.local",
    "kube-controller-manager": f"{CONTROLLER} --root-ca-file=ca.crt --flex-volume-plugin-dir=flex",
    "kube-scheduler": CONTROLLER,
}
FASTER_KUBELET = {"syncFrequency": "10s", "volumeStatsAggPeriod": "10s", "eventRecordQPS": 0, "kubeAPIQPS": 500}
PROXY = (
    f"--hostname-override={NODE} --bind-address={NODE_IP} --cluster-cidr={PODS} --oom-score-adj=0 "
    "--conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0"
)


@contextmanager
def real_node(directory, resolv_conf, stock, max_pods=MAX_PODS):
    """Run the node with the scenarios' images, and yield the path of its administrator's kubeconfig."""
    assert is_private_network(), "the node changes links, routes and firewall rules"
    subprocess.run(["sh", "-ec", NETWORK], check=True)
    with ExitStack() as stack:
        node = _Node(directory, stack, stock)
        node.write_credentials()
        node.write_configuration(stack.enter_context(_cgroup_root()), resolv_conf, max_pods)
        node.start_control_plane()
        node.start_node()
        yield directory / "admin.kubeconfig"


class _Node:
    def __init__(self, directory, stack, stock):
        self._directory, self._stack, self._stock, self._processes = directory, stack, stock, {}

    def write_credentials(self):
        authority = CertificateAuthority(self._directory)
        hosts = (NODE_IP, API_IP, "kubernetes.default.svc")
        authority.issue("server", CertificateRequest("kube-apiserver", hosts=hosts))
        for name, user, group in (
            ("admin", "admin", "system:masters"),
            ("node", f"system:node:{NODE}", "system:nodes"),
        ):
            certificate, key = authority.issue(name, CertificateRequest(user, [group]))
            path, server = self._directory / f"{name}.kubeconfig", f"https://{NODE_IP}:6443"
            write_kubeconfig(path, server=server, ca=authority.certificate_path, certificate=certificate, key=key)

    def write_configuration(self, cgroup, resolv_conf, max_pods=MAX_PODS):
        signals = (
            "memory.available",
            "nodefs.available",
            "nodefs.inodesFree",
            "imagefs.available",
            "imagefs.inodesFree",
        )
        kubelet = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1",
            "kind": "KubeletConfiguration",
            "containerRuntimeEndpoint": f"unix://{self._directory}/containerd.sock",
            "authentication": {"x509": {"clientCAFile": "ca.crt"}},
            "clusterDNS": [DNS_IP],
            "clusterDomain": "cluster.local",
            "resolvConf": str(resolv_conf),
            "volumePluginDir": "/var/lib/kubelet/volume-plugins",
            "cgroupRoot": f"/{cgroup}",
            "maxPods": max_pods,
            "failSwapOn": False,
            "oomScoreAdj": 0,
            "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
            "imageGCHighThresholdPercent": 100,
            "evictionHard": dict.fromkeys(signals, "0%"),
            **({} if self._stock else FASTER_KUBELET),
        }
        (self._directory / "cni").mkdir()
        for name, text in {
            "kubelet.json": json.dumps(kubelet),
            "containerd.toml": CONTAINERD.format(directory=self._directory, cgroup=cgroup, pause=images.PAUSE),
            "cni/bridge.conflist": json.dumps(CNI),
            "Corefile": COREFILE,
        }.items():
            (self._directory / name).write_text(text)

    def start_control_plane(self):
        for name, flags in CONTROL_PLANE.items():
            self._start(name, _program(name), *flags.split())
            if name == "kube-apiserver":
                self._wait(name, lambda: self._kubectl("get", "--raw=/readyz"))
        self._wait(
            "kube-apiserver", lambda: self._kubectl("apply", "--validate=false", "-f-", stdin=DNS_SERVICE.encode())
        )

    def start_node(self):
        self._start("containerd", "unshare", "--mount", "--propagation=private", "sh", "-ec", PRIVATE_MOUNTS)
        ctr = ["ctr", f"--address={self._directory}/containerd.sock", "--namespace=k8s.io", "images", "import", "-"]
        self._wait("containerd", lambda: self._run(*ctr, stdin=images.archive()))
        inside = ["nsenter", "--mount", f"--target={self._processes['containerd'].pid}"]
        kubelet = [f"--config={self._directory}/kubelet.json", f"--hostname-override={NODE}", f"--node-ip={NODE_IP}"]
        for name, user, flags in (("kubelet", "node", kubelet), ("kube-proxy", "admin", PROXY.split())):
            self._start(name, *inside, _program(name), f"--kubeconfig={self._directory}/{user}.kubeconfig", *flags)
        self._start("coredns", _program("coredns"))
        self._wait("kubelet", lambda: self._kubectl("get", "node", NODE, "-o=jsonpath=[{.spec.taints}]") == b"[]")
        self._wait("kube-proxy", lambda: self._kubectl(f"--server=https://{API_IP}", "get", "--raw=/readyz"))

    def _start(self, name, *command):
        with (self._directory / f"{name}.log").open("w") as log:
            process = subprocess.Popen(command, cwd=self._directory, stdout=log, stderr=log, start_new_session=True)
        self._processes[name] = self._stack.enter_context(process)
        self._stack.callback(process.kill)

    def _run(self, *command, stdin=b""):
        """Return a command's output, or None if it fails."""
        done = subprocess.run(command, cwd=self._directory, input=stdin, capture_output=True, check=False)
        return None if done.returncode else done.stdout

    def _kubectl(self, *arguments, **options):
        flags = ("--kubeconfig=admin.kubeconfig", "--cache-dir=cache", "--request-timeout=5s")
        return self._run(_program("kubectl"), *flags, *arguments, **options)

    def _wait(self, name, condition):
        def exited():
            return next((one for one, process in self._processes.items() if process.poll() is not None), None)

        with suppress(AssertionError, TimeoutError):
            wait_until(lambda: exited() or condition(), START_SECONDS, interval=1)
            if not exited():
                return
        name = exited() or name
        raise SystemExit(f"{name} did not start:\n{(self._directory / f'{name}.log').read_text()[-2000:]}")


@contextmanager
def _cgroup_root():
    """Yield the name of a new cgroup. Afterwards, kill what is left in it: shims and containers outlive containerd."""
    name = f"windlass-reference-{os.getpid()}"
    mounts = subprocess.check_output(["findmnt", "-rn", "-t", "cgroup,cgroup2", "-o", "TARGET"], text=True).split()
    roots = [Path(mount, name) for mount in mounts]
    try:
        for root in roots:
            root.mkdir()
            if root.parent.name != "cpuset":  # a new cpuset has no CPUs; the shim creates and fills it
                (root / "shims").mkdir()
        yield name
    finally:
        wait_until(lambda: all([_remove_cgroup(root) for root in roots]))  # noqa: C419 - every root in every round


def _remove_cgroup(root):
    for group, _, _ in os.walk(root, topdown=False):
        with suppress(OSError):  # it is busy until its processes have exited
            for process in Path(group, "cgroup.procs").read_text().split():
                os.kill(int(process), signal.SIGKILL)
            Path(group).rmdir()
    return not root.exists()
