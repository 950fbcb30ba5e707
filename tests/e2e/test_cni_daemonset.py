"""A DaemonSet installs a CNI plugin and its configuration on a node that is not Ready, in the steps that flannel takes."""

import json
import os

import pytest

from tests.support.cluster import Cluster
from tests.support.containers import RUN, import_busybox
from tests.support.pods import pod_manifest
from windlass.testing.netns import private_network
from windlass_network.cni.conflist import BIN_DIRS

pytestmark = [pytest.mark.cni, pytest.mark.busybox, pytest.mark.long]
PLUGIN = "#!/bin/sh\nPATH=$CNI_PATH:$PATH exec bridge\n"
BRIDGE = {"type": "installed", "bridge": "cni0", "isDefaultGateway": True, "ipam": {"type": "host-local"}}
CONFLIST = {"cniVersion": "0.3.1", "name": "cbr0", "plugins": [BRIDGE]}
SERVE = f"mkdir -p /tmp/www; echo served > /tmp/www/index.html; httpd -p 8080 -h /tmp/www; {RUN}"
CALL = f"until timeout 3 wget -qO- http://web; do sleep 0.2; done; {RUN}"


def container(name, script, **more):
    return {"name": name, "image": "busybox:local", "command": ["/bin/busybox", "sh", "-c", script], **more}


def installer(root):
    """Return the objects. Like flannel's daemon, the pod needs the API server's Service before there is a pod network."""
    volumes = [{"name": name, "hostPath": {"path": str(root / name)}} for name in ("bin", "net")]
    volumes.append({"name": "files", "configMap": {"name": "cni", "defaultMode": 0o755}})
    mounts = [{"name": one["name"], "mountPath": f"/host/{one['name']}"} for one in volumes]
    steps = (
        'nc "$KUBERNETES_SERVICE_HOST" "$KUBERNETES_SERVICE_PORT" </dev/null',
        "cp /host/files/conflist /host/net/10-test.conflist",
        "cp /host/files/plugin /host/bin/installed",
    )
    spec = {
        "hostNetwork": True,
        "tolerations": [{"operator": "Exists", "effect": "NoSchedule"}],
        "initContainers": [container(f"step{n}", step, volumeMounts=mounts) for n, step in enumerate(steps)],
        "containers": [container("daemon", RUN)],
        "volumes": volumes,
    }
    labels = {"app": "cni"}
    daemons = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
    files = {"plugin": PLUGIN, "conflist": json.dumps(CONFLIST)}
    yield {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "cni"}, "data": files}
    yield {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "cni"}, "spec": daemons}


@pytest.fixture
def alone(tmp_path):
    config = tmp_path / "windlass.toml"
    bin_dirs = json.dumps([str(tmp_path / "bin"), *BIN_DIRS])
    config.write_text(f'[plugins.config.windlass-network-cni]\nconf_dir = "{tmp_path}/net"\nbin_dirs = {bin_dirs}\n')
    options = ["--network", "cni", "--config", str(config)]
    cluster = Cluster(tmp_path / "data", 6443, {**os.environ, "HOME": str(tmp_path)}, runtime="process", extra=options)
    with private_network():
        try:
            yield cluster
        finally:
            cluster.down("--purge", "--grace", "0")


def test_a_daemonset_installs_the_network(alone, tmp_path):
    started = alone.windlass(
        "up", "--data-dir", str(alone.data_dir), "--runtime", "process", "--node-name", "node1", *alone.extra
    )
    assert f"starts only host-network pods: {tmp_path}/net has no CNI configuration" in started.stderr
    assert {one["key"] for one in alone.get("node", "node1")["spec"]["taints"]} == {"node.kubernetes.io/not-ready"}
    import_busybox(alone)
    web = pod_manifest("web", labels={"app": "web"}, container=container("main", SERVE), nodeName="node1")
    service = {"selector": {"app": "web"}, "ports": [{"port": 80, "targetPort": 8080}]}
    alone.create("default", web, pod_manifest("client", container=container("main", CALL)))
    alone.create("default", {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": service})
    alone.wait_said(lambda: str(alone.get("events", "-n", "default")), "NetworkNotReady", "FailedScheduling")

    alone.create("default", *installer(tmp_path))
    alone.wait_ready("default", "web", "client")
    assert alone.get("pod", "web")["status"]["podIP"].startswith("10.244.0.")
    alone.wait_said(lambda: alone.logs("default", "client"), "served")
