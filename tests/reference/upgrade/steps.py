"""What an administrator and the users do with the two machines. `home` has their files."""

from contextlib import contextmanager
from types import SimpleNamespace

from tests.reference.upgrade.programs import previous_windlass
from tests.reference.upgrade.test_rolling_upgrade import identities
from tests.reference.upgrade.two_machines import two_machines
from tests.support.manual import script_of, sections
from tests.support.run_user import busybox_tools
from tests.support.runnable_python import runnable_base
from tests.support.waiting import wait_until
from windlass.version import __version__

NEW_COMMAND = "/opt/windlass-3.14/bin/windlass"
LINK = "/usr/local/bin/windlass"
"""As the manual names them."""


@contextmanager
def installed_cluster(outside, root):
    """Yield the `cluster` of the other functions. The previous release is installed, but not started."""
    previous = previous_windlass(outside)
    with two_machines(root, previous) as (internet, server, worker):
        (server.home / "base.tar").write_bytes(runnable_base(tools=busybox_tools()))
        yield SimpleNamespace(
            root=root,
            internet=internet,
            server=server,
            worker=worker,
            get=lambda *arguments: internet.administrators_view(server.host).get(*arguments),
            previous_version=server("windlass --version").split()[1],
            runs={},
        )


def start(cluster, options):
    server = cluster.server
    server(f"windlass up {options} --runtime docker --node-name server --node-ip {server.host.address}")
    # A router is between the machines. This is the remedy that `upgrade` would name.
    trusted = "{name: kube-system, annotations: {windlass.dev/trusted-network: 'true'}}"
    server(f'echo "{{apiVersion: v1, kind: Namespace, metadata: {trusted}}}" | windlass apply -f -')
    join = server("windlass token create").splitlines()[0]
    cluster.worker(f"{join} --runtime process --node-name worker")
    wait_for_version(cluster, cluster.previous_version)


def moving_lines(machine):
    """Return the commands of "Move to a newer Python" that use the machine's new environment."""
    script = script_of(sections("operate/upgrading.md")["Move to a newer Python"])
    lines = [line for line in script.splitlines() if NEW_COMMAND in line]
    return [line.replace(NEW_COMMAND, str(machine.current)).replace(LINK, str(machine.command)) for line in lines]


def upgrade(cluster):
    """Check both machines, take a backup, and move them to their new environments."""
    machines = (cluster.server, cluster.worker)
    for machine in machines:
        check, *_ = moving_lines(machine)
        machine(check)
    key = cluster.server.host.data_dir / "state.key"
    cluster.server(f"rm -f before-upgrade.backup; windlass backup before-upgrade.backup --passphrase-file {key}")
    for machine in machines:
        switch(machine)
    wait_for_version(cluster, __version__)


def switch(machine):
    """Let the machine's new environment take over."""
    _, *lines = moving_lines(machine)
    machine("\n".join(lines))


def go_back(cluster):
    for machine in (cluster.worker, cluster.server):
        return_to_previous(machine)
    wait_for_version(cluster, cluster.previous_version)


def return_to_previous(machine):
    for line in script_of(sections("operate/upgrading.md")["Go back"]).splitlines():
        if "/pip " in line:
            machine(f"ln -sf {machine.previous} {machine.command}")
        else:
            machine(line)


def as_user(cluster, user, command):
    return cluster.server(f"cd training; KUBECONFIG=~/{user}.kubeconfig windlass {command}")


def submit(cluster, user, name, awaited=""):
    """Start a run on the worker. Wait until it has finished, or until it runs if it awaits a file."""
    options = "--detach --base ~/base.tar --output results --node-selector kubernetes.io/hostname=worker"
    run = as_user(cluster, user, f"run {options} train.py {name} {awaited}").strip()
    cluster.runs[name] = run
    wait_until(lambda: cluster.get("job", run, "-n", user)["status"].get("ready" if awaited else "succeeded"))


def check_run(cluster, user, name):
    assert not (cluster.server.home / "training/results" / name).exists()
    assert as_user(cluster, user, f"runs attach {cluster.runs[name]}") == f"{name} started\n{name} done\n"
    assert cluster.server(f"cat training/results/{name}") == f"result of {name}\n"
    assert cluster.server(f"cat training/{name}.checkpoint") == "started\ndone\n"


def wait_for_version(cluster, version):
    def versions():
        found = [node["status"]["nodeInfo"]["kubeletVersion"] for node in cluster.get("nodes")["items"]]
        found.append(cluster.internet.administrators_view(cluster.server.host).request("GET", "/version")["gitVersion"])
        return [one.partition("+windlass.")[2] for one in found]

    wait_until(lambda: versions() == [version] * 3, details=versions)
    assert version in cluster.server("windlass --version")


def pods(cluster, *selection):
    """Return the UID, the container IDs and the restart counts of the pods, by name."""
    return identities({pod["metadata"]["name"]: pod for pod in cluster.get("pods", *selection)["items"]})
