"""A cluster of two machines for third-party add-ons. Each machine has a Docker daemon, and nothing has an option set.

A machine has its own network, PID, mount and UTS namespaces, and its own /etc, /opt, /run, /var/lib and /var/log. So
Windlass, Docker and an add-on's host paths are where they are on a server. No route leads out. It requires root.

In a test, use the fixture `rig`. In a script, use `with two_nodes(folder) as rig`.

    rig.import_image("example.com/tool:1", {"/usr/local/bin/tool": Path("build/tool")}, 'ENTRYPOINT ["tool"]')
    with rig.leaving_nothing():
        rig.helm("install", "tool", chart, "--namespace=tool", "--create-namespace", "--wait")
        assert "ok" in rig.fetch(rig.service_url("tool", "tool", 80) + "/healthz")
        rig.restart()
        rig.helm("uninstall", "tool", "--namespace=tool", "--wait")
        rig.kubectl("delete", "namespace", "tool")

`rig.cluster` is a `tests.support.cluster.Cluster`. To keep one cluster for many trials:

    python -m tests.apps.addons.rig FOLDER &      # prints "ready", and removes the cluster on SIGTERM or Ctrl-C
    FOLDER/node1/enter kubectl get pods -A        # any command on a machine, also helm, docker and windlass
    ADDONS_RIG=FOLDER pytest tests/apps/addons    # or in a script: `with attached(folder) as rig`
"""

import io
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.apps.guide import BASE_IMAGE, ROOT
from tests.support.cluster import Cluster
from tests.support.sites import shell
from tests.support.waiting import wait_until
from windlass.libc import checked, libc
from windlass.testing.netns import CLONE_NEWNET, private_network

APPS = ROOT / "build/apps"
SUBNET = "198.18.78"
"""Node N has the address SUBNET.N. The caller is on the same switch, as their gateway to nowhere."""
GATEWAY = f"{SUBNET}.254"
SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
TIMEOUT_SECONDS = 600
CHANGING_KINDS = frozenset({"events", "events.events.k8s.io", "componentstatuses"})
"""Their objects come and go without an add-on."""
BOOT = r"""
findmnt --raw --noheadings --output=TARGET | grep -E '^/(run|var/lib|var/log)/|/docker/|/wd-' | sort --reverse |
    xargs --no-run-if-empty --max-args=1 umount --lazy || true
for folder in /etc /opt; do
    mkdir -p "disk$folder" "work$folder"
    mount -t overlay -o "lowerdir=$folder,upperdir=$PWD/disk$folder,workdir=$PWD/work$folder" overlay $folder
done
for folder in /var/lib /var/log; do
    mkdir -p "disk$folder"
    mount --bind "disk$folder" $folder
done
mount -t tmpfs -o mode=755 run /run

# /sys shows the links of the network namespace that has mounted it.
mkdir /run/cgroup
mount --rbind /sys/fs/cgroup /run/cgroup
umount --lazy /sys
mount -t sysfs sysfs /sys
mount --rbind /run/cgroup /sys/fs/cgroup
umount --lazy /run/cgroup
mount --make-rshared /

rm -rf /etc/hostname /etc/machine-id /etc/resolv.conf /etc/docker /etc/windlass
hostname "$1"
echo "$1" >/etc/hostname
tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id
echo "nameserver $2" >/etc/resolv.conf
ip link set lo up
sysctl -qw net.ipv4.ip_forward=0
echo booted
exec bash -c 'while :; do sleep 1d; done'
"""


@contextmanager
def in_network(path):
    """Move the calling thread, and the processes that it starts, into a network namespace."""
    with Path("/proc/thread-self/ns/net").open() as home, Path(path).open() as target:
        checked(libc.setns(target.fileno(), CLONE_NEWNET), "network namespace")
        try:
            yield
        finally:
            checked(libc.setns(home.fileno(), CLONE_NEWNET), "network namespace")


class Node:
    """A machine. The script `enter` runs its arguments there, in the caller's directory."""

    def __init__(self, root, number):
        self.name, self.address = f"node{number}", f"{SUBNET}.{number}"
        self.root = root / self.name
        self.enter = str(self.root / "enter")

    def path(self, name):
        """Return where the caller finds a file of the machine, also below the machine's mounts."""
        return Path(f"/proc/{self._init}/root") / name.lstrip("/")

    def network(self):
        """Return a context in which the calling thread reaches Services and pods, as the machine does."""
        return in_network(f"/proc/{self._init}/ns/net")

    def run(self, *command, check=True, stdin=b""):
        """Return the output of a command. Without `check`, it may fail, and its errors are returned too."""
        words = [self.enter, *map(str, command)]
        done = subprocess.run(words, input=stdin, capture_output=True, check=False, timeout=TIMEOUT_SECONDS)
        output, errors = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
        assert not check or done.returncode == 0, f"{self.name}: {command}\n{output}{errors}"
        return output if check else output + errors

    def windlass(self, *arguments, check=True):
        return self.run("windlass", *arguments, check=check)

    def containers(self):
        """Return the start time of each running container, by ID and name."""
        ids = self.run("docker", "ps", "--quiet").split()
        if not ids:
            return {}
        template = "--format={{.Id}}{{.Name}} {{.State.StartedAt}}"
        lines = self.run("docker", "inspect", template, *ids, check=False).splitlines()
        return dict(line.split() for line in lines if line and not line.startswith("Error"))

    def traces(self):
        """Return what pods have on this machine: containers, mounts, links and folders."""
        containers = self.run("docker", "ps", "--all", "--format={{.Names}}").split()
        mounts = [line.split()[1] for line in Path(f"/proc/{self._init}/mounts").read_text().splitlines()]
        links = [link["ifname"] for link in json.loads(self.run("ip", "-json", "link", "show", "type", "veth"))]
        folders = [path.name for path in self.path("/var/lib/kubelet/pods").glob("*")]
        found = {"container": containers, "link": links, "folder": folders}
        found["mount"] = [mount for mount in mounts if "/pods/" in mount]
        return {f"{self.name}: {kind} {name}" for kind, names in found.items() for name in names}

    @property
    def _init(self):
        return int((self.root / "init.pid").read_text())

    @contextmanager
    def powered(self, environment):
        """Run the machine and its Docker daemon. The caller's network must have the bridge `switch`."""
        self.root.mkdir(parents=True)
        namespaces = ["--net", "--pid", "--uts", "--mount-proc", "--propagation=private", "--fork", "--kill-child"]
        command = ["unshare", *namespaces, "sh", "-ec", BOOT, "boot", self.name, GATEWAY]
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "start_new_session": True}
        with subprocess.Popen(command, cwd=self.root, env={"PATH": SYSTEM_PATH}, **pipes) as unshare:
            try:
                assert unshare.stdout.readline() == b"booted\n"
                children = Path(f"/proc/{unshare.pid}/task/{unshare.pid}/children").read_text()
                (self.root / "init.pid").write_text(children)
                self._write_entrance(environment)
                self._plug_in()
                self.run("sh", "-c", "setsid dockerd >/var/log/dockerd.log 2>&1 &")
                yield
            finally:
                unshare.kill()

    def wait_for_docker(self):
        log = self.path("/var/log/dockerd.log")
        wait_until(lambda: "Server:" in self.run("docker", "version", check=False), details=log.read_text)

    def shut_down(self):
        """Remove the pods and containers, because their cgroups would outlast the machine."""
        self.windlass("down", "--grace=0", "--force", check=False)
        self.run("sh", "-c", "docker ps --all --quiet | xargs --no-run-if-empty docker rm --force", check=False)

    def _write_entrance(self, environment):
        entering = f"nsenter --target={self._init} --net --pid --mount --uts"
        variables = shlex.join(f"{name}={value}" for name, value in environment.items())
        Path(self.enter).write_text(f'#!/bin/sh\nexec {entering} env -i --chdir="$PWD" {variables} "$@"\n')
        Path(self.enter).chmod(0o755)

    def _plug_in(self):
        link = f"link add {self.name} master switch up type veth peer name eth0 netns {self._init}"
        shell("ip", *link.split())
        commands = f"address add {self.address}/24 dev eth0\nlink set eth0 up\nroute add default via {GATEWAY}\n"
        self.run("ip", "-batch", "-", stdin=commands.encode())


class Rig:
    """`nodes[0]` is the control plane. `cluster` is the administrator's view from the caller's network."""

    def __init__(self, root):
        self.root = root
        self.nodes = [Node(root, 1), Node(root, 2)]
        kubectl = Path(shutil.which("kubectl")).parent
        self.environment = {
            "PATH": f"{Path(sys.executable).parent}:{APPS}/helm4/bin:{SYSTEM_PATH}:{kubectl}",
            "HOME": str(root / "home"),
            "KUBECONFIG": str(root / "admin.kubeconfig"),
        }
        self.cluster = Cluster(self.nodes[0].root / "disk/var/lib/windlass", 6443, self.environment)

    def on_each_node(self, action):
        """Call `action(node)` for both nodes at once, and return the results."""
        with ThreadPoolExecutor() as pool:
            return list(pool.map(action, self.nodes))

    def kubectl(self, *arguments, check=True, text=None):
        done = self.cluster.run("kubectl", *map(str, arguments), check=check, text=text, timeout=TIMEOUT_SECONDS)
        return done.stdout if check else done.stdout + done.stderr

    def helm(self, *arguments, version=4, check=True):
        """Run Helm 3 or 4. Without `check`, it may fail, and its errors are returned too."""
        program = APPS / f"helm{version}/bin/helm"
        done = self.cluster.run(str(program), *map(str, arguments), check=False, timeout=TIMEOUT_SECONDS)
        assert not check or done.returncode == 0, f"helm {arguments}\n{done.stdout}{done.stderr}\n{self.state()}"
        return done.stdout if check else done.stdout + done.stderr

    def state(self):
        """Return the pods and warnings of the cluster, for a failure's message."""
        pods = self.kubectl("get", "pods", "--all-namespaces", "--output=wide", check=False)
        return pods + self.kubectl("get", "events", "--all-namespaces", "--field-selector=type=Warning", check=False)

    def import_image(self, name, files=None, *instructions):
        """Give both nodes an image: build/apps/root.tar, which is Debian with Python, and one layer on top.

        `files` has by path in the image a `Path` to copy, which may be a directory, or the text of an executable file.
        `instructions` are those of `docker commit --change`, such as `ENTRYPOINT ["tool"]`, `ENV A=b` and `USER 1000`.
        """
        layer = self.root / f"layer-{os.urandom(4).hex()}.tar"
        write_layer(layer, files or {})
        changes = [f"--change={instruction}" for instruction in instructions]

        def import_on(node):
            if not node.run("docker", "images", "--quiet", BASE_IMAGE):
                defaults = (f"--change=ENV PATH={SYSTEM_PATH}", '--change=CMD ["sh"]')
                node.run("docker", "import", *defaults, APPS / "root.tar", BASE_IMAGE)
            container = node.run("docker", "create", BASE_IMAGE).strip()
            node.run("sh", "-c", 'docker cp - "$0:/" <"$1"', container, layer)
            node.run("docker", "commit", *changes, container, name)
            node.run("docker", "rm", container)

        self.on_each_node(import_on)
        layer.unlink()

    def service_url(self, namespace, name, port):
        """Return the URL of a Service's cluster IP, for `fetch` or within `Node.network`."""
        address = self.cluster.get("service", name, "-n", namespace)["spec"]["clusterIP"]
        return f"http://{address}:{port}"

    def fetch(self, url, *options, node=None):
        """Return the body that curl gets on a node, by default the first. It retries until the request succeeds."""
        retries = ("--retry", 90, "--retry-delay", 2, "--retry-max-time", 180, "--retry-all-errors", "--max-time", 60)
        return (node or self.nodes[0]).run("curl", "--silent", "--show-error", "--fail", *retries, *options, url)

    def restart(self):
        """Run `windlass restart` on both nodes. Fail if a container of a long-running pod stops or restarts."""
        before = self._long_running_containers()
        assert before, "no container runs"
        for node in self.nodes:
            node.windlass("restart")
        self.kubectl("wait", "nodes", "--all", "--for=condition=Ready", "--timeout=120s")
        after = self._long_running_containers()
        changed = {name: (state, after.get(name)) for name, state in before.items() if after.get(name) != state}
        assert not changed, f"{changed}\n{self.state()}"

    def _long_running_containers(self):
        """Return by name the restart count that the API reports, and the start time that Docker reports."""
        started = {name.partition("/")[0]: time for node in self.nodes for name, time in node.containers().items()}
        found = {}
        for pod in self.cluster.get("pods", "--all-namespaces")["items"]:
            if pod["spec"]["restartPolicy"] != "Always" or "deletionTimestamp" in pod["metadata"]:
                continue
            for status in pod["status"].get("containerStatuses", ()):
                if "running" in status["state"]:
                    name = f"{pod['metadata']['namespace']}/{pod['metadata']['name']}/{status['name']}"
                    found[name] = (status["restartCount"], started.get(status["containerID"].partition("://")[2]))
        return found

    def inventory(self):
        """Return a line for each object of every kind, and for what pods have on the nodes."""
        kinds = set(self.kubectl("api-resources", "--verbs=list", "--output=name").split()) - CHANGING_KINDS
        kinds = {kind for kind in kinds if not kind.endswith("metrics.k8s.io")}
        template = r'{range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name}{"\n"}{end}'
        listed = self.kubectl("get", ",".join(sorted(kinds)), "--all-namespaces", f"--output=jsonpath={template}")
        objects = {line for line in listed.splitlines() if not line.startswith("Lease kube-system/apiserver-")}
        return objects.union(*self.on_each_node(Node.traces))

    @contextmanager
    def leaving_nothing(self):
        """Fail unless all that the block adds to `inventory` is removed, at the latest two minutes after the block."""
        before = self.inventory()
        yield
        wait_until(lambda: self.inventory() <= before, interval=2, details=lambda: sorted(self.inventory() - before))

    def keep_logs(self, folder):
        shutil.rmtree(folder, ignore_errors=True)
        for node in self.nodes:
            (folder / node.name).mkdir(parents=True)
            logs = ("/var/lib/windlass/logs", "/var/log/containers", "/var/log/dockerd.log")
            node.run("cp", "--recursive", "--dereference", *logs, folder / node.name, check=False)


def write_layer(archive, files):
    with tarfile.open(archive, "w") as tar:
        for path, source in files.items():
            if isinstance(source, Path):
                tar.add(source.resolve(), path.lstrip("/"))
            else:
                content = source.encode()
                member = tarfile.TarInfo(path.lstrip("/"))
                member.size, member.mode = len(content), 0o755
                tar.addfile(member, io.BytesIO(content))


@contextmanager
def two_nodes(root, *up_options):
    """Run a cluster in the folder `root`, and move the calling thread into the network of its switch."""
    rig = Rig(Path(root).resolve())
    first, second = rig.nodes
    (rig.root / "home").mkdir(parents=True)
    with ExitStack() as stack:
        network = stack.enter_context(private_network())
        (rig.root / "network").write_text(network)
        shell("ip", "link", "add", "switch", "up", "type", "bridge")
        shell("ip", "address", "add", f"{GATEWAY}/24", "dev", "switch")
        shell("sysctl", "-qw", "net.ipv4.ip_forward=1")  # so that a connection to the internet fails at once
        for node in rig.nodes:
            stack.enter_context(node.powered(rig.environment))
            stack.callback(node.shut_down)
        rig.on_each_node(Node.wait_for_docker)
        first.windlass("up", f"--node-ip={first.address}", *up_options)
        shutil.copy(rig.cluster.data_dir / "admin.kubeconfig", rig.environment["KUBECONFIG"])
        join = first.windlass("token", "create").splitlines()[0]
        second.run(*shlex.split(join))
        rig.cluster.wait_untainted()
        yield rig


@contextmanager
def attached(root):
    """Use the cluster that another process keeps in the folder `root`."""
    rig = Rig(Path(root).resolve())
    with in_network((rig.root / "network").read_text()):
        yield rig


def main(root, *up_options):
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt), two_nodes(root, *up_options):
        print("ready", flush=True)
        while True:
            signal.pause()


if __name__ == "__main__":
    main(*sys.argv[1:])
