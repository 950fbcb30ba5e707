"""A machine's blocking requests. They go to any API server that responds, because its own may be restarting."""

import base64
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

import orjson

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES
from windlass.cli.local.api import admin_context
from windlass.cli.local.datadir import DataDir
from windlass.client.messages import path_of
from windlass.serving.api_servers import MEMORY, remembered_servers
from windlass_cluster.api import Api, error_message, other_servers
from windlass_cluster.cluster import Cluster
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.model import File, Report, RolloutError

RETRY_SECONDS = 0.5
OUTAGE_SECONDS = 30.0
JSON = {"Content-Type": "application/json"}


class RequestError(RolloutError):
    """No API server has carried out a request. `code` is the last status, or 0 if none has responded."""

    def __init__(self, message: str, code: int) -> None:
        super().__init__(message)
        self.code = code


def known_servers(cluster: Cluster, data_dir: DataDir) -> list[str]:
    """Return the URLs of the API servers, this machine's own first."""
    if cluster.joined:
        return list(dict.fromkeys([cluster.server, *remembered_servers(data_dir.agent(cluster.node_name) / MEMORY)]))
    return [cluster.server, *other_servers(cluster, data_dir)]


class Connection:
    """For one thread. Its methods raise RequestError."""

    def __init__(self, cluster: Cluster, data_dir: DataDir, servers: Sequence[str] = ()) -> None:
        context = admin_context(data_dir, cluster.user)
        self._cluster = cluster
        self._apis = [Api(server, context) for server in servers or known_servers(cluster, data_dir)]

    def request(
        self,
        path: str,
        method: str = "GET",
        obj: Obj | None = None,
        *,
        headers: Mapping[str, str] = JSON,
        retry_seconds: float = 0.0,
    ) -> Obj:
        """Return the response of the first server that carries out a request. That server is tried first next time."""
        deadline = time.monotonic() + retry_seconds
        body = None if obj is None else orjson.dumps(obj)
        while True:
            failures = []
            for api in self._apis:
                code, response = api.fetch(path, headers, body, method=method)
                if code in (200, 201):
                    self._apis = [api, *(other for other in self._apis if other is not api)]
                    return dict(orjson.loads(response))
                api.close()
                failures.append((code, error_message(code, response)))
                if code == 409:  # the servers share one store, so the others would report the conflict too
                    break
            # The last real response explains more than a server that is down, whose code is 0.
            responses = [(status, text) for status, text in failures if status]
            code, message = responses[-1] if responses else failures[0]
            if code in (404, 409) or time.monotonic() >= deadline:
                raise RequestError(f"{method} {path}: {message}", code)
            time.sleep(RETRY_SECONDS)

    def items(self, resource: Resource, headers: Mapping[str, str] = JSON) -> list[Obj]:
        """Return all objects of a resource."""
        return list(self.request(path_of(resource), headers=headers)["items"] or ())

    def stored_rollout(self, retry_seconds: float = 0.0) -> Obj:
        """Return the MachineRollout, or {} if there is none. A list tells that apart from a kind that is not served."""
        return next(iter(self.request(path_of(wire.ROLLOUTS), retry_seconds=retry_seconds)["items"]), {})

    def write_report(self, report: Report, retry_seconds: float = 0.0) -> None:
        """Replace the machine's report."""
        path = path_of(wire.REPORTS, name=report.name)
        self.request(path, "PUT", wire.report_object(report), retry_seconds=retry_seconds)

    def labels(self) -> dict[str, Mapping[str, str]]:
        """Return the labels of each of the machine's nodes. One that has not registered yet has none."""
        found: dict[str, Mapping[str, str]] = {}
        for node, _ in self._cluster.identities():
            try:
                found[node] = labels_of(self.request(path_of(NODES, name=node), retry_seconds=OUTAGE_SECONDS))
            except RequestError as error:
                if error.code != 404:
                    raise
                found[node] = {}
        return found

    def chunks(self, file: File) -> Iterator[bytes]:
        """Yield the content of a file in the cluster's store."""
        for name in wire.chunk_names(file):
            chunk = self.request(path_of(wire.CHUNKS, name=name), retry_seconds=OUTAGE_SECONDS)
            yield base64.b64decode(chunk["data"])

    def delete(self, resource: Resource, name: str, namespace: str = "") -> None:
        """Delete an object if that is possible now."""
        with suppress(RequestError):
            self.request(path_of(resource, namespace, name), "DELETE")

    def close(self) -> None:
        """Close the connections until the next request. An API server that stops waits for those that are idle."""
        for api in self._apis:
            api.close()
