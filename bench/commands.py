"""Compare the CPU time of everyday commands with kubectl's, against a cluster from `windlass up` with 20 running pods.

Prints a Markdown table of medians, in milliseconds. The target is at most twice kubectl's. Both programs use the
kubeconfig that `up` has written. A first run gives kubectl its discovery cache, and Python its bytecode. It needs root.
kubectl is looked up in $KUBE_BIN and on the PATH.
"""

import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the cluster's launcher is in `tests`

from harness import control_planes
from servers import ROUNDS, clean_up_on_sigterm

from tests.reference.node.images import BUSYBOX
from tests.reference.node.nodes import import_images
from tests.support.cluster import Cluster
from tests.support.waiting import wait_until
from windlass.plugin.hostfs.privileges import Ability, can, lacking
from windlass.testing.netns import private_network

PODS = 20
RUNS = 3 * ROUNDS
COMMANDS = (
    "get pods",
    "get deployment/web -o yaml",
    "describe deployment/web",
    "logs single",
    "logs deployment/idle",
    "logs deployment/web --all-pods",  # without the option, kubectl reads only one of the 18 pods
    "exec single -- true",
    "top pods",
    "diff -f web.yaml",
    "apply -f web.yaml",
    "create secret generic db --from-literal=password=secret",
    "delete secret db",
    "scale deployment/web --replicas 18",
    "rollout status deployment/web",
    "rollout history deployment/web",
    "rollout restart deployment/empty",
    "cordon node1",
)
CREATE, DELETE = (command for command in COMMANDS if " secret " in command)
BEFORE = {CREATE: f"{DELETE} --ignore-not-found", DELETE: "apply -f secret.yaml", "cordon node1": "uncordon node1"}
"""What must run before each run of a command. It is not measured."""
SECRET = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: db\n"
CONTAINER = {"name": "main", "image": BUSYBOX, "command": ["sh", "-c", "seq 100; idle"]}
DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {name}
spec:
  replicas: {replicas}
  selector:
    matchLabels:
      app: {name}
  template:
    metadata:
      labels:
        app: {name}
    spec:
      containers:
        - {container}
"""


def cpu_ms(program, arguments, kubeconfig):
    """Run a command in the data directory's parent. Return its user and system time."""
    home = kubeconfig.parents[1]
    environment = {**os.environ, "KUBECONFIG": str(kubeconfig), "KUBECACHEDIR": str(home / "cache")}
    environment["WINDLASS_DATA_DIR"] = str(kubeconfig.parent)
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run([program, *arguments.split()], cwd=home, env=environment, capture_output=True, check=False)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode:
        raise RuntimeError(f"{program} {arguments}: {(done.stdout + done.stderr).decode()}")
    return (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime) * 1000


def has_metrics(windlass, kubeconfig):
    """Return whether `top` lists every pod. A new pod has no metrics until the node's next sample."""
    command = [windlass, "top", "pods", "--no-headers", "--kubeconfig", kubeconfig]
    listed = subprocess.run(command, capture_output=True, check=False).stdout
    return len(listed.splitlines()) == PODS


@contextmanager
def cluster(windlass):
    """Run a cluster with the objects that the commands need, and yield its kubeconfig."""
    with private_network(), tempfile.TemporaryDirectory(prefix="windlass-bench-") as temporary, ExitStack() as stack:
        home = Path(temporary)
        running = Cluster(home / "data", 6443, {**os.environ, "WINDLASS_LOG_ROOT": f"{home}/log"}, runtime="process")
        stack.callback(running.down, "--purge")
        running.up()
        import_images(running)
        kubeconfig = running.data_dir / "admin.kubeconfig"
        for name, replicas in (("web", PODS - 2), ("idle", 1), ("empty", 0)):
            text = DEPLOYMENT.format(name=name, replicas=replicas, container=json.dumps(CONTAINER))
            (home / f"{name}.yaml").write_text(text)
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "single"}, "spec": {"containers": [CONTAINER]}}
        (home / "single.json").write_text(json.dumps(pod))
        (home / "secret.yaml").write_text(SECRET)
        for name in ("single.json", "empty.yaml", "idle.yaml", "web.yaml --wait"):
            cpu_ms(windlass, f"apply -f {name}", kubeconfig)
        wait_until(lambda: has_metrics(windlass, kubeconfig), 60)
        yield kubeconfig


def measure(programs, arguments, kubeconfig):
    """Return each program's median. They run in turns, and the first turn only fills their caches."""

    def run(program):
        if arguments in BEFORE:
            cpu_ms(programs["Windlass"], BEFORE[arguments], kubeconfig)
        return cpu_ms(program, arguments, kubeconfig)

    runs = (
        ROUNDS if arguments.startswith("rollout status") else RUNS
    )  # Windlass waits until pods have been ready for 3 s
    turns = [[run(program) for program in programs.values()] for _ in range(1 + runs)]
    return [statistics.median(series) for series in zip(*turns[1:], strict=True)]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--against", type=Path, help="also measure another checkout of Windlass, which needs a .venv")
    parser.add_argument("words", nargs="*", help="measure only the commands that begin with one of these")
    options = parser.parse_args()
    if not can(Ability.NODE):
        raise SystemExit(f"this benchmark needs {lacking(Ability.NODE)}")
    programs = {
        "kubectl": control_planes.find_program("kubectl"),
        "Windlass": Path(sys.executable).with_name("windlass"),
    }
    if options.against:
        programs[options.against.resolve().name] = options.against.absolute() / ".venv/bin/windlass"
    clean_up_on_sigterm()
    print(f"| | {' | '.join(programs)} | Windlass / kubectl |\n|---|{'--:|' * (len(programs) + 1)}")
    with cluster(programs["Windlass"]) as kubeconfig:
        for arguments in COMMANDS:
            if arguments.startswith(tuple(options.words) or ""):
                medians = measure(programs, arguments, kubeconfig)
                cells = " | ".join(f"{median:.0f}" for median in medians)
                print(f"| `{arguments}` | {cells} | {medians[1] / medians[0]:.2f} |", flush=True)


if __name__ == "__main__":
    main()
