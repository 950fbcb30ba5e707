"""A cluster without any daemon runs a Deployment from a registry that has a private CA and a password."""

import os

import pytest

from tests.support.cluster import Cluster
from tests.support.registries import docker_registry, packed
from tests.support.saved_images import Saved, entry, layer
from windlass.testing.dockerd import busybox_layer
from windlass.testing.ports import free_port

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox, pytest.mark.registry]


@pytest.fixture
def registry(tmp_path):
    with docker_registry(tmp_path / "registry") as registry:
        yield registry


@pytest.fixture
def alone(tmp_path, registry):
    config = tmp_path / "windlass.toml"
    config.write_text(
        f'[plugins.config.windlass-hostagent.registries]\nca_files = {{ "{registry.host}" = "{registry.ca_file}" }}\n'
    )
    environment = {**os.environ, "HOME": str(tmp_path), "DOCKER_HOST": f"unix://{tmp_path}/none"}
    cluster = Cluster(tmp_path / "data", free_port(), environment, runtime="process", extra=["--config", str(config)])
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.down("--purge")


def push(registry, text):
    command = ["sh", "-c", "cat /greeting; exec sleep 1000"]
    image = Saved([busybox_layer(), layer(entry("greeting", text))], config={"Cmd": command})
    return registry.push("team/web", "latest", image.image_config, [packed(tar) for tar in image.layers])


def pod(name, image, **spec):
    spec |= {"containers": [{"name": "main", "image": image}], "terminationGracePeriodSeconds": 0}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}


def test_a_deployment_runs_from_a_private_registry(alone, registry):
    image, login = push(registry, b"one\n"), {"imagePullSecrets": [{"name": "login"}]}
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod("web", image, **login)["spec"]}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": template}
    deployment = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}
    alone.create("default", registry.pull_secret, deployment)
    alone.wait_rolled_out("default")
    for replica in alone.get("pods", "-n", "default")["items"]:
        alone.wait_said(lambda replica=replica: alone.logs("default", replica["metadata"]["name"]), "one")

    push(registry, b"two\n")
    alone.create("default", pod("newer", image, **login), pod("anonymous", image))
    alone.wait_ready("default", "newer")
    alone.wait_said(lambda: alone.logs("default", "newer"), "two")
    alone.wait_said(
        lambda: str(alone.get("pod", "anonymous", "-n", "default")["status"]),
        f"{registry.host} responded 401 Unauthorized: authentication required (without credentials)",
    )
    cached = pod("cached", image)
    cached["spec"]["containers"][0]["imagePullPolicy"] = "IfNotPresent"
    alone.create("default", cached)
    alone.wait_said(lambda: str(alone.get("pod", "cached", "-n", "default")["status"]), "a Secret that this pod lacks")
    report = alone.windlass("doctor", "--data-dir", str(alone.data_dir), check=False).stdout
    assert f"{registry.host} responds" in report
