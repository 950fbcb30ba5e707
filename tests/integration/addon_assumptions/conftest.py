"""What widely installed add-ons assume about a cluster, beyond Kubernetes' conformance suite.

Each test names the add-ons that rely on it. The tests of a file share one in-process cluster.
"""

import ssl
import urllib.request

import orjson
import pytest


class Api:
    """Sends the requests that add-ons send, and returns the parsed response. Raises ApiError."""

    def __init__(self, cluster):
        self._cluster = cluster

    def send(self, method, path, body=None, headers=None, **params):
        async def call(client):
            return await client.raw(method, path, body=body, headers=headers, params=params)

        return self._cluster.run(call).body

    def get(self, path, headers=None, **params):
        return orjson.loads(self.send("GET", path, headers=headers, **params))

    def post(self, path, body, headers=None, **params):
        return orjson.loads(self.send("POST", path, body, headers, **params))

    def patch(self, path, body, kind="strategic-merge-patch+json", **params):
        return orjson.loads(self.send("PATCH", path, body, {"Content-Type": f"application/{kind}"}, **params))

    def names(self, path, **params):
        return [item["metadata"]["name"] for item in self.get(path, **params)["items"]]

    def request_as(self, token, url, method="GET"):
        """Send a request as a pod does, with a token and the CA of its namespace. Return the headers and the body."""
        authority = self._cluster.wait_for("configmaps", "kube-root-ca.crt")["data"]["ca.crt"]
        request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"}, method=method)
        with urllib.request.urlopen(request, context=ssl.create_default_context(cadata=authority)) as response:
            return response.headers, response.read().decode()

    def account(self, name, *rules):
        """Create a ServiceAccount in `default` with a ClusterRole of these rules, and return a token."""
        rbac = "rbac.authorization.k8s.io"
        metadata = {"name": name}
        self.post("/api/v1/namespaces/default/serviceaccounts", {"metadata": metadata})
        self.post(f"/apis/{rbac}/v1/clusterroles", {"metadata": metadata, "rules": rules})
        binding = {
            "metadata": metadata,
            "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": name},
            "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": "default"}],
        }
        self.post(f"/apis/{rbac}/v1/clusterrolebindings", binding)
        return self.post(f"/api/v1/namespaces/default/serviceaccounts/{name}/token", {"spec": {}})["status"]["token"]


@pytest.fixture(scope="module")
def cluster(windlass_module_cluster):
    windlass_module_cluster.wait_for("serviceaccounts", "default")
    return windlass_module_cluster


@pytest.fixture(scope="module")
def api(cluster):
    return Api(cluster)
