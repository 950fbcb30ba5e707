"""Objects of a usual size, and ways to have many of them in a cluster."""

from tests.support.pods import pod_manifest
from tests.support.waiting import wait_until

WAIT_SECONDS = 300
PODS_PER_DEPLOYMENT = 10


def template(app, **fields):
    container = {
        "ports": [{"name": "http", "containerPort": 8080}],
        "env": [{"name": f"SETTING_{number}", "value": f"{app}-{number}"} for number in range(6)],
        **fields.pop("container", {}),
    }
    pod = pod_manifest(None, container=container, labels={"app": app}, **fields)
    return {"metadata": pod["metadata"], "spec": pod["spec"]}


def deployment(name, replicas, **fields):
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template(name, **fields)}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def service(name, app=None):
    spec = {"selector": {"app": app or name}, "ports": [{"port": 80, "targetPort": "http"}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}


def config_map(name, data):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}


def wait(probe):
    wait_until(probe, WAIT_SECONDS, interval=1)


def count(cluster, kind, namespace):
    path = cluster.api.path(kind, namespace)
    accept = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
    return len(cluster.api.request("GET", path, Accept=accept)["items"])


def fill(cluster, pods):
    """Run so many pods in the namespace `default`, in Deployments that have a Service each."""
    names = [f"app-{number}" for number in range(pods // PODS_PER_DEPLOYMENT)]
    for name in names:
        cluster.create("default", deployment(name, PODS_PER_DEPLOYMENT), service(name))
    for name in names:
        cluster.wait_rolled_out("default", name)
