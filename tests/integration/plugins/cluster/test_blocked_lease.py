"""`up` names an admission webhook that keeps a node from renewing its Lease."""

from urllib.parse import parse_qsl

import orjson
import pytest

from tests.integration.plugins.addons.diagnosis.test_add_ons import webhooks
from windlass import ApiError
from windlass_cluster.lifecycle.ready import _webhook_error

pytestmark = pytest.mark.windlass(virtual_clock=True)
EVERYTHING = [{"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["*"], "resources": ["*"]}]


class Api:
    def __init__(self, cluster):
        self.cluster = cluster

    def fetch(self, path, headers, body):
        path, _, query = path.partition("?")
        options = {"body": body, "headers": headers, "params": dict(parse_qsl(query))}
        try:
            return 201, self.cluster.run(lambda client: client.raw("POST", path, **options)).body
        except ApiError as error:
            return error.code, orjson.dumps({"message": str(error)})


def test_a_dead_webhook_is_named_and_the_check_writes_nothing(windlass_cluster):
    api = Api(windlass_cluster)
    assert _webhook_error(api, "new") == ""
    assert "new" not in [lease["metadata"]["name"] for lease in windlass_cluster.list("leases", "kube-node-lease")]

    windlass_cluster.apply(webhooks("ValidatingWebhookConfiguration", "guard", rules=EVERYTHING))
    windlass_cluster.advance(1)
    assert 'failed calling webhook "check.example.org"' in _webhook_error(api, "new")
