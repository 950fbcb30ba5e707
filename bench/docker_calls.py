"""The CPU time of each call that a pod with one container needs on Docker, and the memory of its shims.

It compares three designs, which take turns: a shim for each container, a shim that the container shares with its
sandbox, and a container without a sandbox. The last one is no pod, and shows what any other design could save at most.
Docker before 24 cannot share a shim, so the first two are the same there.

Times are the medians of `BENCH_ROUNDS` rounds with `BENCH_PODS` pods, in milliseconds per pod. They come from cgroups,
which also count the programs that have exited. The client's own time is left out.

It needs root, busybox-static, and the dockerd to measure on the PATH. The daemon is private.
"""

import asyncio
import os
import statistics
import sys
from collections import defaultdict
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from servers import clean_up_on_sigterm, cpu_seconds, memory_kib

from windlass.plugin.hostfs.privileges import Ability, can, lacking
from windlass.plugin.interfaces.runtime import ContainerConfig, SandboxConfig
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import private_network
from windlass_runtime import pod_cgroups
from windlass_runtime.docker import translate
from windlass_runtime.docker.driver import build
from windlass_runtime.docker.sdk import SdkEngine
from windlass_runtime.linux import cgroups

PODS = int(os.environ.get("BENCH_PODS", "20"))
ROUNDS = int(os.environ.get("BENCH_ROUNDS", "3"))
CONCURRENT_CALLS = 8
GROUP = f"windlass-bench-{os.getpid()}"
PARTS = ("dockerd", "containerd", "pods")
SEPARATE = "A shim each"
SHARED = "A shared shim"
ALONE = "No sandbox"
PLACE = translate.Place("bench", oom_floor=0, cgroup_parent=f"/{GROUP}/pods", runtime="runc")
CONTAINER = ContainerConfig("main", 0, "busybox:local", command=["sleep", "3600"], seccomp_profile="unconfined")


def container_body(design, sandbox_id):
    body = translate.container_body(CONTAINER, replace(PLACE, sandbox_id=sandbox_id))
    if design != SHARED:
        del body["HostConfig"]["Annotations"]
    if design == ALONE:
        body["HostConfig"] |= {"NetworkMode": "none", "IpcMode": "private"}
        body["NetworkDisabled"] = True
    return body


def parent_of(pid):
    return int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[1])


class Measurement:
    """`times` has the samples of each design and call: those of dockerd, containerd, and the shims with runc."""

    def __init__(self, daemon):
        self.times = defaultdict(lambda: defaultdict(list))
        self.shim_megabytes = defaultdict(list)
        self._engine = SdkEngine(daemon.endpoint)
        self._driver = build({"endpoint": daemon.endpoint, "node_name": PLACE.node_name})
        self._containerd = int((daemon.root / "exec/containerd/containerd.pid").read_text())
        for part in PARTS:
            cgroups.folder(f"{GROUP}/{part}", "cpuacct", cgroups.ROOT).mkdir(parents=True)
        for part, pid in (("dockerd", daemon.process.pid), ("containerd", self._containerd)):
            (cgroups.folder(f"{GROUP}/{part}", "cpuacct", cgroups.ROOT) / "cgroup.procs").write_text(str(pid))

    async def run(self):
        await self._driver.start()
        following = asyncio.create_task(self._follow_events())
        try:
            for number in range(ROUNDS):
                designs = (SEPARATE, SHARED, ALONE)
                for design in reversed(designs) if number % 2 else designs:
                    await self._round(design)
        finally:
            following.cancel()
            await asyncio.wait([following])
            await self._driver.close()
            await self._engine.close()

    async def _follow_events(self):
        """Without them, the driver would poll for exits."""
        async for _ in self._driver.events():
            pass

    def _used_seconds(self):
        dockerd, with_children, pods = (pod_cgroups.usage(f"/{GROUP}/{part}").cpu_seconds for part in PARTS)
        containerd = cpu_seconds(self._containerd)
        return dockerd, containerd, with_children - containerd + pods

    async def _round(self, design):
        engine = self._engine
        slots = asyncio.Semaphore(CONCURRENT_CALLS)

        async def measure(title, call, arguments):
            async def in_turn(argument):
                async with slots:
                    return await call(argument)

            before = self._used_seconds()
            results = await asyncio.gather(*map(in_turn, arguments))
            used = [1000 * (now - then) / PODS for then, now in zip(before, self._used_seconds(), strict=True)]
            self.times[design][title].append(used)
            return results

        def kill(container_id):
            return self._driver.stop_container(container_id, 0)

        sandbox = translate.sandbox_body(SandboxConfig("pod", "default", "uid"), PLACE)
        sandboxes = await measure("Create the sandbox", engine.create_container, [sandbox] * PODS * (design != ALONE))
        await measure("Start the sandbox", engine.start_container, sandboxes)
        bodies = [container_body(design, sandbox_id) for sandbox_id in sandboxes or [""] * PODS]
        containers = await measure("Create the container", engine.create_container, bodies)
        await measure("Start the container", engine.start_container, containers)
        found = await measure("Inspect both", engine.inspect_container, sandboxes + containers)
        shims = {parent_of(attrs["State"]["Pid"]) for attrs in found}
        self.shim_megabytes[design].append(sum(memory_kib(pid, "Pss") for pid in shims) / 1024 / PODS)
        await measure("Stop the container", kill, containers)
        await measure("Stop the sandbox", kill, sandboxes)
        await measure("Remove both", engine.remove_container, containers + sandboxes)


def print_tables(measurement):
    for design, calls in measurement.times.items():
        rows = {title: list(map(statistics.median, zip(*samples, strict=True))) for title, samples in calls.items()}
        rows["Total"] = list(map(sum, zip(*rows.values(), strict=True)))
        print(f"\n| {design} | dockerd | containerd | Shims and runc | Total |\n|---|--:|--:|--:|--:|")
        for title, parts in rows.items():
            print(f"| {title} | {' | '.join(f'{value:.0f}' for value in (*parts, sum(parts)))} |")
        print(f"\nShims: {statistics.median(measurement.shim_megabytes[design]):.1f} MB per pod (PSS)")


def remove_groups():
    for hierarchy in cgroups.hierarchies():
        for name in (*PARTS, ""):
            with suppress(FileNotFoundError):
                (hierarchy / GROUP / name).rmdir()


def main():
    if not can(Ability.NODE):
        sys.exit(f"this benchmark needs {lacking(Ability.NODE)}")
    clean_up_on_sigterm()
    try:
        with private_network(), PrivateDockerd.temporary(options=["--exec-opt=native.cgroupdriver=cgroupfs"]) as daemon:
            daemon.import_busybox()
            print("Docker", daemon.docker("version", "--format={{.Server.Version}}").strip())
            measurement = Measurement(daemon)
            asyncio.run(measurement.run())
    finally:
        remove_groups()
    print_tables(measurement)


if __name__ == "__main__":
    main()
