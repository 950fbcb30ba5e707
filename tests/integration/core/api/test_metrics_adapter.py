"""The autoscaler's sources reach an adapter through a real API server."""

import ssl
import threading
from http.server import ThreadingHTTPServer

import pytest

from tests.integration.core.api.test_aggregation import SERVICES, Handler
from tests.support.waiting import wait_until
from windlass import MetricQuery
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.client import Client, load_kubeconfig
from windlass.clock import SystemClock
from windlass_controllers.horizontalpodautoscaler.metrics_apis import CustomMetrics, ExternalMetrics

CUSTOM, EXTERNAL = "custom.metrics.k8s.io", "external.metrics.k8s.io"
VALUES = {
    f"/apis/{CUSTOM}/v1beta1/namespaces/default/pods/%2A/rate?labelSelector=app%3Dweb": "1500m",
    f"/apis/{CUSTOM}/v1beta1/namespaces/default/deployments.apps/web/rate": "2",
    f"/apis/{CUSTOM}/v1beta1/namespaces/default/metrics/rate": "3",
    f"/apis/{EXTERNAL}/v1beta1/namespaces/default/queue%7Clength?labelSelector=name%3Dmail": "4",
}


class Adapter(Handler):
    def do_GET(self):
        if self.path in VALUES:
            return self.answer(200, {"items": [{"describedObject": {"name": "web"}, "value": VALUES[self.path]}]})
        if self.path.endswith("/v1beta1"):
            return self.answer(200, {"kind": "APIResourceList", "resources": []})
        return self.answer(404, {"kind": "Status", "message": f"no metric at {self.path}"})


@pytest.fixture
def port(tmp_path):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*CertificateAuthority(tmp_path).issue("adapter", CertificateRequest("adapter")))
    with ThreadingHTTPServer(("127.0.0.1", 0), Adapter) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server.server_port
        server.shutdown()


def register(api, port):
    service = {"metadata": {"name": "adapter"}, "spec": {"type": "ExternalName", "externalName": "localhost"}}
    api.request("POST", "/api/v1/namespaces/default/services", service).expect(201)
    for group in (CUSTOM, EXTERNAL):
        spec = {"group": group, "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100}
        spec |= {"insecureSkipTLSVerify": True, "service": {"namespace": "default", "name": "adapter", "port": port}}
        api.request("POST", SERVICES, {"metadata": {"name": f"v1beta1.{group}"}, "spec": spec}).expect(201)
    wait_until(lambda: all(api.request("GET", path).status == 200 for path in VALUES))


async def test_metrics_appear_when_an_adapter_is_registered(api, port):
    rate = MetricQuery("default", "rate", pod_selector="app=web")
    queue = MetricQuery("default", "queue|length", {"matchLabels": {"name": "mail"}})
    transport = load_kubeconfig(api.data_dir.kubeconfig("admin"))
    client = Client(transport)
    custom, external = CustomMetrics(client, SystemClock()), ExternalMetrics(client, SystemClock())
    try:
        assert await custom.pods_metric(rate, []) is None
        assert await external.external_metric(queue) is None
        register(api, port)
        assert await custom.pods_metric(rate, []) == {"web": 1.5}
        assert await custom.object_metric(rate, {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}) == 2
        assert await custom.object_metric(rate, {"apiVersion": "v1", "kind": "Namespace", "name": "other"}) == 3
        assert await external.external_metric(queue) == 4
    finally:
        await client.close()
