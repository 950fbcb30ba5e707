"""Inputs for a cluster with real containers, a Service proxy and an ingress."""

from cryptography.hazmat.primitives.asymmetric import rsa
from feature_costs.clusters import WINDLASS
from feature_costs.workloads import WAIT_SECONDS, config_map, service

from tests.support import ingresses
from tests.support.pods import pod_manifest

RUNTIME = "process"
OPTIONS = ("--ingress",)
MEGABYTE = 1_000_000


def start(cluster, name, script, container=None, **fields):
    container = {"command": ["sh", "-c", script], **(container or {})}
    cluster.create("default", pod_manifest(name, container=container, terminationGracePeriodSeconds=0, **fields))


def wait_for_exit(cluster, name):
    cluster.wait(lambda: cluster.get("pod", name)["status"]["phase"] in ("Succeeded", "Failed"), WAIT_SECONDS)


def volumes(cluster):
    """A ConfigMap and a Secret of 10,000 keys, as volumes and as variables, and an update of the ConfigMap."""
    keys = [f"KEY_{number}" for number in range(10_000)]
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "large"}}
    cluster.create("default", config_map("large", dict.fromkeys(keys, "old")))
    cluster.create("default", secret | {"stringData": dict.fromkeys(keys, "x" * 20)})
    sources = {"map": {"configMap": {"name": "large"}}, "secret": {"secret": {"secretName": "large"}}}
    container = {
        "volumeMounts": [{"name": name, "mountPath": f"/{name}"} for name in sources],
        "envFrom": [{"secretRef": {"name": "large"}}],
    }
    listed = [{"name": name, **source} for name, source in sources.items()]
    script = "until grep -q new /map/KEY_0; do sleep 1; done; echo error: bad key; exit 1"
    start(cluster, "volumes", script, container, volumes=listed, restartPolicy="Never")
    cluster.wait_ready("default", "volumes")
    cluster.request(
        "PUT", cluster.api.path("configmap", "default", "large"), config_map("large", dict.fromkeys(keys, "new"))
    )
    wait_for_exit(cluster, "volumes")
    cluster.windlass("why", "pod/volumes", check=False)


def last_words(cluster):
    """Containers that fail after long lines, many lines or a long termination message, and their history."""
    scripts = {
        "long-lines": "for i in $(seq 100); do head -c 100000 /dev/zero | tr '\\0' x; echo; done",
        "many-lines": "seq 200000 | sed 's/.*/ERROR orders.views: cannot connect to db-&:5432: refused/'",
        "long-message": "head -c 50000000 /dev/zero | tr '\\0' x > /dev/termination-log",
    }
    for name, script in scripts.items():
        container = {"terminationMessagePolicy": "FallbackToLogsOnError"}
        start(cluster, name, f"{script}; exit 1", container, restartPolicy="Never")
    for name in scripts:
        wait_for_exit(cluster, name)
        cluster.windlass("why", f"pod/{name}", check=False)
        cluster.request("DELETE", cluster.api.path("pod", "default", name))
        cluster.windlass("logs", name, check=False)


def streams(cluster):
    """100 MB through exec in each direction, 20 MB through attach, and a probe that prints 10 MB."""
    probe = {"exec": {"command": ["busybox", "head", "-c", str(10 * MEGABYTE), "/dev/zero"]}, "timeoutSeconds": 60}
    script = f"read line; yes 'a line of usual length, as a program prints it' | head -c {20 * MEGABYTE}"
    start(cluster, "streams", script, {"stdin": True, "readinessProbe": probe}, restartPolicy="Never")
    cluster.wait_ready("default", "streams")
    for program in (WINDLASS, "kubectl"):
        cluster.run(program, "exec", "streams", "--", "busybox", "head", "-c", str(100 * MEGABYTE), "/dev/zero")
        cluster.run(program, "exec", "-i", "streams", "--", "busybox", "wc", "-c", text="x" * 100 * MEGABYTE)
    cluster.run("kubectl", "attach", "-i", "streams", text="start\n")


def sites(cluster):
    """500 Ingresses with a Service each, and 20 of them with an RSA certificate."""
    start(
        cluster, "web", "httpd -f -p 8080", {"ports": [{"name": "http", "containerPort": 8080}]}, labels={"app": "web"}
    )
    key = rsa.generate_private_key(65537, 2048)
    for number in range(500):
        name = f"site-{number}"
        host = f"{name}.example"
        paths = [ingresses.path(path, name=name) for path in ("/", "/api", "/static")]
        ingress = ingresses.ingress(name, *paths, host=host) | {"metadata": {"name": name}}
        if number < 20:
            secret = ingresses.make_secret(name, host, key=key)
            cluster.create("default", secret | {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}})
            ingress["spec"]["tls"] = ingresses.tls(name, host)
        cluster.create("default", service(name, "web"), ingress)
    cluster.wait(lambda: cluster.get("ingress", name)["status"]["loadBalancer"], WAIT_SECONDS)
    cluster.windlass("why", check=False)
    cluster.request("DELETE", cluster.api.path("pod", "default", "web"))
    cluster.wait(lambda: not cluster.get("endpoints", name).get("subsets"), WAIT_SECONDS)


INPUTS = (volumes, last_words, streams, sites)
