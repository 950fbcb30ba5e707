"""A cluster with two amd64 nodes and one arm64 node: what is built and pushed, and where its pods run."""

import json

import pytest

from tests.support.command_line import run_windlass
from tests.support.python_images import python_base, write_files
from tests.support.saved_images import Saved, docker_archive, entry, layer, oci_archive
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_images.architectures import most_common
from windlass_images.pulling import PushedRepository
from windlass_images.references import ARCHITECTURE_LABEL, ARCHITECTURES, PushedReference
from windlass_images.server.manifests import architectures_of

NODES = {"node1": "amd64", "node2": "amd64", "node3": "arm64"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    options = ClusterOptions(nodes=len(NODES), config={"windlass-images": {"reserve_bytes": 0}})
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as running:
        for name, architecture in NODES.items():
            running.patch("nodes", name, {"metadata": {"labels": {ARCHITECTURE_LABEL: architecture}}})
        yield running


@pytest.fixture
def windlass(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
    monkeypatch.delenv("SUDO_UID", raising=False)
    monkeypatch.chdir(write_files(tmp_path / "shop", {"requirements.txt": "", "app.py": ""}))
    bases = oci_archive(python_base(architecture="amd64"), python_base(architecture="arm64"))
    (tmp_path / "base.tar").write_bytes(bases)

    def run(*arguments):
        result = run_windlass(list(map(str, arguments)), raises=True)
        assert result.exit_code == 0, result.output
        return result

    return run


def image_for(architecture):
    return Saved([layer(entry(architecture))], architecture=architecture)


def push(windlass, tmp_path, archive, name):
    (tmp_path / "image.tar").write_bytes(archive)
    return windlass("images", "push", tmp_path / "image.tar", name)


def create_pod(cluster, name, image, **fields):
    spec = {"containers": [{"name": "main", "image": image}], **fields}
    (pod,) = cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec})
    return pod


def node_of(cluster, name):
    return cluster.wait_for("pods", name, lambda pod: "nodeName" in pod["spec"])["spec"]["nodeName"]


def recorded_architectures(cluster, image):
    record = cluster.get("pushedimages", PushedReference.parse(image).record_name)
    return record["metadata"]["annotations"][ARCHITECTURES]


def test_pods_go_to_the_nodes_that_can_run_a_pushed_image(cluster, windlass, tmp_path):
    assert "runs only on arm64" in push(windlass, tmp_path, docker_archive(image_for("arm64")), "arm:1").stderr
    image = "windlass.internal/default/arm:1"
    for number in range(3):
        create_pod(cluster, f"arm-{number}", image)
        assert node_of(cluster, f"arm-{number}") == "node3"
    terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [name]}]} for name in NODES]
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    create_pod(cluster, "with-terms", image, affinity=affinity)
    assert node_of(cluster, "with-terms") == "node3"
    mislabelled = create_pod(cluster, "chosen", image, nodeSelector={"kubernetes.io/hostname": "node1"})
    assert "affinity" not in mislabelled["spec"]


def test_an_image_that_no_node_can_run_is_pushed_with_a_warning(cluster, windlass, tmp_path):
    done = push(windlass, tmp_path, docker_archive(image_for("s390x")), "rare:1")
    assert "no node can run windlass.internal/default/rare:1: it is for linux/s390x" in done.stderr
    assert "affinity" not in create_pod(cluster, "rare", done.stdout.strip())["spec"]


def test_every_node_gets_its_platform_of_a_pushed_archive(cluster, windlass, tmp_path):
    done = push(windlass, tmp_path, oci_archive(image_for("amd64"), image_for("arm64")), "both:1")
    assert "warning" not in done.stderr
    assert recorded_architectures(cluster, done.stdout.strip()) == "amd64,arm64"
    assert "affinity" not in create_pod(cluster, "both", done.stdout.strip())["spec"]

    async def resolve(client):
        repository = PushedRepository(client.transport, "default", "both")
        root = await repository.manifest("1")
        found = [await repository.resolve(root, machine) for machine in ("x86_64", "aarch64")]
        return [json.loads(image.configuration)["architecture"] for image in found]

    assert cluster.run(resolve) == ["amd64", "arm64"]


@pytest.mark.parametrize(("options", "architecture"), [((), "amd64"), (("--platform=linux/arm64",), "arm64")])
def test_a_build_names_its_architecture(cluster, windlass, options, architecture):
    done = windlass("images", "build", ".", "--base=../base.tar", *options)
    assert f"runs only on {architecture}" in done.stderr
    assert recorded_architectures(cluster, done.stdout.strip()) == architecture


@pytest.mark.parametrize(
    ("options", "architecture"), [((), "amd64"), (("--node-selector=kubernetes.io/hostname=node3",), "arm64")]
)
def test_a_run_is_built_for_the_nodes_that_it_selects(cluster, windlass, options, architecture):
    name = windlass("run", "--detach", "--base=../base.tar", *options, "app.py").stdout.strip()
    spec = cluster.get("jobs", name)["spec"]["template"]["spec"]
    assert spec["nodeSelector"][ARCHITECTURE_LABEL] == architecture
    assert recorded_architectures(cluster, spec["containers"][0]["image"]) == architecture


def test_a_compose_service_is_built_for_the_nodes_of_its_constraints(cluster, windlass, tmp_path):
    build = {"context": ".", "x-windlass": {"base": "../base.tar"}}
    placed = {"build": build, "deploy": {"placement": {"constraints": ["node.hostname == node3"]}}}
    project = {"name": "default", "services": {"placed": placed, "free": {"build": build}}}
    (tmp_path / "shop" / "compose.yaml").write_text(json.dumps(project))
    windlass("compose", "build")
    built = [recorded_architectures(cluster, f"windlass.internal/default/{name}") for name in ("placed", "free")]
    assert built == ["arm64", "amd64"]


def test_a_build_prefers_the_nodes_that_have_a_device_and_take_pods():
    def node(architecture, **fields):
        return {"metadata": {"labels": {ARCHITECTURE_LABEL: architecture}}, **fields}

    with_gpu = node("arm64", status={"allocatable": {"nvidia.com/gpu": "1"}})
    assert most_common([node("amd64"), node("amd64"), with_gpu], {}, "") == "amd64"
    assert most_common([node("amd64"), node("amd64"), with_gpu], {}, "nvidia.com/gpu") == "arm64"
    assert most_common([node("amd64", spec={"taints": [{"effect": "NoSchedule"}]}), with_gpu], {}, "") == "arm64"


@pytest.mark.parametrize(
    ("document", "expected"),
    [
        ({"architecture": "aarch64", "os": "linux"}, ["arm64"]),
        ({"manifests": [{"platform": {"os": name, "architecture": "arm"}} for name in ("linux", "unknown")]}, ["arm"]),
        ({"manifests": [{"platform": {"architecture": "arm64"}}, {}]}, []),
        *((document, []) for document in ({}, [], 1, {"architecture": 1}, {"architecture": "a,b"}, {"manifests": 1})),
    ],
)
def test_only_valid_architectures_are_recorded(document, expected):
    assert architectures_of(json.dumps(document).encode()) == expected
