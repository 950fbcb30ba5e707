"""Query a local cluster's API server, and wait for its processes to be ready."""

import http.client
import ssl
import time
import urllib.error
import urllib.request
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlsplit

import click
import orjson

from windlass.api_servers import MEMORY, remembered_servers
from windlass.apimachinery.types import Obj
from windlass.apis.resources import PLUGINREPORTS
from windlass.cli.local.cluster import Cluster
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes import ProcessTable
from windlass.clock import parse_rfc3339
from windlass.errors import WindlassError

POLL_SECONDS, SLOW_POLL_SECONDS = 0.05, 0.25
START_SECONDS, PROBLEM_SECONDS, QUIET_SECONDS = 300, 55, 5
RESPONSE_SECONDS = 5.0
TAINT_SECONDS = 60
TAINT_CONTROLLER = "controllers/nodelifecycle"
OTHER_CONTROLLER_SECONDS = 2
"""How long a plugin that runs instead of `TAINT_CONTROLLER` gets to remove the taint."""
REPORTS = f"/apis/{PLUGINREPORTS.api_version}/{PLUGINREPORTS.plural}"
READINESS_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


class NotReadyError(WindlassError):
    """A process exited or did not become ready in time. The message includes the last lines of its log."""


def admin_context(data_dir: DataDir, user: str = "admin") -> ssl.SSLContext:
    """Return a TLS context that trusts the cluster's CA and presents the administrator, or another user."""
    context = ssl.create_default_context(cafile=data_dir.pki / "ca.crt")
    context.load_cert_chain(data_dir.pki / f"{user}.crt", data_dir.pki / f"{user}.key")
    return context


def open_url(request: str | urllib.request.Request, context: ssl.SSLContext | None, timeout: float) -> Any:
    """Like `urlopen`, but ignore the shell's proxy variables, as the cluster's own processes do."""
    handlers = (urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    return urllib.request.build_opener(*handlers).open(request, timeout=timeout)


def fetch(server: str, path: str, context: ssl.SSLContext, timeout: float = RESPONSE_SECONDS) -> tuple[int, bytes]:
    """GET a path of the API server. Return (0, reason) if it does not respond."""
    try:
        with open_url(server + path, context, timeout) as response:
            return int(response.status), response.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read()
    except (OSError, urllib.error.URLError) as error:
        return 0, str(error).encode()


def read_nodes(cluster: Cluster, data_dir: DataDir) -> list[Obj]:
    """Return all Nodes; on a joined machine only its own."""
    with closing(ApiReader.of(cluster, data_dir)) as api:
        return api.visible("/api/v1/nodes", cluster)


class ApiReader:
    """Polls an API server over one connection, because repeated TLS handshakes would slow down a starting cluster."""

    def __init__(self, server: str, context: ssl.SSLContext, others: Sequence[str] = ()) -> None:
        """`others` are tried in turn when a server does not respond."""
        self._servers = deque(dict.fromkeys((server, *others)))
        self._context = context
        self._connection = self._connect()

    @classmethod
    def of(cls, cluster: Cluster, data_dir: DataDir) -> "ApiReader":
        """Return a reader for this machine: of its own API server, or of any that a joined node knows."""
        others = remembered_servers(data_dir.agent(cluster.node_name) / MEMORY) if cluster.joined else ()
        return cls(cluster.server, admin_context(data_dir, cluster.user), others)

    @property
    def server(self) -> str:
        """The URL of the server in use."""
        return self._servers[0]

    def _connect(self) -> http.client.HTTPSConnection:
        return http.client.HTTPSConnection(
            urlsplit(self.server).netloc, timeout=RESPONSE_SECONDS, context=self._context
        )

    def fetch(self, path: str, headers: Mapping[str, str] | None = None) -> tuple[int, bytes]:
        """GET a path; (0, reason) when no server responds."""
        reason = ""
        for _ in range(len(self._servers)):
            try:
                self._connection.request("GET", path, headers=headers or {})
                response = self._connection.getresponse()
                return response.status, response.read()
            except (OSError, http.client.HTTPException) as error:
                reason = reason or str(error)
                self._connection.close()
                self._servers.rotate(-1)
                self._connection = self._connect()
        return 0, reason.encode()

    def get(self, path: str) -> Obj:
        """Return the object at a path, or {} if it cannot be read."""
        code, body = self.fetch(path)
        return dict(orjson.loads(body)) if code == 200 else {}

    def visible(self, collection: str, cluster: Cluster) -> list[Obj]:
        """Return the objects of a collection, or on a joined machine only its node's. Empty if they cannot be read."""
        if not cluster.joined:
            return list(self.get(collection).get("items", ()))
        own = self.get(f"{collection}/{cluster.node_name}")
        return [own] if own else []

    def close(self) -> None:
        """Close the connection."""
        self._connection.close()


class LeaseRenewal:
    """Detects that a Lease was renewed after `since`, also if its holder's clock differs or the clock was set."""

    def __init__(self, api: ApiReader, path: str, since: datetime) -> None:
        self._api, self._path, self._since = api, path, since
        self._first_seen = ""

    def has_happened(self) -> bool:
        """Return whether the Lease is held, and is dated between `since` and now or has changed since the first call."""
        spec = self._api.get(self._path).get("spec", {})
        if not (spec.get("holderIdentity") and (renewed := spec.get("renewTime"))):
            return False
        self._first_seen = self._first_seen or renewed
        return renewed != self._first_seen or self._since <= parse_rfc3339(renewed) <= datetime.now(UTC)


def wait_for_node(api: ApiReader, node: str, since: datetime, processes: ProcessTable, name: str) -> None:
    """Wait until a Node is Ready and its agent has renewed its Lease after `since`. Raises NotReadyError."""
    lease = LeaseRenewal(api, f"/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/{node}", since)

    def is_alive() -> bool:
        return _readiness(api, node).get("status") == "True" and lease.has_happened()

    def problem() -> str:
        condition = _readiness(api, node)
        return str(condition.get("message", "")) if condition.get("status") == "False" else ""

    def goal() -> str:
        code, body = api.fetch(f"/api/v1/nodes/{node}")
        if code == 0:
            return f"reach the API server at {api.server} ({body.decode()})"
        return f"report that node {node} is Ready" if code == 200 else f"register node {node} (HTTP status {code})"

    wait_until(is_alive, processes, name, problem, goal=goal)


def wait_untainted(api: ApiReader, node: str) -> None:
    """Wait until the manager has removed the readiness taints of a Ready Node. Only warns if it does not."""
    began, announced = time.monotonic(), False
    while key := _readiness_taint(api, node):
        waited = time.monotonic() - began
        if waited > TAINT_SECONDS or (waited > OTHER_CONTROLLER_SECONDS and _is_disabled(api, TAINT_CONTROLLER)):
            click.echo(
                f"warning: node {node} is Ready but still has the taint {key}, so no pod is scheduled on it. Have a "
                f"manager run {TAINT_CONTROLLER}, or run `kubectl taint node {node} {key}-`",
                err=True,
            )
            return
        if waited > QUIET_SECONDS and not announced:
            click.echo(f"waiting for {TAINT_CONTROLLER} to remove the taint {key} from node {node}", err=True)
            announced = True
        time.sleep(POLL_SECONDS if waited < OTHER_CONTROLLER_SECONDS else SLOW_POLL_SECONDS)


def _readiness_taint(api: ApiReader, node: str) -> str:
    taints = api.get(f"/api/v1/nodes/{node}").get("spec", {}).get("taints") or ()
    return next((one["key"] for one in taints if one["key"] in READINESS_TAINTS), "")


def _is_disabled(api: ApiReader, controller: str) -> bool:
    """Return whether managers have reported their plugins, and none runs a controller. A joined node cannot tell."""
    specs = (report["spec"] for report in api.get(REPORTS).get("items", ()))
    plugins = [plugin for spec in specs if spec["process"] == "manager" for plugin in spec.get("plugins") or ()]
    return bool(plugins) and not any(controller in plugin.get("drivers", ()) for plugin in plugins)


def wait_for_api(api: ApiReader, processes: ProcessTable) -> None:
    """Wait until this machine's API server is ready. Raises NotReadyError."""
    wait_until(
        lambda: api.fetch("/readyz")[0] == 200,
        processes,
        "apiserver",
        lambda: why_api_not_ready(api),
        goal=lambda: f"respond at {api.server}",
    )


def why_api_not_ready(api: ApiReader) -> str:
    """Return the failed checks of an API server that responds, or its TLS error. Otherwise return ''."""
    code, body = api.fetch("/readyz")
    if code == 0 and b"CERTIFICATE" in body:
        return f"{body.decode()}; run `windlass doctor`"
    lines = body.decode(errors="replace").splitlines() if code else []
    return "; ".join(line.removeprefix("[-]") for line in lines if line.startswith("[-]"))


def _readiness(api: ApiReader, node: str) -> dict[str, Any]:
    """Return a Node's condition Ready, {} when there is none."""
    conditions = api.get(f"/api/v1/nodes/{node}").get("status", {}).get("conditions", [])
    return next((one for one in conditions if one["type"] == "Ready"), {})


def wait_until(
    probe: Callable[[], bool],
    processes: ProcessTable,
    name: str,
    problem: Callable[[], str] = lambda: "",
    *,
    goal: Callable[[], str] = lambda: "start",
) -> None:
    """Wait until a probe is true, while the process of that name runs. Raises NotReadyError.

    A process that is only slow gets START_SECONDS, and its `goal` is printed. Once `problem` returns a reason why it is
    not ready, the reason is printed and the process has PROBLEM_SECONDS left.
    """
    began, reported, announced = time.monotonic(), "", ""
    deadline = began + START_SECONDS
    while True:
        record = processes.get(name)
        if record is None or not record.running:
            raise NotReadyError(
                f"{name} {processes.exit_reason(name)} before it was ready; {log_tail(processes, name)}"
            )
        if probe():
            return
        now = time.monotonic()
        if now > began + QUIET_SECONDS and (reason := problem()) and reason != reported:
            click.echo(f"{name} is not ready yet: {reason}", err=True)
            deadline, reported = min(deadline, now + PROBLEM_SECONDS), reason
        if now > began + QUIET_SECONDS and not reported and (step := goal()) != announced:
            click.echo(f"waiting for {name} to {step}; its log is {processes.log_path(name)}", err=True)
            announced = step
        if now > deadline:
            why = f" ({reported})" if reported else f" (it did not {announced})"
            raise NotReadyError(f"{name} was not ready within {now - began:.0f} s{why}; {log_tail(processes, name)}")
        time.sleep(POLL_SECONDS if now < began + QUIET_SECONDS else SLOW_POLL_SECONDS)


def log_tail(processes: ProcessTable, name: str) -> str:
    """Return the last lines of a process's log, for an error message."""
    path = processes.log_path(name)
    lines = path.read_text(errors="replace").splitlines()[-5:] if path.exists() else []
    while any(line.startswith("windlass: ") for line in lines[:-1]) and lines[-1].startswith("windlass: "):
        del lines[0]  # the error of an earlier start
    return f"last lines of {path}:\n" + "\n".join(line for line in lines if not _is_repeated_in(line, lines[-1]))


def _is_repeated_in(line: str, last: str) -> bool:
    """Return whether a line is a log record whose reason is repeated in the process's final error."""
    try:
        reason = orjson.loads(line)["reason"]
        return bool(reason) and last.startswith("windlass: ") and reason in last
    except (ValueError, KeyError, TypeError):
        return False
