"""Power off, cut off and replace the machines of a three-machine cluster, under steady writes and requests.

The script creates the cluster with `examples/high-availability/machines`, and removes it afterwards. It needs root,
kubectl, busybox, nginx and ZooKeeper's packages. It exits with 1 if a bound is missed, an acknowledged write is lost,
two nodes have the pool address at once, or a healthy node or one of its pods is affected.

The machines are network namespaces. Each is powered off with its pods, then disconnected, for 16 seconds. Last, one is
powered off and removed, and a replacement joins at another address. Five times a second, every machine writes a
ConfigMap through its own API server, and opens a connection to a NodePort, to its ingress and to the Service
`kubernetes`. A client outside the cluster does so to a pool address. A request fails if it takes more than a second.
"""

import argparse
import asyncio
import itertools
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from harness.failover_clients import KUBECTL_PROBES, NODE_PORT, PROBES, SPACE, Clients, last_failure, longest_pause

MACHINES = Path(__file__).parents[1] / "examples/high-availability/machines"
NAME = os.environ.get("NAME", "wl-failover")
SUBNET = os.environ.get("SUBNET", "198.18.78")
DIR = Path(os.environ.get("DIR", f"/var/lib/{NAME}"))
POOL_ADDRESS = f"{SUBNET}.100"
API_ADDRESS = f"{SUBNET}.101"
KUBECONFIG = DIR / "laptop.kubeconfig"
API_SERVICE = "/api/v1/namespaces/kube-system/services/windlass-api"
MANAGER_LEASE = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/windlass-manager"
ANNOUNCED_BY = "windlass.dev/announced-by"
FAULTS = [*["kill:leader"] * 3, "kill:1", "kill:2", "kill:3", "cut:1", "cut:2", "cut:3", "replace:1"]
REPLACEMENT = 5
BOUNDS_SECONDS = {
    "writes": 15,
    **dict.fromkeys(PROBES, 5),
    **dict.fromkeys(("pool address", "Endpoints kubernetes", *KUBECTL_PROBES), 10),
}
SETTLE_SECONDS = 6
RECOVERY_SECONDS = 180
APPLICATION = f"""
apiVersion: apps/v1
kind: DaemonSet
metadata: {{name: web}}
spec:
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers: [{{name: web, image: host, command: [busybox, httpd, -f, -p, "8080", -h, /etc]}}]
---
apiVersion: v1
kind: Service
metadata: {{name: web}}
spec: {{type: LoadBalancer, selector: {{app: web}}, ports: [{{port: 8080, nodePort: {NODE_PORT}}}]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: web}}
spec: {{ingressClassName: nginx, defaultBackend: {{service: {{name: web, port: {{number: 8080}}}}}}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{name: failover}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}}
subjects: [{{kind: ServiceAccount, name: default, namespace: default}}]
"""


async def machines(*arguments):
    command = [MACHINES, *map(str, arguments)]
    done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True, check=False)
    if done.returncode:
        raise RuntimeError(f"machines {' '.join(command[1:])} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def kubectl(*arguments, text=None):
    command = ["kubectl", "--kubeconfig", KUBECONFIG, *arguments]
    return subprocess.run(command, input=text, text=True, stdout=subprocess.PIPE, check=True).stdout.strip()


def is_ready(obj):
    return any(
        (condition["type"], condition["status"]) == ("Ready", "True")
        for condition in obj["status"].get("conditions", ())
    )


class Drill:
    """Applies the faults one after another, and collects what went wrong."""

    def __init__(self, clients, down_seconds):
        self.clients = clients
        self.down_seconds = down_seconds
        self.members = {1, 2, 3}
        self.problems = []

    async def run(self, faults):
        await self.wait_until_healthy()
        print(f"| fault | {' | '.join(BOUNDS_SECONDS)} | failed requests during the repair |")
        print("|---" * (len(BOUNDS_SECONDS) + 2) + "|", flush=True)
        for fault, _, target in (fault.partition(":") for fault in faults):
            await self.apply(fault, await self.gather_roles() if target == "leader" else int(target))
        await self.check_writes()

    async def roles(self):
        """Return the machines of ZooKeeper's leader, of the leading manager and of the API's address."""
        status = json.loads(await machines("run", min(self.members), "status", "-o", "json"))
        holder = (await self.clients.read(MANAGER_LEASE))["spec"].get("holderIdentity")
        managers = (
            n for n in self.members if holder and holder in (DIR / f"{n}/windlass/run/manager.identity").read_text()
        )
        conditions = (await self.clients.read(API_SERVICE))["status"]["conditions"]
        announcer = next(condition["message"] for condition in conditions if condition["type"] == ANNOUNCED_BY)
        leader = status["zookeeper"]["leader"]
        return {
            "ZooKeeper": int(leader[-1]),
            "manager": next(managers, min(self.members)),
            "address": int(announcer[-1]),
        }

    async def gather_roles(self):
        """Give all roles to the machine of ZooKeeper's leader, and return it."""
        roles = await self.roles()
        while roles["manager"] != roles["ZooKeeper"]:
            await machines("run", roles["manager"], "restart", "manager")
            roles = await self.roles()
        patch = {"status": {"conditions": [{"type": ANNOUNCED_BY, "message": f"machine{roles['ZooKeeper']}"}]}}
        options = ["--namespace=kube-system", "--subresource=status", f"--patch={json.dumps(patch)}"]
        await asyncio.to_thread(kubectl, "patch", "service/windlass-api", *options)
        await self.wait_until_healthy()
        return roles["ZooKeeper"]

    async def apply(self, fault, number):
        roles = [role for role, holder in (await self.roles()).items() if holder == number]
        healthy = self.members - {number}
        title = f"{fault} {number} ({', '.join(roles) or 'no role'})"
        before = await self.containers(healthy)
        had_address = self.clients.has_pool_address(number)
        self.clients.stop(number)
        began = time.monotonic()
        await machines("cut" if fault == "cut" else "kill", number)
        removed_at = await self.observe_outage(title, number, began + self.down_seconds)
        repaired = time.monotonic()
        await self.repair(fault, number)
        await self.wait_until_healthy()
        seconds = self.measure(healthy, began, repaired) | {"Endpoints kubernetes": removed_at - began}
        if had_address:
            pool = self.clients.results["pool", 0], self.clients.results["pool holder", 0]
            seconds["pool address"] = max(last_failure(client, began, repaired) for client in pool)
        self.report(title, seconds, self.check_recovery(title, healthy, repaired))
        if await self.containers(healthy) != before:
            self.problems.append(f"{title}: a pod on a healthy node was replaced")

    def report(self, title, seconds, failed_afterwards):
        cells = (f"{seconds[name]:.1f} s" if name in seconds else "not there" for name in BOUNDS_SECONDS)
        print(f"| {title} | {' | '.join(cells)} | {failed_afterwards} |", flush=True)
        self.problems += [
            f"{title}: {name} took {taken:.1f} s, and the bound is {BOUNDS_SECONDS[name]} s"
            for name, taken in seconds.items()
            if taken > BOUNDS_SECONDS[name]
        ]

    async def observe_outage(self, title, number, end):
        """Watch the Nodes until `end`. Return when the lost API server left the Endpoints `kubernetes`."""
        healthy = {f"machine{n}" for n in self.members - {number}}
        not_ready = set()
        removed_at = float("inf")
        while time.monotonic() < end:
            if f"{SUBNET}.{number}" not in await self.endpoints("kubernetes"):
                removed_at = min(removed_at, time.monotonic())
            nodes = await self.clients.read("/api/v1/nodes")
            not_ready |= healthy - {node["metadata"]["name"] for node in nodes["items"] if is_ready(node)}
            await asyncio.sleep(0.25)
        self.problems += [f"{title}: {name} was not Ready" for name in not_ready]
        return removed_at

    async def repair(self, fault, number):
        if fault == "replace":
            self.members.remove(number)
            await machines("run", min(self.members), "remove", f"machine{number}")
            await machines("join", REPLACEMENT)
            await machines("run", REPLACEMENT, "up", "--ingress")
            self.members.add(REPLACEMENT)
        else:
            await machines("heal" if fault == "cut" else "start", number)

    def measure(self, healthy, began, repaired):
        """Return the worst times of the healthy machines. The pause of writes includes that of the repair."""
        results = self.clients.results
        now = time.monotonic()
        seconds = {name: max(last_failure(results[name, n], began, repaired) for n in healthy) for name in PROBES}
        seconds["writes"] = max(longest_pause(results["writes", n], began, now) for n in healthy)
        return seconds | {name: longest_pause(results[name, 0], began, repaired) for name in KUBECTL_PROBES}

    def check_recovery(self, title, healthy, repaired):
        """Return how many requests failed after the repair began."""
        probes = [*itertools.product(PROBES, healthy), ("pool", 0)]
        failed = sorted(at for probe in probes for at, ok in self.clients.results[probe] if at > repaired and not ok)
        if failed and failed[-1] - failed[0] > BOUNDS_SECONDS["Service"]:
            self.problems.append(f"{title}: requests failed for {failed[-1] - failed[0]:.1f} s during the repair")
        return len(failed)

    async def wait_until_healthy(self):
        """Wait until every member serves, and then for a quiet moment."""
        began = time.monotonic()
        for number in self.members:
            self.clients.start(number)
        async with asyncio.timeout(RECOVERY_SECONDS):
            while not await self.is_healthy(began):
                await asyncio.sleep(0.5)
        await asyncio.sleep(SETTLE_SECONDS)

    async def is_healthy(self, since):
        clients = [*itertools.product(("writes", *PROBES), self.members), ("pool", 0)]
        works = all(any(ok and at > since for at, ok in self.clients.results[client][-1:]) for client in clients)
        counts = {len(await self.endpoints(name)) for name in ("kubernetes", "web")}
        return works and counts == {len(self.members)}

    async def endpoints(self, service):
        subsets = (await self.clients.read(f"{SPACE}/endpoints/{service}")).get("subsets", ())
        return {address["ip"] for subset in subsets for address in subset.get("addresses", ())}

    async def containers(self, numbers):
        pods = (await self.clients.read(f"{SPACE}/pods?labelSelector=app%3Dweb"))["items"]
        on_them = (pod for pod in pods if pod["spec"].get("nodeName") in {f"machine{n}" for n in numbers})
        return {pod["status"]["containerStatuses"][0]["containerID"] for pod in on_them}

    async def check_writes(self):
        acknowledged = set(self.clients.acknowledged)
        stored = (await self.clients.read(f"{SPACE}/configmaps", timeout_seconds=30))["items"]
        lost = acknowledged - {obj["metadata"]["name"] for obj in stored}
        print(f"\n{len(lost)} of {len(acknowledged)} acknowledged writes were lost.")
        print(f"At most {self.clients.most_holders} node had the pool address at any time.")
        if lost:
            self.problems.append(f"lost writes: {sorted(lost)}")
        if self.clients.most_holders > 1:
            self.problems.append("two nodes had the pool address at once")


async def main(options):
    await machines("up")
    await asyncio.gather(*(machines("run", number, "up", "--ingress") for number in (1, 2, 3)))
    await machines("run", 1, "up", "--api-address", API_ADDRESS)
    shutil.copy(DIR / "1/windlass/admin.kubeconfig", KUBECONFIG)
    kubectl("apply", "-f", "-", text=APPLICATION)
    token = kubectl("create", "token", "default")
    async with asyncio.TaskGroup() as group:
        clients = Clients(group, NAME, SUBNET, POOL_ADDRESS, ca=DIR / "1/windlass/pki/ca.crt", token=token)
        clients.start_kubectl(KUBECONFIG)
        drill = Drill(clients, options.down_seconds)
        await drill.run(options.faults or FAULTS)
        clients.stop_all()
    return drill.problems


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("faults", nargs="*", metavar="FAULT:MACHINE", help=f"default: {' '.join(FAULTS)}")
    parser.add_argument("--down-seconds", type=float, default=16, help="length of a fault; a Node is lost after 40")
    parser.add_argument("--logs", type=Path, help="a new directory for the machines' logs")
    options = parser.parse_args()
    valid = {f"{fault}:{number}" for fault in ("kill", "cut", "replace") for number in (1, 2, 3, "leader")}
    if not valid.issuperset(options.faults) or any(fault.startswith("replace") for fault in options.faults[:-1]):
        parser.error(
            "a fault is kill, cut or replace, and a machine is 1, 2, 3 or leader; replace must be the last fault"
        )
    if DIR.exists():
        parser.error(f"{DIR} exists; run `NAME={NAME} DIR={DIR} {MACHINES} down`")
    return options


def run(options):
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as config:
        print(f'[plugins.config.windlass-network-loadbalancer]\npools = ["{POOL_ADDRESS}/32"]', file=config, flush=True)
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        os.environ.update(NAME=NAME, SUBNET=SUBNET, DIR=str(DIR), CONFIG=config.name, PATH=path)
        try:
            return asyncio.run(main(options))
        finally:
            for logs in DIR.glob("*/windlass/logs") if options.logs else ():
                shutil.copytree(logs, options.logs / logs.parts[-3], dirs_exist_ok=True)
            subprocess.run([MACHINES, "down"], check=False)


if __name__ == "__main__":
    sys.exit("\n".join(run(parse_options())) or 0)
