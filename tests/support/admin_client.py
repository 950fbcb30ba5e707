"""A cluster's API over one HTTPS connection, for set-up and polling. kubectl takes a hundred times the CPU time."""

import json
import select
import weakref
from functools import cached_property
from http.client import HTTPSConnection
from urllib.parse import urlsplit

from windlass.cli.local.api import admin_context
from windlass_cluster.cluster import Cluster

TIMEOUT_SECONDS = 240
DISCOVERY = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"


class AdminClient:
    """Sends requests as the administrator of the cluster in a data directory."""

    def __init__(self, data_dir, timeout=TIMEOUT_SECONDS):
        address = urlsplit(Cluster.load(data_dir).server).netloc
        self._connection = HTTPSConnection(address, timeout=timeout, context=admin_context(data_dir))
        weakref.finalize(self, self._connection.close)  # or a ResourceWarning fails whichever test runs next

    def close(self):
        self._connection.close()

    def send(self, method, path, body=None, **headers):
        """Return the status and the text of the response."""
        socket = self._connection.sock
        if socket is not None and select.select([socket], [], [], 0)[0]:  # the server has closed it, or was killed
            self.close()
        headers = {"Content-Type": "application/json", **headers}
        try:
            self._connection.request(method, path, body and json.dumps(body), headers)
            response = self._connection.getresponse()
            return response.status, response.read().decode(errors="replace")
        except BaseException:
            self.close()
            raise

    def request(self, method, path, body=None, **headers):
        """Return the decoded response. Fails unless the request succeeds."""
        status, text = self.send(method, path, body, **headers)
        assert status < 300, f"{method} {path}\n{text}"
        return json.loads(text)

    def path(self, kind, namespace=None, name=""):
        """Return the path of an object or collection. `kind` is any name of a built-in kind that kubectl accepts."""
        prefix, resource = self._resources[kind.lower()]
        scope = f"/namespaces/{namespace}" if namespace and resource["scope"] == "Namespaced" else ""
        return f"{prefix}{scope}/{resource['resource']}/{name}".rstrip("/")

    @cached_property
    def _resources(self):
        found = {}
        for root in ("/api", "/apis"):
            for group in self.request("GET", root, Accept=DISCOVERY)["items"]:
                for version in group["versions"]:
                    prefix = "/".join(filter(None, (root, group["metadata"].get("name"), version["version"])))
                    for one in version.get("resources", ()):
                        for name in (one["resource"], one["singularResource"], *one.get("shortNames", ())):
                            found.setdefault(name, (prefix, one))
        return found
