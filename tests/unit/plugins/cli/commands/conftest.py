"""Runs `windlass` in this process against an in-process cluster, each test in a namespace of its own."""

import os
from dataclasses import dataclass
from typing import NamedTuple

import pytest

from tests.support.command_line import run_windlass
from tests.support.pods import pod_manifest
from windlass.testing.cluster import InProcessCluster


class Done(NamedTuple):
    code: int
    out: str
    err: str

    @property
    def rows(self):
        return [line.split() for line in self.out.splitlines()]


@dataclass
class User:
    cluster: InProcessCluster
    namespace: str

    def __call__(self, line, *more):
        """Run a command line. `-n` is added unless it has one."""
        has_namespace = "-n" in (*line.split(), *more)
        return self.run(line, *more, *([] if has_namespace else ["-n", self.namespace]))

    def run(self, line, *more):
        result = run_windlass([*line.split(), *more])
        return Done(result.exit_code, result.stdout, result.stderr)

    def ok(self, line, *more):
        done = self(line, *more)
        assert done.code == 0, done
        return done.out

    def create(self, *objects):
        self.cluster.apply(*({**one, "metadata": {"namespace": self.namespace, **one["metadata"]}} for one in objects))

    def get(self, plural, name):
        return self.cluster.get(plural, name, self.namespace)

    def wait(self, plural, name, condition=bool):
        return self.cluster.wait_for(plural, name, condition, namespace=self.namespace)

    def run_pod(self, name, **fields):
        self.create(pod_manifest(name, **fields))
        return self.wait("pods", name, lambda pod: pod.get("status", {}).get("phase") == "Running")

    @staticmethod
    def workload(kind="Deployment", image="web:1", replicas=1, **pod):
        """Return a workload named web."""
        template = pod_manifest(None, image=image, labels={"app": "web"}, **pod)
        spec = {
            "selector": {"matchLabels": {"app": "web"}},
            "template": {key: template[key] for key in ("metadata", "spec")},
        }
        spec |= {} if kind == "DaemonSet" else {"replicas": replicas}
        return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "web"}, "spec": spec}


@pytest.fixture
def user(windlass_module_cluster, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(windlass_module_cluster.kubeconfig))
    user = User(windlass_module_cluster, f"t-{os.urandom(4).hex()}")
    windlass_module_cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": user.namespace}})
    user.wait("serviceaccounts", "default")
    return user
