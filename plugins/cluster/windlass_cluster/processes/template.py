"""The template: imports what the servers have in common, and forks them, so that they share those pages of memory.

Its input has one JSON request per line, and it exits at the end of it. It prints an empty line once it is ready, and
then one line for each request: the pid of the server, or nothing if that could not be started. A server is forked
twice, so that the supervisor becomes its parent. That supervisor may be from an earlier release, so requests only gain
optional keys.

A child copies each page that it writes to, and Python writes to an object whenever it counts a reference to it. So
`MODULES` has only what at least two servers import, and none of them may start a thread or read a server's own
variables.
"""

import gc
import json
import os
import runpy
import sys
import traceback
from collections.abc import Mapping, Sequence
from importlib import import_module, metadata
from typing import TypedDict

from windlass.version import OWN_DISTRIBUTION
from windlass_cluster.processes.identity import show_as

MODULES = (
    "windlass.logs",
    "windlass.cli.main",
    "windlass.cli.plugin_commands",
    "windlass.plugin.loading.manager",
    "windlass.plugin.isolation.watchdog",
    "windlass.plugin.reports.publishing",
    "windlass.plugin.apiserver",
    "windlass.plugin.contexts",
    "windlass.apis.builtin",
    "windlass.client.failover",
    "windlass.client.kubeconfig",
    "windlass.client.reconcile",
    "windlass.client.recorder",
    "windlass.client.transport",
    "windlass.serving.http",
    "windlass.serving.server",
    "windlass.serving.spdy.upgrade",
    "windlass.apimachinery.parsing.manifests",
    "windlass_kinds.objects.pods",
    "windlass_kinds.objects.volumes",
    "windlass_kinds.core.v1.pods.pod",
    "falcon.asgi",
)


class Request(TypedDict):
    """A server to start. `command` is `PYTHON -P -m MODULE ARGUMENT...`."""

    command: Sequence[str]
    environment: Mapping[str, str]
    log: str


def preload() -> None:
    """Import `MODULES` and the modules that register the built-in plugins. Third-party code is left to the servers."""
    gc.disable()
    for name in MODULES:
        import_module(name)
    for entry_point in metadata.distribution(OWN_DISTRIBUTION).entry_points.select(group="windlass"):
        import_module(entry_point.module)
    gc.freeze()  # a collection in a child would write to every object
    gc.enable()


def serve() -> Request | None:
    """Fork for each request. Returns the request in its server, and None in the template at the end of its input."""
    os.write(1, b"\n")
    for line in sys.stdin:
        request: Request = json.loads(line)
        child = os.fork()
        if child == 0:
            _fork_server(request)
            return request
        os.waitpid(child, 0)
        os.write(1, b"\n")
    return None


def _fork_server(request: Request) -> None:
    """Return in a new process that is set up like one from `spawn`. The calling process prints its pid and exits."""
    try:
        show_as(request["command"], request["environment"])
        responses = os.dup(1)
        nothing = os.open(os.devnull, os.O_RDONLY)
        log = os.open(request["log"], os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        for descriptor, number in ((nothing, 0), (log, 1), (log, 2)):
            os.dup2(descriptor, number)
        pid = os.fork()
        if pid == 0:
            os.setsid()
            for descriptor in (responses, nothing, log):
                os.close(descriptor)
            return
        os.write(responses, str(pid).encode())
    except OSError:
        traceback.print_exc()
    os._exit(0)


def run(request: Request) -> None:
    """Do what the interpreter does for the request's command."""
    os.environ.clear()
    os.environ.update(request["environment"])
    sys.orig_argv = list(request["command"])
    sys.argv = sys.orig_argv[3:]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    preload()
    forked = serve()
    if forked:
        run(forked)
