"""Compare Windlass's node with a real one (kubelet, containerd, kube-proxy, CoreDNS): the same pods on each.

Prints a Markdown table. A ratio above 1 means that Windlass is ahead. It takes about ten minutes, and needs root and
the programs that `make test-reference` installs.

The row for exec measures commands in quick succession, for which the API server has already connected to the agent.
With Docker and containerd, most of its time is kubectl's and the runtime's. With Docker, containerd 1.6's shims take
over half of the idle CPU time. A pod has two of them before Docker 24, and one since.

- The Kubernetes node has a control plane, kubelet, kube-proxy, CoreDNS, containerd and the CNI plugin `bridge`. Its
  controllers have no client-side rate limits, and its kubelet neither evicts pods nor collects images. Each cluster has
  a network namespace of its own. All nodes but `process` use containerd 1.6.
- Every pod has one container of a local busybox image. A time runs from the first request until a watch has delivered
  the last change.
- The rows for one pod and for logs are medians of ten, after one run to warm up. The Job runs ten pods at a time.
- Exec is the median of 300. For this row the clusters run side by side and take turns, so that a change in the
  machine's speed affects all alike.
- Idle pods have an HTTP liveness probe with a period of 5 s. CPU is averaged over 30 s, from 5 s after the last Event.
- CPU and memory include every process except the workloads: control plane, store, agent, proxy, DNS, dockerd,
  containerd, shims and pause processes.

With `--burst N`, it only starts and deletes N pods without probes, after one to warm up: on Kubernetes, `process` and
`docker`, unless `--node` is given. The CPU time is the whole machine's, so run nothing else. It includes the work that
follows each step, until no Event has been written for 5 s. The kubelet keeps its default limit of 50 requests a second.

With `--peers`, it compares Windlass with Nomad and Docker Swarm instead. One round takes about seven minutes.
`harness/peers.py` has that method, and `harness/orchestrators.py` the configuration of each side.
"""

import argparse
import asyncio
import json
import os
import statistics
import subprocess
import sys
import time
import traceback
from contextlib import ExitStack, aclosing, suppress
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))  # the nodes' launchers are in `tests`

from harness import peers
from harness.orchestrators import SIDES
from harness.usage import cluster_processes, idle_usage, machine_cpu_seconds
from servers import clean_up_on_sigterm

from tests.reference.node.images import BUSYBOX
from tests.reference.node.nodes import KUBERNETES, RUNTIMES, node
from tests.reference.node.real_node import MAX_PODS
from tests.reference.servers import _program
from windlass.client.kubeconfig import load_kubeconfig
from windlass.client.messages import HttpRequest
from windlass.plugin.hostfs.privileges import Ability, can, lacking

PODS = "/api/v1/namespaces/default/pods"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
EVENTS = "/api/v1/namespaces/default/events"
TRIES = 10
MANY = 60
COMPLETIONS = 50
PARALLELISM = 10
LOG_LINES = 50_000
EXEC_TRIES = 300
EXEC_PAUSE_SECONDS = 0.05

# The periodic work of both nodes runs every 10, 15 or 30 seconds.
SETTLE_SECONDS = 5
IDLE_SECONDS = 30

STEP_SECONDS = 180
SERVER = "trap 'exit 0' TERM; httpd -p 8080 -h /etc; sleep 99999 & wait"
PROBE = {"httpGet": {"path": "/passwd", "port": 8080}, "periodSeconds": 5, "failureThreshold": 100}
ROWS = {
    "one": "One pod until Ready, s",
    "many": f"{MANY} pods until Ready, s",
    "delete": "Deleting them, s",
    "job": f"A Job of {COMPLETIONS} short pods, s",
    "cpu": f"CPU with {MANY} idle, probed pods, % of a core",
    "memory": "Memory with them, MB (PSS)",
    "exec": "`kubectl exec true`, ms",
    "logs": "`kubectl logs` of 5 MB, ms",
}
MAX_BURST = 250
"""A node has a /24 for its pods."""
BURST_STEP_SECONDS = 600
BURST_CPU_REQUEST = "3m"
"""The largest burst fits on one core."""
BURST_NODES = (KUBERNETES, "process", "docker")


def server_script():
    """The comment tells these workloads from those of another run on the machine."""
    return f"{SERVER} # {Path('/proc/self/ns/net').readlink()}"


def pod_spec(script, cpu="10m", **fields):
    container = {"name": "main", "image": BUSYBOX, "command": ["sh", "-c", script], **fields}
    return {"restartPolicy": "Never", "containers": [{**container, "resources": {"requests": {"cpu": cpu}}}]}


def metadata(name, group):
    return {"name": name, "labels": {"group": group}}


def has_condition(kind):
    def check(event):
        conditions = event["object"].get("status", {}).get("conditions") or ()
        return any(condition["type"] == kind and condition["status"] == "True" for condition in conditions)

    return check


def kubectl(kubeconfig, *arguments):
    cache = kubeconfig.with_name("kubectl-cache")
    return [_program("kubectl"), f"--kubeconfig={kubeconfig}", f"--cache-dir={cache}", *arguments]


def milliseconds(command):
    began = time.perf_counter()
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    return 1000 * (time.perf_counter() - began)


class Measurement:
    """Measures one cluster, from inside its network namespace."""

    def __init__(self, kubeconfig, *, verbose=False, step_seconds=STEP_SECONDS):
        self._kubeconfig = kubeconfig
        self._verbose = verbose
        self._step_seconds = step_seconds
        self._transport = load_kubeconfig(kubeconfig)

    async def run(self):
        try:
            figures = {"one": await self._single_pods()}
            figures["many"] = await self._start("many", MANY, livenessProbe=PROBE)
            figures |= await self._idle()
            figures["delete"] = await self._delete("many", MANY)
            return figures | {"job": await self._job(), "logs": await self._logs()}
        finally:
            await self._transport.close()

    async def burst(self, count):
        try:
            await self._start("warm", 1)
            await self._delete("warm", 1)
            await self._settle()
            start, start_cpu = await self._with_cpu(self._start("burst", count, cpu=BURST_CPU_REQUEST), count)
            delete, delete_cpu = await self._with_cpu(self._delete("burst", count), count)
            return {"start": start, "start_cpu": start_cpu, "delete": delete, "delete_cpu": delete_cpu}
        finally:
            await self._transport.close()

    async def _with_cpu(self, step, count):
        """Return a step's result, and the machine's CPU time per pod in milliseconds."""
        before = machine_cpu_seconds()
        result = await step
        await self._settle()
        return result, 1000 * (machine_cpu_seconds() - before) / count

    async def start_exec_target(self):
        try:
            await self._start("exec", 1)
        finally:
            await self._transport.close()

    async def _call(self, method, path, body=None, **query):
        encoded = body and json.dumps(body).encode()
        request = HttpRequest(method, path, list(query.items()), {"Content-Type": "application/json"}, encoded)
        response = await self._transport.request(request)
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.status} {response.body[:300]}")
        return json.loads(response.body)

    async def _time(self, path, group, count, is_done, act):
        """Return the seconds from the start of `act` until a watch has seen `count` objects of the group as done."""
        selector = f"group={group}"
        done = set()
        version = (await self._call("GET", path, labelSelector=selector))["metadata"]["resourceVersion"]
        events = self._watch(path, selector, version)
        with suppress(TimeoutError):
            async with asyncio.timeout(self._step_seconds), aclosing(events), asyncio.TaskGroup() as tasks:
                await anext(events)
                began = time.perf_counter()
                tasks.create_task(act())  # a server closes a watch that is not read meanwhile
                async for event in events:
                    if event and is_done(event):
                        done.add(event["object"]["metadata"]["name"])
                    if len(done) == count:
                        return time.perf_counter() - began
        raise RuntimeError(f"{path}: timed out with {len(done)} of {count} done")

    async def _watch(self, path, selector, version):
        """Yield None whenever the watch has connected, and its events. A watch that the server closes is resumed."""
        while True:
            query = [("watch", "1"), ("labelSelector", selector), ("resourceVersion", version)]
            async with self._transport.stream(HttpRequest("GET", path, query)) as stream:
                if stream.status >= 300:
                    raise RuntimeError(f"the watch of {path} failed with status {stream.status}")
                yield None
                rest = b""
                async for chunk in stream.chunks:
                    *lines, rest = (rest + chunk).split(b"\n")
                    for event in map(json.loads, lines):
                        if event["type"] == "ERROR":
                            raise RuntimeError(f"the watch of {path} failed: {event['object']}")
                        version = event["object"]["metadata"]["resourceVersion"]
                        yield event

    async def _start(self, group, count, **fields):
        spec = pod_spec(server_script(), **fields)

        async def create():
            for number in range(count):
                await self._call("POST", PODS, {"metadata": metadata(f"{group}-{number}", group), "spec": spec})

        return await self._time(PODS, group, count, has_condition("Ready"), create)

    async def _delete(self, group, count):
        def delete():
            return self._call("DELETE", PODS, labelSelector=f"group={group}")

        return await self._time(PODS, group, count, lambda event: event["type"] == "DELETED", delete)

    async def _single_pods(self):
        times = []
        for number in range(TRIES + 1):
            times.append(await self._start(f"one{number}", 1))
            await asyncio.sleep(0.1 + number * 0.37 % 0.5)  # uneven, so that the pods do not fall in step with a poll
        await asyncio.gather(*(self._delete(f"one{number}", 1) for number in range(TRIES + 1)))
        return statistics.median(times[1:])

    async def _settle(self):
        """Wait until no Event has been written for a while. Both nodes write those of a burst with a delay."""
        watch = HttpRequest("GET", EVENTS, [("watch", "1")])
        async with asyncio.timeout(self._step_seconds), self._transport.stream(watch) as stream:
            with suppress(TimeoutError):
                async with asyncio.timeout(SETTLE_SECONDS) as quiet:
                    async for _ in stream.chunks:
                        quiet.reschedule(asyncio.get_running_loop().time() + SETTLE_SECONDS)

    async def _idle(self):
        await self._settle()
        cpu, memory = idle_usage(cluster_processes(server_script(), MANY), IDLE_SECONDS, verbose=self._verbose)
        return {"cpu": cpu, "memory": memory}

    async def _job(self):
        spec = {"completions": COMPLETIONS, "parallelism": PARALLELISM, "template": {"spec": pod_spec("true")}}
        job = {"metadata": metadata("job", "job"), "spec": spec}
        return await self._time(JOBS, "job", 1, has_condition("Complete"), lambda: self._call("POST", JOBS, job))

    async def _logs(self):
        pod = {"metadata": metadata("logs", "logs"), "spec": pod_spec(f"yes {'0' * 99} | head -n {LOG_LINES}")}

        def has_succeeded(event):
            return event["object"]["status"]["phase"] == "Succeeded"

        await self._time(PODS, "logs", 1, has_succeeded, lambda: self._call("POST", PODS, pod))
        times = [milliseconds(kubectl(self._kubeconfig, "logs", "logs")) for _ in range(TRIES + 1)]
        return statistics.median(times[1:])


def measure_exec(names):
    """Return the median time of an exec on each node.

    Nearly all of it is kubectl's and runc's, and drifts with the machine by more than the nodes differ. So the clusters
    run side by side, and take turns.
    """
    commands = {}
    times = {name: [] for name in names}
    with ExitStack() as stack:
        for name in names:
            kubeconfig = stack.enter_context(node(name, stock=True))
            asyncio.run(Measurement(kubeconfig).start_exec_target())
            network = stack.enter_context(Path("/proc/self/ns/net").open("rb"))
            enter = ["nsenter", f"--net=/proc/{os.getpid()}/fd/{network.fileno()}"]
            commands[name] = [*enter, *kubectl(kubeconfig, "exec", "exec-0", "--", "true")]
        for turn in range(EXEC_TRIES + 1):
            for name in names if turn % 2 else reversed(names):
                times[name].append(milliseconds(commands[name]))
                time.sleep(EXEC_PAUSE_SECONDS)  # one node's clean-up must not count against the next
    return {name: statistics.median(values[1:]) for name, values in times.items()}


def cell(value):
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def print_table(results, rows):
    real = results.pop(KUBERNETES, None)
    titles = [title for name in results for title in (f"`{name}`", "Ratio")[: 2 if real else 1]]
    titles = ["Kubernetes", *titles] if real else titles
    print(f"| | {' | '.join(titles)} |\n|---|{'--:|' * len(titles)}")
    for key, title in rows.items():
        cells = [cell(real[key])] if real else []
        for figures in results.values():
            cells += [cell(figures[key]), f"{real[key] / figures[key]:.2f}"] if real else [cell(figures[key])]
        print(f"| {title} | {' | '.join(cells)} |")
    if real:
        means = [statistics.geometric_mean(real[key] / figures[key] for key in rows) for figures in results.values()]
        print(f"| Geometric mean | |{''.join(f' | {mean:.2f} |' for mean in means)}")


def compare_with_kubernetes(names, verbose):
    results = {}
    for name in names:
        print(f"Measuring {name}", file=sys.stderr)
        with node(name, stock=True) as kubeconfig:
            results[name] = asyncio.run(Measurement(kubeconfig, verbose=verbose).run())
    print("Measuring exec", file=sys.stderr)
    for name, value in measure_exec(list(results)).items():
        results[name]["exec"] = value
    print_table(results, ROWS)


def compare_bursts(names, count):
    """Print the table of a burst. If a node fails, the others are still measured."""
    results = {}
    failed = []
    for name in names:
        print(f"Measuring {name}", file=sys.stderr)
        try:
            with node(name, stock=True, max_pods=max(count + 1, MAX_PODS)) as kubeconfig:
                results[name] = asyncio.run(Measurement(kubeconfig, step_seconds=BURST_STEP_SECONDS).burst(count))
                print(*(f"  {key} {cell(value)}" for key, value in results[name].items()), file=sys.stderr)
        except Exception:
            traceback.print_exc()
            failed.append(name)
    rows = {
        "start": f"{count} pods until Ready, s",
        "delete": "Deleting them, s",
        "start_cpu": "CPU time per started pod, ms",
        "delete_cpu": "CPU time per deleted pod, ms",
    }
    print_table(results, rows)
    if failed:
        raise SystemExit(f"these nodes failed: {', '.join(failed)}")


def compare_with_peers(sides, rounds, verbose):
    """Print each side's medians. The sides take turns, and their order is reversed in every other round."""
    results = {side: [] for side in sides}
    for number in range(rounds):
        for side in reversed(results) if number % 2 else results:
            print(f"Measuring {side}", file=sys.stderr)
            results[side].append(peers.measure(side, verbose=verbose))
    print(f"| | {' | '.join(SIDES[side][0] for side in results)} |\n|---|{'--:|' * len(results)}")
    for key, title in peers.ROWS.items():
        medians = (statistics.median(figures[key] for figures in series) for series in results.values())
        print(f"| {title} | {' | '.join(map(cell, medians))} |")


def main():
    everything = (KUBERNETES, *RUNTIMES)
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--node", action="append", choices=everything, help="measure only this node; may be repeated")
    parser.add_argument("--burst", type=int, metavar="N", help="measure only the start and deletion of N pods")
    parser.add_argument("--peers", action="store_true", help="compare with Nomad and Docker Swarm")
    parser.add_argument("--side", action="append", choices=SIDES, help="with --peers: only this one; may be repeated")
    parser.add_argument("--rounds", type=int, help="with --peers: print the medians of this many rounds (default: 1)")
    parser.add_argument("--verbose", action="store_true", help="list the idle CPU and memory of each program")
    options = parser.parse_args()
    if options.node if options.peers else options.side or options.rounds:
        parser.error("--side and --rounds need --peers, and --node cannot be combined with it")
    if options.rounds is not None and options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if options.burst is not None and not 1 <= options.burst <= MAX_BURST:
        parser.error(f"--burst must be from 1 to {MAX_BURST}")
    if options.burst and (options.peers or options.verbose):
        parser.error("--burst cannot be combined with --peers or --verbose")
    if not can(Ability.NODE):
        raise SystemExit(f"this benchmark needs {lacking(Ability.NODE)}")
    clean_up_on_sigterm()
    if options.peers:
        compare_with_peers(options.side or SIDES, options.rounds or 1, options.verbose)
    elif options.burst:
        compare_bursts(options.node or BURST_NODES, options.burst)
    else:
        compare_with_kubernetes(options.node or everything, options.verbose)


if __name__ == "__main__":
    main()
