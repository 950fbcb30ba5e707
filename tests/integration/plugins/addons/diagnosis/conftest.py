import itertools
import json

import orjson
import pytest

from windlass.client.manifests import apply_manifests, raise_for_failures

NAMESPACES = (f"case-{number}" for number in itertools.count())


class Case:
    """A namespace of its own in the module's cluster."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.namespace = next(NAMESPACES)
        self.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.namespace}})

    def apply(self, *objects):
        async def work(client):
            raise_for_failures(await apply_manifests(client, json.dumps(objects), namespace=self.namespace, force=True))

        self.cluster.run(work)

    def diagnose(self, user="", **params):
        headers = {"Impersonate-User": user} if user else {}
        params = {"namespace": self.namespace, **params}

        async def work(client):
            return await client.raw("GET", "/windlass.dev/diagnosis", params=params, headers=headers)

        return orjson.loads(self.cluster.run(work).body)

    def reasons(self, **params):
        return [(one["object"]["kind"], one["reason"]) for one in self.diagnose(**params)["problems"]]

    def watch(self, seconds, step=2):
        """Advance the clock, and return every problem that was reported meanwhile."""
        seen = []
        for _ in range(0, seconds, step):
            self.cluster.advance(step)
            seen += self.diagnose()["problems"]
        return seen


@pytest.fixture
def case(windlass_module_cluster):
    case = Case(windlass_module_cluster)
    yield case
    case.cluster.delete("namespaces", case.namespace)
