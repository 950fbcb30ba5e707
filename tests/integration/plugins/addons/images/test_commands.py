"""`windlass images` and skopeo against a cluster with a node."""

import json
import os
import random
import shutil
import subprocess

import pytest

from tests.support.command_line import run_windlass
from tests.support.pushed import image_of
from tests.support.python_images import python_base, write_files
from tests.support.saved_images import Saved, docker_archive, entry, layer, oci_archive
from windlass import WindlassError
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_images.commands import default_name
from windlass_images.pushing import push_image
from windlass_oci.archive import ImageArchive


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    options = ClusterOptions(config={"windlass-images": {"reserve_bytes": 0}})
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as running:
        yield running


@pytest.fixture
def images(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delenv("SUDO_UID", raising=False)

    def run(*arguments):
        words = ["images", *map(str, arguments), "--kubeconfig", str(cluster.kubeconfig)]
        result = run_windlass(words, raises=True)
        assert result.exit_code == 0, result.output
        return result

    return run


def run_pod(cluster, name, image, namespace="default"):
    spec = {"containers": [{"name": "main", "image": image}]}
    cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": namespace}, "spec": spec})


def test_an_archive_is_pushed_run_listed_and_deleted(cluster, images, tmp_path):
    archive = tmp_path / "web.tar"
    archive.write_bytes(docker_archive(Saved([layer(entry("web"))], ["example.com/me/web:1"])))
    reference = images("push", archive).stdout.strip()
    assert reference.startswith("windlass.internal/default/web@sha256:")
    run_pod(cluster, "web", "windlass.internal/default/web:1")
    pod = cluster.wait_for("pods", "web", lambda pod: pod["status"]["phase"] == "Running")
    assert pod["status"]["containerStatuses"][0]["image"] == reference.replace("@sha256:", ":sha256-")

    run_pod(cluster, "thief", reference, "kube-public")
    cluster.wait_for("pods", "thief", lambda pod: "belongs to" in json.dumps(pod["status"]), namespace="kube-public")

    promoted = images("promote", "web:1", "--to", "production", "--create-namespace").stdout.strip()
    assert promoted == reference.replace("/default/", "/production/")
    run_pod(cluster, "web", promoted, "production")
    cluster.wait_for("pods", "web", lambda pod: pod["status"]["phase"] == "Running", namespace="production")

    listed = [line.split()[0] for line in images("list", "--pushed").stdout.splitlines()]
    assert listed == ["IMAGE", "windlass.internal/default/web:1", reference]
    with pytest.raises(WindlassError, match="--force"):
        images("delete", "web:1")
    images("delete", reference, "--force")
    assert cluster.list("pushedimages") == []


def test_a_project_is_built_on_a_pushed_base_and_an_edit_sends_only_the_code(images, tmp_path):
    base = python_base(architecture="amd64")
    base.layers.append(layer(entry("large", random.Random(1).randbytes(100_000))))
    (tmp_path / "base.tar").write_bytes(docker_archive(base))
    pushed_base = images("push", tmp_path / "base.tar", "--platform=amd64", "-n", "kube-system").stdout.strip()
    project = write_files(tmp_path / "My Shop", {"requirements.txt": "", "app.py": "a = 1"})
    build = ("build", project, "--base", pushed_base, "--platform=amd64", "-n", "kube-node-lease")
    first = images(*build)
    assert "windlass.internal/kube-node-lease/my-shop:latest: sent 0.10 MB" in first.stderr
    second = images("build", write_files(project, {"app.py": "a = 2"}), *build[2:])
    assert "sent 0.00 MB" in second.stderr
    assert second.stdout != first.stdout
    # The archive is in the project, but not in the next image.
    for _ in range(2):
        written = images(*build, "--output", project / "image.tar").stdout
        assert second.stdout == f"windlass.internal/kube-node-lease/{written}"
    assert images("push", project / "image.tar", "--platform=amd64", "-n", "kube-node-lease").stdout == second.stdout
    images("delete", "my-shop", first.stdout.strip(), "-n", "kube-node-lease")
    images("delete", "python:slim", "-n", "kube-system")


def test_an_archive_is_built_without_a_cluster(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    monkeypatch.chdir(write_files(tmp_path / "shop", {"requirements.txt": ""}))
    (tmp_path / "base.tar").write_bytes(docker_archive(python_base()))
    words = ["images", "build", ".", "--base=../base.tar", "-o", "../shop.tar", "-t", "shop:2"]
    assert run_windlass(words, raises=True).stdout.startswith("shop@sha256:")
    with ImageArchive.opened(tmp_path / "shop.tar", limit=1 << 20) as archive:
        assert [image.names for image in archive.images()] == [["shop:2"]]
    os.mkfifo(tmp_path / "pipe")
    assert "is not a regular file" in run_windlass([*words, "-o", "../pipe"]).stderr
    assert "does not exist" in run_windlass([*words, "-o", "missing/shop.tar"]).stderr


def test_a_new_pod_follows_a_tag_and_a_restart_does_not(cluster, images, tmp_path):
    def push(content):
        (tmp_path / "job.tar").write_bytes(docker_archive(Saved([layer(entry(content))], ["job:1"])))
        return images("push", tmp_path / "job.tar", "-n", "kube-public").stdout.strip().replace("@sha256:", ":sha256-")

    def image_once_running(name, restarts=0):
        def is_running(pod):
            statuses = pod["status"].get("containerStatuses", ())
            return any(status["ready"] and status["restartCount"] == restarts for status in statuses)

        return cluster.wait_for("pods", name, is_running, namespace="kube-public")["status"]["containerStatuses"][0][
            "image"
        ]

    old = push("old")
    run_pod(cluster, "first", "windlass.internal/kube-public/job:1", "kube-public")
    assert image_once_running("first") == old
    new = push("new")
    run_pod(cluster, "second", "windlass.internal/kube-public/job:1", "kube-public")
    assert image_once_running("second") == new
    cluster.fail_pod("first", namespace="kube-public")
    assert image_once_running("first", restarts=1) == old


def test_a_layout_is_pushed_under_another_name(images, tmp_path):
    archive = tmp_path / "layout.tar"
    archive.write_bytes(oci_archive(Saved([layer(entry("api"))], ["v1"])))
    (tmp_path / "layout").mkdir()
    subprocess.run(["tar", "-xf", archive, "-C", tmp_path / "layout"], check=True)
    assert (
        "pushed windlass.internal/kube-system/api:2"
        in images("push", tmp_path / "layout", "api:2", "-n", "kube-system").stderr
    )


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "neither an archive"),
        (b"text", "not an image archive"),
        (docker_archive(Saved([layer()], [])), "has no name"),
        (docker_archive(Saved([layer()], ["a:1"]), Saved([layer(entry("b"))], ["b:1"])), "has 2 images"),
    ],
    ids=["missing", "text", "unnamed", "several"],
)
def test_an_unusable_archive_is_explained(images, tmp_path, content, message):
    if content:
        (tmp_path / "image.tar").write_bytes(content)
    with pytest.raises(WindlassError, match=message):
        images("push", tmp_path / "image.tar")


def test_default_names():
    names = ("web", "localhost:5000/me/web:1", "web:1@sha256:0", "windlass.internal/shop/team/web:1")
    assert list(map(default_name, names)) == ["web", "web:1", "web:1", "team/web:1"]


@pytest.mark.skopeo
def test_skopeo_pushes_and_pulls(cluster, tmp_path):
    large = layer(entry("noise", random.Random(0).randbytes(5 << 20)))
    (tmp_path / "in.tar").write_bytes(docker_archive(Saved([large, layer(entry("code"))])))
    pki, certificates = cluster.kubeconfig.parent / "pki", tmp_path / "certs"
    certificates.mkdir()
    for source, name in (("ca.crt", "ca.crt"), ("admin.crt", "client.cert"), ("admin.key", "client.key")):
        shutil.copy(pki / source, certificates / name)
    remote = f"docker://{cluster.server.removeprefix('https://')}/kube-node-lease/tool:1"

    def copy(*arguments):
        subprocess.run(["skopeo", "--insecure-policy", "copy", "--quiet", *arguments], check=True, timeout=120)

    copy(f"--dest-cert-dir={certificates}", f"docker-archive:{tmp_path}/in.tar", remote)
    copy(f"--src-cert-dir={certificates}", remote, f"dir:{tmp_path}/out")
    stored = cluster.list("pushedimages", "kube-node-lease")[0]["spec"]
    received = {f"sha256:{path.name}" for path in (tmp_path / "out").iterdir()}
    assert set(stored["blobs"]) - received == {stored["digest"]}


def test_a_cluster_without_the_plugin_says_so(windlass_cluster_factory, tmp_path):
    blocked = windlass_cluster_factory(nodes=0, controllers=[], scheduler=False, blocked=["windlass-images"])
    with pytest.raises(WindlassError, match="the cluster has no image registry"):
        blocked.run(lambda client: push_image(client, "default", "web", image_of(tmp_path, "file")))
    listed = run_windlass(["images", "list", "--pushed", "--kubeconfig", str(blocked.kubeconfig)])
    assert "its plugin windlass-images is not loaded" in str(listed.error)
