"""The real kube-controller-manager and kube-scheduler in place of Windlass's manager, over hollow nodes.

They run as their own users, with their default controllers, protobuf, leader election, and a service account per controller.
"""

import re
import subprocess
from contextlib import ExitStack

import pytest

from tests.reference.servers import _program
from tests.support.waiting import wait_until
from windlass.auth.kubeconfig import write_kubeconfig
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.testing.cluster import ClusterOptions, InProcessCluster

SECONDS = 180
RACE = re.compile(
    r"the object has been modified|is out of sync|Precondition failed: UID"
    r"|(garbagecollector|replica_set|stateful_set|_protection_controller).* not found"
    r"|stateful_set.* pods .* already exists"
    r"|delete claim \S+ resourceclaims.* not found"
)
"""A controller that loses a race with another writer logs one of these and retries, on Kubernetes too."""


def workload(kind, name, replicas, image="app:1", **more):
    labels = {"app": name}
    pod = {"containers": [{"name": "main", "image": image}], "terminationGracePeriodSeconds": 1}
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
    }
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": {**spec, **more}}


class Cluster(InProcessCluster):
    def kubectl(self, *arguments, check=True, **options):
        command = [
            _program("kubectl"),
            f"--kubeconfig={self.kubeconfig}",
            f"--cache-dir={self.kubeconfig.parent}",
            *arguments,
        ]
        done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=SECONDS, **options)
        assert done.returncode == 0 or not check, done.stderr
        return done

    def pods(self, app):
        return self.list("pods", label_selector=f"app={app}")

    def runs(self, plural, name, images):
        """Wait until exactly these pods exist and the workload reports them ready."""

        def is_settled():
            obj = self.get(plural, name)
            found = [pod["spec"]["containers"][0]["image"] for pod in self.pods(name)]
            reported = obj["status"].get("observedGeneration"), obj["status"].get("readyReplicas", 0)
            return found == images and reported == (obj["metadata"]["generation"], len(images))

        wait_until(is_settled, SECONDS)

    def errors(self):
        lines = [line for log in self.kubeconfig.parent.glob("*.log") for line in log.read_text().splitlines()]
        errors = [line for line in lines if re.match(r"[EF]\d{4} |panic:", line)]
        return [line for line in errors if not RACE.search(line)]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("cluster")
    pki = directory / "pki"
    flags = {
        "kube-controller-manager": [
            "--use-service-account-credentials",
            f"--service-account-private-key-file={pki}/service-account.key",
            f"--root-ca-file={pki}/ca.crt",
            f"--cluster-signing-cert-file={pki}/ca.crt",
            f"--cluster-signing-key-file={pki}/ca.key",
            f"--flex-volume-plugin-dir={directory}/flex",
        ],
        "kube-scheduler": [],
    }
    programs = {name: _program(name) for name in flags}
    with ExitStack() as stack:
        running = stack.enter_context(Cluster(directory, ClusterOptions(nodes=2, controllers=(), scheduler=False)))
        running.kubectl("get", "--raw", "/openid/v1/jwks")  # creates the signing key
        for name, program in programs.items():
            certificate, key = CertificateAuthority(pki).issue(name, CertificateRequest(f"system:{name}"))
            kubeconfig = directory / f"{name}.kubeconfig"
            write_kubeconfig(kubeconfig, server=running.server, ca=pki / "ca.crt", certificate=certificate, key=key)
            log = stack.enter_context((directory / f"{name}.log").open("w"))
            command = [program, f"--kubeconfig={kubeconfig}", "--secure-port=0", *flags[name]]
            stack.callback(stack.enter_context(subprocess.Popen(command, stdout=log, stderr=log)).kill)
        running.wait_for("serviceaccounts", "default", seconds=SECONDS)
        yield running


@pytest.fixture(autouse=True)
def no_errors(cluster):
    yield
    assert cluster.errors() == []


def test_deployment(cluster):
    cluster.apply(workload("Deployment", "web", 2))
    cluster.kubectl("expose", "deployment/web", "--port=80")
    cluster.runs("deployments", "web", ["app:1"] * 2)
    cluster.kubectl("set", "image", "deployment/web", "main=app:2")
    cluster.runs("deployments", "web", ["app:2"] * 2)
    cluster.kubectl("scale", "deployment/web", "--replicas=3")
    cluster.runs("deployments", "web", ["app:2"] * 3)
    cluster.kubectl("rollout", "undo", "deployment/web")
    cluster.runs("deployments", "web", ["app:1"] * 3)
    assert len(cluster.list("replicasets", label_selector="app=web")) == 2
    cluster.wait_for("endpoints", "web", lambda it: len(it.get("subsets", [{}])[0].get("addresses", ())) == 3)
    cluster.kubectl("delete", "deployment/web", "--cascade=foreground")
    assert cluster.list("replicasets", label_selector="app=web") == cluster.pods("web") == []


def test_stateful_set_with_claims(cluster):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claims = [{"metadata": {"name": "data"}, "spec": spec}]
    retention = {"whenDeleted": "Delete"}
    cluster.apply(
        workload(
            "StatefulSet",
            "db",
            2,
            serviceName="db",
            volumeClaimTemplates=claims,
            persistentVolumeClaimRetentionPolicy=retention,
        )
    )
    cluster.runs("statefulsets", "db", ["app:1"] * 2)
    assert [claim["status"]["phase"] for claim in cluster.list("persistentvolumeclaims")] == ["Bound"] * 2
    cluster.kubectl("set", "image", "statefulset/db", "main=app:2")
    cluster.runs("statefulsets", "db", ["app:2"] * 2)
    cluster.kubectl("rollout", "undo", "statefulset/db")
    cluster.runs("statefulsets", "db", ["app:1"] * 2)
    assert len(cluster.list("controllerrevisions")) == 2
    cluster.delete("statefulsets", "db")
    wait_until(lambda: cluster.list("persistentvolumeclaims") == cluster.pods("db") == [], SECONDS)


def test_disruption_budget(cluster):
    def evict(pod):
        name = pod["metadata"]["name"]
        body = f'{{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {{"name": "{name}"}}}}'
        path = f"/api/v1/namespaces/default/pods/{name}/eviction"
        return cluster.kubectl("create", "--raw", path, "-f", "-", input=body, check=False)

    def allows(count):
        cluster.wait_for(
            "poddisruptionbudgets",
            "guarded",
            lambda it: (
                it["status"].get("observedGeneration") == it["metadata"]["generation"]
                and (it["status"]["disruptionsAllowed"], it["status"]["currentHealthy"]) == (count, 2)
            ),
        )

    cluster.apply(workload("Deployment", "guarded", 2))
    cluster.kubectl("create", "pdb", "guarded", "--selector=app=guarded", "--min-available=2")
    allows(0)
    first = cluster.pods("guarded")[0]
    assert "would violate the pod's disruption budget" in evict(first).stderr
    cluster.kubectl("patch", "pdb", "guarded", "-p", '{"spec": {"minAvailable": 1}}')
    allows(1)
    assert evict(first).returncode == 0
    cluster.wait_for("pods", first["metadata"]["name"], lambda it: not it)
    allows(1)


def test_token_secret_and_namespace_deletion(cluster):
    cluster.kubectl("create", "namespace", "brief")
    cluster.wait_for("serviceaccounts", "default", namespace="brief")
    metadata = {"name": "token", "namespace": "brief", "annotations": {"kubernetes.io/service-account.name": "default"}}
    cluster.apply(
        {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": "kubernetes.io/service-account-token"}
    )
    cluster.wait_for("secrets", "token", lambda it: it.get("data"), namespace="brief")
    token = cluster.kubectl(
        "get", "-n", "brief", "secret/token", "-o", "go-template={{.data.token | base64decode}}"
    ).stdout
    review = f'{{"spec": {{"token": "{token}"}}}}'
    reviewed = cluster.kubectl(
        "create", "--raw", "/apis/authentication.k8s.io/v1/tokenreviews", "-f", "-", input=review
    )
    assert "system:serviceaccount:brief:default" in reviewed.stdout
    cluster.kubectl("delete", "namespace", "brief")


def test_service_cidrs_and_attributes_classes_are_protected(cluster):
    cidr = {"apiVersion": "networking.k8s.io/v1", "kind": "ServiceCIDR", "spec": {"cidrs": ["10.200.0.0/24"]}}
    attributes = {"apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttributesClass", "driverName": "csi.example.org"}
    cluster.apply(
        {**cidr, "metadata": {"name": "more"}}, {**attributes, "metadata": {"name": "gold"}, "parameters": {"a": "b"}}
    )
    for name in ("kubernetes", "more"):
        cluster.wait_for("servicecidrs", name, lambda it: it["metadata"].get("finalizers"), seconds=SECONDS)
    cluster.kubectl("delete", "servicecidr/more", "vac/gold")


def test_a_device_is_allocated_from_a_template(cluster):
    """The real scheduler allocates the device, with protobuf."""

    def resource(kind, **spec):
        return {"apiVersion": "resource.k8s.io/v1", "kind": kind, "metadata": {"name": "gpu"}, "spec": spec}

    device = {"name": "gpu-0", "attributes": {"model": {"string": "a"}}, "capacity": {"memory": {"value": "4Gi"}}}
    pool, opaque = {"name": "node2", "resourceSliceCount": 1}, {"driver": "gpu.example.org", "parameters": {"a": [1]}}
    selector = {"cel": {"expression": 'device.attributes["gpu.example.org"].model == "a"'}}
    container = {"name": "main", "image": "app:1", "resources": {"claims": [{"name": "gpu"}]}}
    spec = {"containers": [container], "resourceClaims": [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]}
    cluster.apply(
        resource("DeviceClass", selectors=[selector], config=[{"opaque": opaque}]),
        resource("ResourceSlice", driver="gpu.example.org", nodeName="node2", pool=pool, devices=[device]),
        resource(
            "ResourceClaimTemplate",
            spec={"devices": {"requests": [{"name": "a", "exactly": {"deviceClassName": "gpu"}}]}},
        ),
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "trainer"}, "spec": spec},
    )
    pod = cluster.wait_for("pods", "trainer", lambda it: it["spec"].get("nodeName"), seconds=SECONDS)
    (claim,) = cluster.list("resourceclaims")
    allocated = claim["status"]["allocation"]["devices"]
    assert (pod["spec"]["nodeName"], allocated["results"][0]["device"]) == ("node2", "gpu-0")
    assert allocated["config"][0]["opaque"] == opaque
    cluster.kubectl("delete", "pod/trainer")
    wait_until(lambda: cluster.list("resourceclaims") == [], SECONDS)
