"""`windlass up --runtime containerd`, as docs/operate/clusters.md describes it. The tests run in order on one cluster."""

import os
import re
from functools import partial
from pathlib import Path

import pytest
import tomli_w

from tests.support.cluster import Cluster
from tests.support.containerd import crun_handler
from tests.support.containers import RUN, import_busybox, main_processes, marked_command
from tests.support.node_history import check_no_line_is_lost
from tests.support.operators_shell import Machine, OperatorsShell
from tests.support.pods import pod_manifest
from tests.support.processes import kill
from tests.support.registries import docker_registry, packed
from tests.support.saved_images import Saved
from windlass.cli.local.datadir import DataDir
from windlass.testing.dockerd import busybox_layer
from windlass.testing.ports import free_port
from windlass_cluster.hosts.simulated import runtime_dir

pytestmark = [pytest.mark.long, pytest.mark.containerd, pytest.mark.crun, pytest.mark.registry, pytest.mark.busybox]
SERVER = f"httpd -p 8080 -h /etc; {RUN}"


@pytest.fixture(scope="module")
def registry(tmp_path_factory):
    with docker_registry(tmp_path_factory.mktemp("registry")) as registry:
        yield registry


@pytest.fixture(scope="module")
def node(tmp_path_factory, registry):
    root = tmp_path_factory.mktemp("containerd")
    sections = {
        "windlass-hostagent": {"registries": {"ca_files": {registry.host: str(registry.ca_file)}}},
        "windlass-runtime-cri": {"handlers": {"crun": crun_handler(root)}},
    }
    (root / "windlass.toml").write_text(tomli_w.dumps({"plugins": {"config": sections}}))
    data_dir = root / "data"
    environment = {**os.environ, "KUBECONFIG": str(data_dir / "admin.kubeconfig"), "WINDLASS_DATA_DIR": str(data_dir)}
    cluster = Cluster(
        data_dir, free_port(), environment, runtime="containerd", extra=[f"--config={root}/windlass.toml"]
    )
    machine = Machine("node1", data_dir, options=f"--port={cluster.port} --config={root}/windlass.toml")
    shell = OperatorsShell(environment, root, {"machine1": "node1"}, machines=[machine])
    try:
        printed = shell.follow_example("operate/clusters.md#containerd-and-other-cri-runtimes")
        shell.run(re.search(r"windlass delete .*", printed)[0])  # as `windlass hello` suggests
        yield cluster
    finally:
        cluster.down("--purge")
    run_dir = runtime_dir(DataDir(data_dir))
    assert not run_dir.exists()
    assert str(run_dir) not in Path("/proc/self/mounts").read_text() + cluster.run("ps", "-eww", "-o", "args").stdout


def run(node, name, **spec):
    pod = pod_manifest(name, container={"command": marked_command(name, SERVER)}, **spec)
    pod["metadata"]["labels"] = {"app": name}
    node.create("default", pod)
    node.wait_ready("default", name)


def reaches(node, client, address):
    return "root" in node.kubectl(
        "exec", client, "--", "busybox", "timeout", "2", "wget", "-qO-", f"{address}/passwd", check=False
    )


def test_services_policies_and_port_forwarding_with_two_handlers(node):
    node.create(
        "", {"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": "c"}, "handler": "crun"}
    )
    run(node, "client")
    run(node, "server", runtimeClassName="c")
    container_id = node.get("pod", "server")["status"]["containerStatuses"][0]["containerID"].removeprefix(
        "containerd://"
    )
    assert (runtime_dir(DataDir(node.data_dir)) / "node1/handlers/crun/k8s.io" / container_id).is_dir()
    node.kubectl("expose", "pod/server", "--port=80", "--target-port=8080")
    node.wait(lambda: reaches(node, "client", "server"))
    with node.forward("pod/server", ":8080") as (port, _):
        assert b"root" in node.fetch(f"http://127.0.0.1:{port}/passwd")
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "closed"}}
    node.create("default", {**policy, "spec": {"podSelector": {"matchLabels": {"app": "server"}}}})
    node.wait(lambda: not reaches(node, "client", "server"))
    node.kubectl("delete", "networkpolicy", "closed")
    node.wait(lambda: reaches(node, "client", "server"))


def test_a_pull_needs_the_pods_secret(node, registry):
    saved = Saved([busybox_layer()], config={"Cmd": ["sh"]})
    image = registry.push("team/app", "1", saved.image_config, [packed(one) for one in saved.layers])
    node.create("default", registry.pull_secret, pod_manifest("stranger", image=image))
    node.wait_said(
        lambda: node.kubectl("get", "events", "--field-selector=involvedObject.name=stranger"), "ErrImagePull"
    )
    node.kubectl("delete", "pod", "stranger")
    run(node, "member", image=image, imagePullSecrets=[{"name": "login"}])
    node.create("default", pod_manifest("stranger", image=image))
    node.wait_said(lambda: str(node.get("pod", "stranger").get("status")), "a Secret that this pod lacks")
    node.kubectl("delete", "pod", "stranger")


def test_containers_outlive_the_agent_and_containerd(node):
    before, pod = main_processes("server"), node.get("pod", "server")["status"]
    node.windlass("restart")
    kill(node.process("containerd-node1"))
    node.wait(lambda: reaches(node, "client", "server"))
    assert main_processes("server") == before != {}
    assert node.get("pod", "server")["status"]["podIP"] == pod["podIP"]
    node.wait_said(lambda: node.kubectl("top", "pods", check=False), "server")


def test_the_history_loses_no_line(node):
    check_no_line_is_lost(node, "default")


def test_doctor_lists_the_handlers(node):
    assert "handlers runc, crun" in node.windlass("doctor", check=False).stdout


def test_pods_return_after_down_and_up_with_another_runtime(node):
    for node.runtime, name in (("containerd", "server"), ("process", "client")):
        node.down()
        assert main_processes(name) == {}
        node.up()
        import_busybox(node)
        node.wait(partial(main_processes, name))
    events = partial(node.kubectl, "get", "events", "--field-selector=involvedObject.name=server")
    node.wait_said(events, "does not serve the handler crun")
    assert main_processes("server") == {}
