"""An application with settings, a migration and a server, applied to an in-process cluster."""

import json
import threading
from dataclasses import dataclass

import pytest

from tests.unit.plugins.cli.commands.conftest import User, user  # noqa: F401
from windlass.client.manifests import ApplySet, apply_manifests, roll_back

RUN_SECONDS = "hollow.windlass.dev/run-seconds"
EXIT_CODE = "hollow.windlass.dev/exit-code"


def declare(api_version, kind, name, annotations=None, **fields):
    metadata = {"name": name} | ({"annotations": annotations} if annotations else {})
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}


def settings(value, name="settings", **more):
    return declare("v1", "ConfigMap", name, data={"MODE": value, **more})


def secret(value, name="password"):
    return declare("v1", "Secret", name, stringData={"PASSWORD": value})


def claim(size="1Gi", name="data"):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    return declare("v1", "PersistentVolumeClaim", name, spec=spec)


def server(version, name="web", kind="Deployment", annotations=None, *, is_broken=False, pod=None, **container):
    pod_spec = {"containers": [{"name": "main", "image": f"shop:{version}", **container}], **(pod or {})}
    if is_broken:
        pod_spec["nodeSelector"] = {"disk": "absent"}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod_spec}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return declare("apps/v1", kind, name, annotations, spec=spec)


def job(version, name="migrate", annotations=None, *, seconds=0.05, exit_code=0, **container):
    template = {
        "metadata": {"annotations": {RUN_SECONDS: str(seconds), EXIT_CODE: str(exit_code)}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": f"shop:{version}", **container}]},
    }
    return declare("batch/v1", "Job", name, annotations, spec={"backoffLimit": 0, "template": template})


def hook(version, name="migrate", events="pre-install,pre-upgrade", annotations=None, **options):
    return job(version, name, {"helm.sh/hook": events, **(annotations or {})}, **options)


def reads(name="settings", reference="configMapRef"):
    return {"envFrom": [{reference: {"name": name}}]}


def actions(results):
    return {result.name: result.action for result in results if result.kind != "Release"}


@dataclass
class Shop:
    user: User

    def apply(self, *objects, prune=False, **options):
        options = {"default_namespace": self.user.namespace, "apply_set": ApplySet("shop", prune=prune)} | options
        return self.user.cluster.run(lambda client: apply_manifests(client, json.dumps(objects), **options))

    def release(self, *objects, **options):
        results = self.apply(*objects, **options)
        assert [result.error for result in results if result.error] == []
        return actions(results)

    def in_background(self, *objects, **options):
        thread = threading.Thread(target=self.release, args=objects, kwargs=options)
        thread.start()
        return thread

    def roll_back(self, number, application="shop", **options):
        return self.user.cluster.run(
            lambda client: roll_back(client, f"{application}.{number}", self.user.namespace, **options)
        )

    def names(self, plural):
        names = {obj["metadata"]["name"] for obj in self.user.cluster.list(plural, self.user.namespace)}
        return names - {"kube-root-ca.crt", "windlass-applyset-shop"}

    def template(self, name="web", plural="deployments"):
        return self.user.get(plural, name)["spec"]["template"]

    def image(self, name="web", plural="deployments"):
        return self.template(name, plural)["spec"]["containers"][0]["image"]

    def phases(self):
        records = self.user.cluster.list("releases", self.user.namespace)
        return [record["status"]["phase"] for record in sorted(records, key=lambda record: record["spec"]["number"])]


@pytest.fixture
def shop(user, monkeypatch):  # noqa: F811
    monkeypatch.setattr("windlass.client.rollout.waiting.POLL_SECONDS", 0.02)
    monkeypatch.setattr("windlass.client.rollout.tracking.SETTLE_SECONDS", 0)
    monkeypatch.setattr("windlass.client.rollout.tracking.CAUTIOUS_SETTLE_SECONDS", 0)
    return Shop(user)
