"""What an Executor sees of a cluster, with local processes for pods; and a base image for a real one."""

import asyncio
import os
import re
import signal
import subprocess
import sys
from contextlib import asynccontextmanager, suppress
from types import SimpleNamespace
from unittest import mock

from tests.support import runnable_python
from windlass.apis.resources import EVENTS, JOBS, PODS
from windlass_run.executor import hosts

PYTHON = (sys.executable, "-S")
"""Without site-packages, as an image has neither Windlass nor cloudpickle."""


def worker_base(path, *, is_complete=False):
    """Write a base image whose standard library is enough for cloudpickle, or else for CPython's tests. Return its path."""
    packages = (*runnable_python.PACKAGES, "logging", "string")
    extensions = re.compile(rf"{runnable_python.EXTENSIONS.pattern}|_(opcode|pickle|typing)\.")
    if is_complete:
        packages += ("asyncio", "concurrent", "multiprocessing", "unittest")
        extensions = re.compile("(?!_tkinter)")
    with mock.patch.multiple(runnable_python, PACKAGES=packages, EXTENSIONS=extensions):
        path.write_bytes(runnable_python.runnable_base())
    return path


def kill_group(process):
    if process.returncode is None:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)


class Stream:
    """An exec session. While `is_half_open`, nothing passes. `cut` ends it without the worker noticing."""

    def __init__(self, process):
        self.process, self.is_half_open, self.is_cut = process, False, False
        self.received, self.loop = asyncio.Queue(), asyncio.get_running_loop()

    async def pump(self):
        async def copy(channel, reader):
            while data := await reader.read(1 << 16):
                if not self.is_half_open:
                    self.received.put_nowait((channel, data))

        await asyncio.gather(copy(1, self.process.stdout), copy(2, self.process.stderr))
        if not self.is_half_open:
            self.received.put_nowait(None)

    def cut(self):
        self.is_half_open = self.is_cut = True
        self.loop.call_soon_threadsafe(self.received.put_nowait, None)

    async def __aiter__(self):
        while message := await self.received.get():
            yield message

    async def send(self, channel, data):
        with suppress(ConnectionError):
            if not self.is_half_open and not self.process.stdin.is_closing():
                self.process.stdin.write(data)
                await self.process.stdin.drain()


class LocalCluster:
    """Replaces the API in `hosts`. A pod has the keeper's state, unless `status` returns another for its number."""

    def __init__(self, root, patch):
        self.root, self.jobs, self.keepers, self.streams, self.closed_streams = root, {}, {}, [], []
        self.status = lambda number: None
        self.job_status, self.events, self.errors, self.polls, self.rewrite = {}, [], [], 0, str
        self.has_pods = True
        kubeconfig = SimpleNamespace(namespace="team", transport=lambda: None, extension=lambda name: None)
        patch(hosts, "connection_of", lambda context: SimpleNamespace(kubeconfig=kubeconfig))
        patch(hosts, "Client", lambda transport: self)
        patch(hosts, "submit", self.submit)
        patch(hosts, "open_channels", self.open_channels)
        patch(hosts, "HEARTBEAT_FILE", "heartbeat")

    async def submit(self, client, objects):
        self.fail_if_told("submit")
        (job,) = objects
        name = job["metadata"]["name"]
        job["metadata"]["uid"] = name
        (self.root / name).mkdir()
        command = job["spec"]["template"]["spec"]["containers"][0]["command"]
        self.jobs[name] = job
        self.keepers[name] = subprocess.Popen([*PYTHON, *command[1:]], cwd=self.root / name)
        return job

    def fail_if_told(self, operation):
        if self.errors and self.errors[0][0] == operation:
            raise self.errors.pop(0)[1]

    async def list(self, resource, namespace, label_selector="", field_selector=""):
        self.fail_if_told("list")
        name = label_selector.partition("=")[2]
        if resource is EVENTS:
            return {"items": self.events}
        self.polls += resource is JOBS
        if name not in self.jobs or (resource is PODS and not self.has_pods):
            return {"items": []}
        if resource is JOBS:
            return {"items": [self.jobs[name] | {"status": self.job_status}]}
        code = self.keepers[name].poll()
        status = self.status(list(self.keepers).index(name)) or (
            pod_status("Running", running={})
            if code is None
            else pod_status("Succeeded", terminated={"exitCode": code})
        )
        pod = {"metadata": {"name": name, "uid": name}, "spec": self.jobs[name]["spec"]["template"]["spec"]}
        return {"items": [pod | {"status": status}]}

    async def delete(self, resource, name, namespace, propagation_policy):
        self.fail_if_told("delete")
        self.jobs.pop(name, None)

    @asynccontextmanager
    async def open_channels(self, client, path, params):
        self.fail_if_told("exec")
        words = [self.rewrite(value) for key, value in params if key == "command"]
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        cwd = self.root / path.split("/")[-2]
        process = await asyncio.create_subprocess_exec(*PYTHON, *words[1:], cwd=cwd, start_new_session=True, **pipes)
        self.streams.append(stream := Stream(process))
        pump = asyncio.create_task(stream.pump())
        try:
            yield stream
        finally:
            self.closed_streams.append((process, pump))
            if not stream.is_cut:
                process.stdin.close()

    async def close(self):
        for process, pump in self.closed_streams:
            kill_group(process)
            process.stdin.close()
            await asyncio.gather(process.wait(), process.stdin.wait_closed(), pump, return_exceptions=True)

    def stop(self):
        for keeper in self.keepers.values():
            keeper.kill()
            keeper.wait()


def pod_status(phase, **state):
    return {"phase": phase, "containerStatuses": [{"name": "main", "state": state}]}
