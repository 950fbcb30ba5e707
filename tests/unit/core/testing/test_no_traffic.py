"""The API server never connects to a simulated pod's address."""

import aiohttp
import pytest

from windlass.errors import InternalServerError, UnavailableError

MANIFEST = """
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec: {containers: [{name: main, image: "web:1", ports: [{containerPort: 443}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 443}]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: web}
webhooks:
  - name: web.example.org
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {service: {namespace: default, name: web}}
    rules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [limitranges]}]
"""


@pytest.mark.windlass(virtual_clock=True)
def test_proxies_and_webhooks_fail_without_a_connection(windlass_cluster, monkeypatch):
    cluster, dialed = windlass_cluster, []

    async def connect(_connector, request, *_, **__):
        dialed.append(request.url)
        raise OSError("not allowed in this test")

    monkeypatch.setattr(aiohttp.TCPConnector, "connect", connect)
    cluster.apply(MANIFEST)
    cluster.wait_for("endpoints", "web", lambda it: any(one.get("addresses") for one in it.get("subsets", ())))
    cluster.advance(5)
    (piece,) = cluster.list("endpointslices", label_selector="kubernetes.io/service-name=web")
    assert piece["endpoints"][0]["conditions"]["ready"]
    for path, message in [("pods/web", "is simulated"), ("services/web:443", "no endpoints available")]:
        with pytest.raises(UnavailableError, match=message):
            cluster.run(lambda client, path=path: client.raw("GET", f"/api/v1/namespaces/default/{path}/proxy/"))
    with pytest.raises(InternalServerError, match="its pods are simulated"):
        cluster.apply({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "one"}})
    assert dialed == []
