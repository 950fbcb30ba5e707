import asyncio
import base64

import pytest

from tests.support.workloads import core, service
from windlass.clock import SystemClock
from windlass.objects import labels_of, parse_label_selector
from windlass_diagnosis.checks import exits
from windlass_diagnosis.containers import containers_of
from windlass_diagnosis.reader import ClusterReader

READY = {"conditions": [{"type": "Ready", "status": "True"}], "podIP": "10.244.0.9"}
DATABASE = [
    service("db", ports=[{"port": 5432, "targetPort": 5432}], clusterIP="10.96.0.5", clusterIPs=["10.96.0.5"]),
    core("Pod", "db-0", {"labels": {"app": "db"}, "uid": "db-0"}, spec={"containers": []}, status=READY),
]


class FixedCluster(ClusterReader):
    """Has the given objects, by default in the namespace `shop`, and one log."""

    def __init__(self, objects, log, forbidden):
        super().__init__(None, SystemClock())
        self.objects = [obj | {"metadata": {"namespace": "shop"} | obj["metadata"]} for obj in objects]
        self.lines, self.forbidden = log.split("\n") if log else [], forbidden

    async def find(self, resource, namespace="", label_selector=""):
        if resource.plural in self.forbidden:
            raise self.skip(resource.plural, "forbidden")
        own = [
            obj
            for obj in self.objects
            if f"{obj['kind'].lower()}s".replace("ys", "ies").replace("sss", "sses") == resource.plural
        ]
        own = [obj for obj in own if namespace in ("", obj["metadata"]["namespace"])]
        return [obj for obj in own if parse_label_selector(label_selector).matches(labels_of(obj))]

    async def get(self, resource, name, namespace=""):
        return next((obj for obj in await self.find(resource, namespace) if obj["metadata"]["name"] == name), None)

    async def long_log(self, *_arguments, **_options):
        return self.lines

    async def sockets(self, _pod):
        return None


@pytest.fixture
def crash():
    """Return a function that explains a container which has exited with a log, beside the Service `db`."""

    def explain(log="", *objects, pod_spec=None, ended=None, secret=None, forbidden=(), annotations=None, **container):
        if secret:
            data = {key: base64.b64encode(value.encode()).decode() for key, value in secret.items()}
            objects = (*objects, core("Secret", "login", data=data))
            container["envFrom"] = [{"secretRef": {"name": "login"}}]
        spec = {"containers": [{"name": "main", "image": "app:1", **container}], **(pod_spec or {})}
        status = {"containerStatuses": [{"name": "main", "state": {"terminated": {"exitCode": 1, **(ended or {})}}}]}
        metadata = {"namespace": "shop", "uid": "web", "labels": {"app": "web"}, "annotations": annotations or {}}
        pod = core("Pod", "web", metadata, spec=spec, status=status)
        cluster = FixedCluster([*DATABASE, *objects], log, forbidden)
        problem = asyncio.run(exits.explain(containers_of(pod)[-1], cluster))
        assert cluster.skipped == {}
        return problem

    return explain
