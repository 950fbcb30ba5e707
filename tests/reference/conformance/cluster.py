"""Two machines of the simulator, in a network with no way out.

The machines resolve the registries in the images' names to a local one. So the nodes really pull, and the suite needs
no list of other repositories.
"""

import json
import os
import shlex
import shutil
import tempfile
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.reference.conformance import images
from tests.support.cluster import Cluster, topology_options
from tests.support.machine_state import neutral_settings
from tests.support.pods import pod_manifest
from tests.support.registries import docker_registry
from tests.support.simulator.machine import Machine
from tests.support.sites import PUBLIC, simulated_internet
from tests.support.waiting import wait_until
from windlass.files import staging_directory
from windlass.testing.netns import private_network
from windlass_runtime.linux import cgroups

STORES = {"process": "sqlite", "docker": "zookeeper"}
"""The store that each runtime is tested with."""
CLIENT = f"{PUBLIC}.2"
"""The address of the namespace in which the suite and the registry run."""
PULL_SECONDS = 900


@contextmanager
def two_nodes(runtime, archives, logs):
    """Run a cluster, and yield the path of a kubeconfig. The block runs in its network. `logs` gets the nodes' logs."""
    names = images.names_in(archives)
    hosts = images.hosts_of(names)
    cgroup = f"conformance-{os.getpid()}"
    with ExitStack() as stack:
        root = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="wc-", dir=staging_directory())))
        root.chmod(0o755)  # pods with a user namespace pass through it
        stack.enter_context(neutral_settings(root))
        stack.enter_context(private_network())
        internet = stack.enter_context(simulated_internet(root, prints_logs=False))
        serving = docker_registry(root / "registry", needs_password=False, address=CLIENT, port=443, names=hosts)
        registry = stack.enter_context(serving)
        for archive in archives:
            images.push(archive, registry)

        stack.callback(_remove_cgroup, cgroup)
        first = Machine(internet.server("node1"), root)
        second = Machine(internet.server("node2", beside=first.host), root)
        for machine in (first, second):
            stack.callback(machine.destroy)
            _boot(machine, hosts)
            stack.callback(_save_logs, machine, logs / machine.name)
            _configure(machine, cgroup, hosts if runtime == "process" else (), registry.ca_file)
            if runtime == "docker":
                _start_docker(machine, cgroup, registry.ca_file)

        cluster = _start_windlass(first, second, runtime)
        _pull(cluster, (first.name, second.name), names)
        yield cluster.data_dir / "admin.kubeconfig"


def _boot(machine, registry_hosts):
    machine.format_disk()
    machine.power_on()
    hosts = ["127.0.0.1 localhost", f"{machine.host.address} {machine.name}"]
    hosts += [f"{CLIENT} {host}" for host in registry_hosts]
    # No DNS server listens there, so a query for any other name fails at once.
    files = {"hosts": hosts, "resolv.conf": [f"nameserver {CLIENT}"]}
    for name, lines in files.items():
        machine.file(machine.disk / name).write_text("\n".join(lines) + "\n")
        target = Path("/etc", name).resolve()
        if target.is_relative_to("/run"):  # systemd-resolved's file; the machine has an empty /run of its own
            machine.run("install", "-D", "/dev/null", target)
        machine.run("mount", "--bind", name, target)
    machine.run("mount", "--make-rshared", "/")  # as systemd does; the mounts stay slaves of the real machine's


def _configure(machine, cgroup, registry_hosts, ca_file):
    lines = [
        "[hostagent]",
        f'cgroup_root = "/{cgroup}/{machine.name}"',
        "[plugins.config.windlass-hostagent.registries.ca_files]",
        *(f'"{host}" = "{ca_file}"' for host in registry_hosts),
    ]
    machine.file(machine.disk / "windlass.toml").write_text("\n".join(lines))


def _start_docker(machine, cgroup, ca_file):
    """The daemon's sockets are in the machine's own /run, and it exits with the machine."""
    settings = {"data-root": str(machine.disk / "docker"), "cgroup-parent": f"/{cgroup}/{machine.name}/docker"}
    machine.file(machine.disk / "daemon.json").write_text(json.dumps(settings))
    script = "dockerd --config-file=daemon.json >dockerd.log 2>&1 &"
    machine.run("env", f"SSL_CERT_FILE={ca_file}", "sh", "-c", script)
    log = machine.file(machine.disk / "dockerd.log")
    wait_until(lambda: "Server:" in machine.run("docker", "version", check=False), details=log.read_text)


def _start_windlass(first, second, runtime):
    options = (f"--runtime={runtime}", f"--config={first.disk}/windlass.toml")
    store = STORES[runtime]
    first.windlass("up", f"--store={store}", f"--node-ip={first.host.address}", *topology_options(store), *options)
    lines = first.windlass("token", "create").splitlines()
    [join] = [line for line in lines if line.startswith("windlass join ")]
    second.windlass(*shlex.split(join)[1:], *options)
    return Cluster(first.file(first.data_dir), 6443, dict(os.environ), runtime=runtime)


def _pull(cluster, nodes, names):
    """Have every node pull every image, so that the first specs do not spend their time limits on it."""
    containers = [
        {"name": f"image-{number}", "image": name, "command": ["/no-such-program"]} for number, name in enumerate(names)
    ]
    for node in nodes:
        pod = pod_manifest(f"pull-{node}", nodeName=node, restartPolicy="Never")
        pod["spec"]["containers"] = containers
        cluster.create("default", pod)

    def statuses():
        return [pod["status"] for pod in cluster.get("pods")["items"]]

    def have_ended():
        return all(status["phase"] == "Failed" for status in statuses())

    wait_until(have_ended, PULL_SECONDS, interval=1, details=statuses)
    cluster.request("DELETE", "/api/v1/namespaces/default/pods")


def _remove_cgroup(cgroup):
    cgroups.remove(cgroup)
    # With cgroup v1, runc also uses hierarchies that Windlass does not.
    for hierarchy in cgroups.hierarchies(cgroups.ROOT):
        for folder, _, _ in os.walk(hierarchy / cgroup, topdown=False):
            with suppress(OSError):
                Path(folder).rmdir()


def _save_logs(machine, folder):
    folder.mkdir(parents=True)
    for path in (*machine.file(machine.data_dir).glob("logs/*.log*"), *machine.file(machine.disk).glob("*.log")):
        shutil.copy(path, folder)
