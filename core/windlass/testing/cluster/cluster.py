"""A whole cluster inside the process of a test, for any Kubernetes client or operator.

    with InProcessCluster(tmp_path) as cluster:
        cluster.apply(deployment)
        cluster.wait_for("deployments", "web", lambda it: it["status"].get("readyReplicas") == 3)

API server (memory store, TLS, real authentication and admission), manager with all controllers and the scheduler, and
host agents with the hollow runtime run in an event loop and thread of their own, so that the code under test may be
synchronous, asynchronous, or another process: it gets `kubeconfig`. The methods here are synchronous and may be called
from any thread but the cluster's; in an asynchronous test use `asyncio.to_thread`, or `client()` in its own loop.
"""

import asyncio
import threading
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future
from contextlib import closing, nullcontext, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Any, Self, overload

from windlass.aio.loops import new_event_loop
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjectT, ObjView
from windlass.client.client import Client
from windlass.client.kubeconfig import load_kubeconfig
from windlass.errors import ConfigError, WindlassError
from windlass.gc_tuning import seldom_collecting
from windlass.serving.open_files import PORTABLE_OPEN_FILES, raise_open_files_limit
from windlass.testing.cluster import objects, pods, timeouts
from windlass.testing.cluster.child import ChildCluster, UnavailableFaults, needs_own_process
from windlass.testing.cluster.effects import show_warnings
from windlass.testing.cluster.faults import ApiFaults
from windlass.testing.cluster.identities import HOST, Identities
from windlass.testing.cluster.idle import SkippingClock
from windlass.testing.cluster.nodes import NodeOptions, as_node_options
from windlass.testing.cluster.options import ClusterOptions, nodes_of
from windlass.testing.cluster.parts import ClusterParts
from windlass.testing.cluster.serving import listening_socket
from windlass.testing.cluster.webhooks import WebhookEndpoint, Webhooks

HANG_SECONDS = 60.0


class InProcessCluster:
    """A cluster in this process. Call `start` and `stop`, or use it as a context manager.

    `directory` holds only its credentials. The methods are synchronous, and may be called from any thread but the
    cluster's.
    """

    def __init__(self, directory: Path, options: ClusterOptions | None = None) -> None:
        self.options = options or ClusterOptions()
        self.faults = UnavailableFaults() if self.options.out_of_process else ApiFaults()
        self._identities = Identities(directory)
        self._webhooks = Webhooks(self._identities)
        self._last_applied: dict[str, Obj] = {}
        self._parts: ClusterParts | ChildCluster | None = None
        self._stop: Callable[[], None] = lambda: None
        self._ready: Future[None] = Future()
        self._failure: BaseException | None = None
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread = threading.Thread(target=self._run, name="windlass-cluster", daemon=True)

    # -- lifecycle

    def start(self) -> Self:
        """Start the cluster and wait until the API responds and every node is Ready. Raises any start-up error."""
        self._identities.directory.mkdir(parents=True, exist_ok=True)
        with suppress(ValueError, OSError):  # a small cluster also runs within the present limit
            raise_open_files_limit(PORTABLE_OPEN_FILES)
        self._thread.start()
        try:
            self._ready.result(HANG_SECONDS)
        except BaseException:
            self.stop()
            raise
        show_warnings(self.unused_plugins)
        return self

    def stop(self) -> None:
        """Stop the cluster and wait for it. Idempotent."""
        self._stop()
        if self._thread.ident is not None:
            self._thread.join(HANG_SECONDS)
        self._webhooks.close()

    def __enter__(self) -> Self:
        """Start the cluster."""
        return self.start()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop the cluster."""
        self.stop()

    def _run(self) -> None:
        try:
            tuning = nullcontext() if self.options.out_of_process else seldom_collecting()
            with tuning, asyncio.Runner(loop_factory=new_event_loop) as runner:
                runner.run(self._serve())
        except BaseException as error:  # noqa: BLE001 - raised again by `start` or `_running`
            if self._ready.done():
                self._failure = error
            else:
                self._ready.set_exception(error)

    async def _serve(self) -> None:
        loop = asyncio.get_running_loop()
        stop = asyncio.Event()
        self._loop = loop
        self._stop = lambda: _call_if_open(loop, stop.set)
        if self.options.out_of_process:
            self._parts = ChildCluster(self._identities.directory, self.options)
            await self._parts.run(lambda: self._ready.set_result(None), stop)
            return
        with closing(listening_socket(HOST)) as listener:
            self._parts = ClusterParts(self._identities.directory, self.options, self.faults, listener)
            await self._parts.run(lambda: self._ready.set_result(None), stop)

    # -- access

    @property
    def kubeconfig(self) -> Path:
        """A kubeconfig of an administrator, for kubectl and for any client library."""
        return self._identities.kubeconfig

    @property
    def server(self) -> str:
        """The API server's URL."""
        return f"https://{HOST}:{self._running().port}"

    @property
    def unused_plugins(self) -> list[str]:
        """A message for each part of the requested plugins that cannot take effect in this cluster."""
        return self._running().unused

    def client(self) -> Client:
        """Return an asyncio client that connects over HTTPS, for use in the caller's event loop.

        The caller closes it.
        """
        return Client(load_kubeconfig(self.kubeconfig), user_agent="windlass-testing")

    def run[T](self, work: Callable[[Client], Awaitable[T]]) -> T:
        """Run `work(client)` as an administrator in the cluster's event loop, and return its result."""
        parts = self._running()
        if self._loop is None or threading.current_thread() is self._thread:
            raise RuntimeError("this blocking call would deadlock on the cluster's own thread")

        async def call_work() -> T:
            if isinstance(parts.clock, SkippingClock):  # the test may have changed something, in any way
                parts.clock.note_activity()
            return await work(parts.client)

        return asyncio.run_coroutine_threadsafe(call_work(), self._loop).result()

    def _running(self) -> ClusterParts | ChildCluster:
        if self._failure is not None:
            raise WindlassError(f"the cluster is not running: it failed with {self._failure!r}") from self._failure
        if self._parts is None or not self._thread.is_alive():
            raise WindlassError("the cluster is not running: call start(), or use it as a context manager")
        return self._parts

    # -- objects

    def apply(self, *manifests: Mapping[str, Any] | str | Path) -> list[Obj]:
        """Create or patch the objects of mappings, YAML texts or files, and return them. Each may be a `List`.

        The default namespace is `default`. A field that an earlier call set and this one omits is removed. What
        the cluster has added to a built-in object's lists stays, such as a pod's token volume.
        """
        wanted = [obj for manifest in manifests for obj in objects.objects_of(manifest)]
        return self.run(lambda client: objects.apply_all(client, wanted, self._last_applied))

    @overload
    def patch(self, plural: str, name: str, changes: ObjView, namespace: str = "default") -> Obj: ...

    @overload
    def patch(self, plural: Resource[ObjectT], name: str, changes: ObjView, namespace: str = "default") -> ObjectT: ...

    def patch(
        self, plural: str | Resource[ObjView], name: str, changes: ObjView, namespace: str = "default"
    ) -> ObjView:
        """Change some fields of an object with a JSON merge patch, and return it. Raises NotFoundError."""
        return self.run(lambda client: objects.patch(client, plural, name, changes, namespace))

    @overload
    def get(self, plural: str, name: str, namespace: str = "default") -> Obj: ...

    @overload
    def get(self, plural: Resource[ObjectT], name: str, namespace: str = "default") -> ObjectT: ...

    def get(self, plural: str | Resource[ObjView], name: str, namespace: str = "default") -> ObjView:
        """Return an object of a resource such as `pods` or `websites.example.org`. Raises NotFoundError.

        Each method that takes such a name also takes a `Resource`, whose type its result then has.
        """
        return self.run(lambda client: objects.get(client, plural, name, namespace))

    @overload
    def list(self, plural: str, namespace: str = "default", *, label_selector: str = "") -> list[Obj]: ...

    @overload
    def list(
        self, plural: Resource[ObjectT], namespace: str = "default", *, label_selector: str = ""
    ) -> list[ObjectT]: ...

    def list(
        self, plural: str | Resource[ObjView], namespace: str = "default", *, label_selector: str = ""
    ) -> list[Any]:
        """Return all objects of a namespace; '' means all namespaces."""
        return self.run(lambda client: objects.list_all(client, plural, namespace, label_selector))

    def delete(self, plural: str | Resource[ObjView], name: str, namespace: str = "default") -> None:
        """Delete an object as `kubectl delete --wait=false` does. Raises NotFoundError."""
        self.run(lambda client: objects.delete(client, plural, name, namespace))

    @overload
    def wait_for(
        self,
        plural: str,
        name: str,
        condition: Callable[[Obj], Any] = bool,
        *,
        namespace: str = "default",
        seconds: float = HANG_SECONDS,
    ) -> Obj: ...

    @overload
    def wait_for(
        self,
        plural: Resource[ObjectT],
        name: str,
        condition: Callable[[ObjectT], Any] = bool,
        *,
        namespace: str = "default",
        seconds: float = HANG_SECONDS,
    ) -> ObjectT: ...

    def wait_for(
        self,
        plural: str | Resource[ObjView],
        name: str,
        condition: Callable[[Any], Any] = bool,
        *,
        namespace: str = "default",
        seconds: float = HANG_SECONDS,
    ) -> ObjView:
        """Wait until `condition(object)` is true, and return the object. An absent object is passed as {}.

        This uses a watch. With a virtual clock it advances time, by at most `seconds`. Raises TimeoutError with the
        object's status, its events and the diagnosis of `windlass why`.
        """
        __tracebackhide__ = True  # pytest shows the test's line
        expected = objects.Expectation(plural, name, namespace, condition)
        try:
            return self._wait(expected, seconds)
        except objects.UnmetError as error:
            explain = partial(timeouts.explain, expected=expected, last=error.last, options=self.options)
            raise TimeoutError(f"{error}:\n{self.run(explain)}") from None

    def _wait(self, expected: objects.Expectation, seconds: float) -> Obj:
        clock = self._running().clock
        if isinstance(clock, SkippingClock):
            return self.run(lambda client: objects.wait_virtually(client, expected, clock, seconds))
        return self.run(lambda client: objects.wait_watching(client, expected, seconds))

    # -- pods

    def finish_pod(self, name: str, *, container: str | None = None, namespace: str = "default") -> Obj:
        """Make a pod's running containers, or one of them, exit with code 0. Return the pod once its status shows it.

        The pod's restart policy applies. Sidecars are affected only by name. Raises WindlassError if nothing runs.
        """
        return self._exit(name, namespace, container, exit_code=0, reason="Completed")

    def fail_pod(
        self,
        name: str,
        *,
        exit_code: int = 1,
        message: str = "",
        container: str | None = None,
        namespace: str = "default",
    ) -> Obj:
        """Like `finish_pod`, but the containers exit with an error. `message` is their termination message."""
        if exit_code not in range(1, 256):
            raise WindlassError(f"exit_code must be from 1 to 255, not {exit_code!r}; for 0, call finish_pod")
        return self._exit(name, namespace, container, exit_code=exit_code, reason="Error", message=message)

    def oom_kill_pod(self, name: str, *, container: str | None = None, namespace: str = "default") -> Obj:
        """Like `finish_pod`, but the containers are `OOMKilled`, with exit code 137."""
        return self._exit(name, namespace, container, exit_code=pods.OOM_EXIT_CODE, reason="OOMKilled")

    def fail_readiness(
        self,
        name: str,
        *,
        message: str = "failure injected by the test",
        container: str | None = None,
        namespace: str = "default",
    ) -> Obj:
        """Make a pod's running containers, or one of them, unready. Return the pod once its status shows it.

        This lasts until `restore_readiness` or the container's restart, and needs no probe. `message` is for the event.
        """
        pod = self.get("pods", name, namespace)
        containers = pods.running_containers(pod, container)
        self._command(pod, pods.SET_READINESS, pod=pod, containers=containers, failure=message)
        return self.wait_for("pods", name, lambda it: pods.are_unready(it, containers), namespace=namespace)

    def restore_readiness(self, name: str, *, container: str | None = None, namespace: str = "default") -> None:
        """Undo `fail_readiness` for all containers, or for one. Their probes decide again, so wait for the result."""
        pod = self.get("pods", name, namespace)
        containers = pods.running_containers(pod, container) if container else pods.all_running_containers(pod)
        self._command(pod, pods.SET_READINESS, pod=pod, containers=containers, failure=None)

    def write_log(self, name: str, *lines: str, container: str | None = None, namespace: str = "default") -> None:
        """Append lines to the log of a container that has started; by default the one that `kubectl logs` reads."""
        if not all(isinstance(line, str) for line in lines):
            raise WindlassError('write_log takes each line as a string: write_log("web", "first", "second")')
        pod = self.get("pods", name, namespace)
        split = [part for line in lines for part in line.removesuffix("\n").split("\n")]
        self._command(pod, "write_log", container_id=pods.log_container(pod, container), lines=split)

    def _exit(self, name: str, namespace: str, container: str | None, **result: Any) -> Obj:
        pod = self.get("pods", name, namespace)
        containers = pods.running_containers(pod, container)
        self._command(pod, "exit_containers", container_ids=list(containers.values()), **result)
        return self.wait_for("pods", name, lambda it: pods.have_exited(it, containers), namespace=namespace)

    def _command(self, pod: Obj, method: str, /, **arguments: Any) -> None:
        self._execute(pods.NodeCommand(pod["spec"]["nodeName"], method, arguments))

    def _execute(self, command: pods.NodeCommand) -> None:
        parts = self._running()
        self.run(lambda _client: parts.execute(command))

    # -- webhooks

    def serve_webhook(
        self, function: Callable[[Obj], Any], *, service: str = "", namespace: str = "default", path: str = ""
    ) -> WebhookEndpoint:
        """Serve an admission or conversion webhook until the cluster stops.

        `function` gets a review's `request` and returns its `response`; None allows the request. It receives the calls
        of every webhook that names this Service, or with `path` only the calls of that path.
        """
        self._running()
        return self._webhooks.serve(function, service, namespace, path)

    def webhook_endpoint(self, *, service: str = "", namespace: str = "default", path: str = "") -> WebhookEndpoint:
        """Return an address and a certificate for a webhook server that the test starts.

        It receives the calls of every webhook that names this Service, or with `path` only the calls of that path.
        """
        self._running()
        return self._webhooks.reserve(service, namespace, path)

    # -- time and faults

    def advance(self, seconds: float) -> None:
        """Advance the virtual clock, running everything that becomes due.

        Raises WindlassError with the system clock.
        """
        clock = self._running().clock
        if not isinstance(clock, SkippingClock):
            raise WindlassError("this cluster uses the system clock: pass ClusterOptions(virtual_clock=True)")
        self.run(lambda _client: clock.advance(seconds))

    def add_node(self, node: NodeOptions | Mapping[str, Any]) -> None:
        """Start a node, as if a machine had booted. It needs a `name` that no node has had. Raises ConfigError.

        This does not wait until the Node is Ready, so a fake provider of machines can call it from its thread.
        """
        parts = self._running()
        if isinstance(parts, ChildCluster):
            raise needs_own_process("add_node")
        if not as_node_options(node).name:
            raise ConfigError('add_node needs a name, as in add_node({"name": "node2"})')
        (complete,) = nodes_of(replace(self.options, nodes=[node]))
        self.run(lambda _client: parts.add_node(complete))

    def stop_node(self, name: str) -> None:
        """Stop a node's agent for good, as if its machine had failed. Raises WindlassError for an unknown node.

        Its Node stays until you delete it.
        """
        parts = self._running()
        if isinstance(parts, ChildCluster):
            raise needs_own_process("stop_node")
        self.run(lambda _client: parts.stop_node(name))

    def fail_runtime(self, node_name: str, verb: str, *, reason: str = "RuntimeError", times: int = -1) -> None:
        """Make the next `times` calls of a method of a node's runtime fail.

        -1 means all calls, and 0 removes the fault.
        """
        parts = self._running()
        if isinstance(parts, ChildCluster):
            raise needs_own_process("fail_runtime")

        async def inject(_client: Client) -> None:
            parts.runtimes[node_name].fail(verb, reason=reason, times=times)

        self.run(inject)


def _call_if_open(loop: asyncio.AbstractEventLoop, call: Callable[[], None]) -> None:
    """Schedule a call in a loop from another thread, unless the loop is closed."""
    if not loop.is_closed():
        loop.call_soon_threadsafe(call)
