"""The probes of a control plane. They use ordinary objects, so they work with managers of any release.

The objects have a label, by which any control plane deletes those that a crash has left. The pod is a holder, which has
no image or process, whatever an admission plugin adds to it. It has the lowest priority, and never preempts.
"""

import re
import socket
import time
from collections.abc import Callable
from contextlib import closing, suppress
from uuid import uuid4

from prometheus_client.parser import text_string_to_metric_families

from windlass.apimachinery.meta import get_condition
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import EVENTS, PLUGINREPORTS, PODS, PRIORITYCLASSES, REPLICASETS
from windlass.cli.local.api import fetch
from windlass.cli.local.control_plane import MANAGER_LEASE
from windlass.client.election import offer_to
from windlass.client.messages import path_of
from windlass.plugin.node_workers import holder_pod_spec
from windlass_cluster.rollouts.machine.connection import Connection, RequestError
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.model import RolloutError

PROBE_SECONDS = 45.0
POLL_SECONDS = 0.1
RETRY_SECONDS = 10.0
"""An API server that has just started may reject requests until its caches are synced."""
NAMESPACE = "kube-system"
LABEL = "windlass.dev/rollout-probe"
"""Marks the objects that a rollout creates to probe the control plane."""
PREFIX = "windlass-probe-"
LOWEST_PRIORITY = -(2**31)
MAX_TERMS = 3
"""How often a probe runs if the manager keeps losing the Lease."""
MIN_EXITS = 2
"""One exit of a controller may be due to an outage of the API server."""
PLUGIN_FAILURE = re.compile(r"scheduler plugin \S+ failed in ")
"""A pod whose `pre_enqueue`, `reserve` or `permit` raises may have any reason, but has this message."""


class SkippedError(Exception):
    """A probe cannot be carried out, although nothing is broken."""


def poll[T](result: Callable[[], T | None], failure: str) -> T:
    """Return the first true result. A failed request is repeated. Raises RolloutError after `PROBE_SECONDS`."""
    deadline = time.monotonic() + PROBE_SECONDS
    while True:
        try:
            found = result()
            if found:
                return found
            reason = failure
        except RequestError as error:
            reason = str(error)
        if time.monotonic() > deadline:
            raise RolloutError(reason)
        time.sleep(POLL_SECONDS)


def own_reports(host: Host, reports: list[Obj]) -> list[Obj]:
    """Return the specs of the PluginReports that this machine's processes have published."""
    hosts = (host.cluster.own_address, socket.gethostname())
    nodes = [node for node, _ in host.cluster.identities()]
    specs = []
    for report in reports:
        spec = report["spec"]
        name = spec["instance"].rsplit(":", 1)[0]
        own_names = nodes if spec["process"] == "hostagent" else hosts
        if name in own_names:
            specs.append(spec)
    return specs


def delete_probes(connection: Connection) -> None:
    """Delete the objects of all probes and their Events, as far as that is possible now."""
    for resource in (PODS, REPLICASETS, PRIORITYCLASSES):
        with suppress(RequestError):
            for obj in connection.request(f"{path_of(resource, NAMESPACE)}?labelSelector={LABEL}")["items"]:
                connection.delete(resource, obj["metadata"]["name"], NAMESPACE)
    with suppress(RequestError):
        for event in connection.request(path_of(EVENTS, NAMESPACE))["items"]:
            if re.fullmatch(f"{PREFIX}[0-9a-f]{{32}}", event["involvedObject"].get("name", "")):
                connection.delete(EVENTS, event["metadata"]["name"], NAMESPACE)


class ControlPlane:
    """Probes this machine's API server and manager. Each probe raises RolloutError and SkippedError."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._connection = Connection(host.cluster, host.data_dir, [host.cluster.server])

    def write(self) -> None:
        """Write in a dry run. A policy may deny a pod, but no cluster works without its Leases."""

        def renew() -> Obj:
            lease = self._connection.request(MANAGER_LEASE)
            return self._connection.request(f"{MANAGER_LEASE}?dryRun=All", "PUT", lease)

        with closing(self._connection):
            poll(renew, "")
            with suppress(SkippedError):
                self._create(PODS, "Pod", {"spec": _pod_spec()}, "?dryRun=All")

    def lead(self) -> None:
        """Make this machine's manager the leader."""
        # `windlass restart` returns once any manager leads, and a Lease offered to the previous one would stay unused.
        identity = poll(self._identity, f"it did not start within {PROBE_SECONDS:g} s")

        def is_leader() -> bool:
            lease = self._connection.request(MANAGER_LEASE)
            holder = lease["spec"].get("holderIdentity")
            if holder not in (identity, offer_to(identity)):
                offered = {**lease, "spec": {**lease["spec"], "holderIdentity": offer_to(identity)}}
                self._connection.request(MANAGER_LEASE, "PUT", offered)
            return bool(holder == identity)

        with closing(self._connection):
            poll(is_leader, f"it did not acquire the Lease within {PROBE_SECONDS:g} s")

    def reconcile(self) -> None:
        """Wait for the status of an empty ReplicaSet."""
        labels = {LABEL: uuid4().hex}
        template = {"metadata": {"labels": labels}, "spec": _pod_spec()}
        spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}

        def probe() -> None:
            path = self._create(REPLICASETS, "ReplicaSet", {"spec": spec})
            failure = f"it wrote no status within {PROBE_SECONDS:g} s"
            poll(lambda: self._read(path).get("status", {}).get("observedGeneration"), failure)

        self._run_as_leader("controllers/replicaset", probe)

    def schedule(self) -> None:
        """Wait for the scheduler's decision on a pod. That no node fits is a valid one, and has called every filter."""

        def probe() -> None:
            priority = {"value": LOWEST_PRIORITY, "preemptionPolicy": "Never"}
            name = self._create(PRIORITYCLASSES, "PriorityClass", priority).rpartition("/")[2]
            # Admission reads the classes from a cache, and denies the pod until that has the new one.
            path = poll(lambda: self._create_pod(name), f"the API server does not find the PriorityClass {name}")
            failure = f"it made no decision within {PROBE_SECONDS:g} s"
            poll(lambda: self._is_decided(path), failure)

        self._run_as_leader("schedulers/", probe)

    def exiting_loops(self) -> set[str]:
        """Return the controllers and schedulers that this machine's manager has had to restart repeatedly."""
        loops = set()
        for report in self._manager_reports():
            code, body = fetch(f"http://127.0.0.1:{report['instance'].rpartition(':')[2]}", "/metrics", None)
            for family in text_string_to_metric_families(body.decode() if code == 200 else ""):
                restarts = (sample for sample in family.samples if sample.name == "windlass_restarts_total")
                loops |= {sample.labels["loop"] for sample in restarts if sample.value >= MIN_EXITS}
        return loops

    def _identity(self) -> str:
        """Return the identity of the manager that runs, or '' until it has written it."""
        record = self._host.processes.get("manager")
        identity = ""
        with suppress(FileNotFoundError):
            identity = (self._host.data_dir.run / "manager.identity").read_text()
        return identity if record and f"_{record.pid}_" in identity else ""

    def _manager_reports(self) -> list[Obj]:
        with suppress(RequestError), closing(self._connection):  # the reports are optional
            specs = own_reports(self._host, self._connection.items(PLUGINREPORTS))
            return [spec for spec in specs if spec["process"] == "manager"]
        return []

    def _run_as_leader(self, driver: str, probe: Callable[[], None]) -> None:
        """Run the probe of a driver unless that is turned off, and repeat it if another manager may have responded.

        A healthy manager stops leading if its API server takes long to restart. The Lease names it until it expires, so
        `lead` does not notice that, and a standby takes over during the probe.
        """
        plugins = [plugin for report in self._manager_reports() for plugin in report.get("plugins") or ()]
        drivers = (name for plugin in plugins for name in plugin.get("drivers", ()))
        if plugins and not any(name.startswith(driver) for name in drivers):
            raise SkippedError("that is turned off")
        for term in range(MAX_TERMS):
            if term:
                self.lead()
            try:
                probe()
                lease = self._connection.request(MANAGER_LEASE, retry_seconds=RETRY_SECONDS)
            finally:
                delete_probes(self._connection)
                self._connection.close()
            if lease["spec"].get("holderIdentity") == self._identity():
                return
        raise RolloutError(f"it lost the Lease {MAX_TERMS} times meanwhile")

    def _create(self, resource: Resource, kind: str, content: Obj, query: str = "") -> str:
        """Create an object and return its path. A denial skips the probe, whereas an error of the server fails it."""
        path = path_of(resource, NAMESPACE)
        deadline = time.monotonic() + RETRY_SECONDS
        while True:
            metadata = {"name": f"{PREFIX}{uuid4().hex}", "labels": {LABEL: ""}}
            obj = {"apiVersion": resource.api_version, "kind": kind, "metadata": metadata, **content}
            try:
                self._connection.request(path + query, "POST", obj)
            except RequestError as error:
                if 400 <= error.code < 500:
                    raise SkippedError(str(error)) from error
                if time.monotonic() > deadline:
                    raise RolloutError(str(error)) from error
                time.sleep(POLL_SECONDS)
            else:
                return f"{path}/{metadata['name']}"

    def _create_pod(self, priority_class: str) -> str:
        spec = {**_pod_spec(), "priorityClassName": priority_class, "preemptionPolicy": "Never"}
        try:
            return self._create(PODS, "Pod", {"spec": spec})
        except SkippedError as denial:
            if f"no PriorityClass with name {priority_class}" not in str(denial):
                raise
            return ""

    def _read(self, path: str) -> Obj:
        try:
            return self._connection.request(path)
        except RequestError as error:
            if error.code == 404:
                raise SkippedError("its object was deleted") from error
            raise

    def _is_decided(self, path: str) -> bool:
        pod = self._read(path)
        condition = get_condition(pod, "PodScheduled") or {}
        message = condition.get("message", "")
        if PLUGIN_FAILURE.search(message):
            raise RolloutError(message)
        if condition.get("reason") == "SchedulerError":  # the scheduler tries again, and so does `poll`
            raise RequestError(message, 0)
        return bool(condition or pod["spec"].get("nodeName"))


def _pod_spec() -> Obj:
    """Return the spec of a holder without a volume. It meets Pod Security `restricted`."""
    spec = holder_pod_spec(claim="")
    del spec["volumes"], spec["containers"][0]["volumeMounts"]
    return {**spec, "terminationGracePeriodSeconds": 0}
