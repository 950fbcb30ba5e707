"""A project whose checkout is removed, and the commands that reach into its real containers."""

import shutil

import pytest

PROJECT = """
services:
  web:
    image: busybox:local
    init: true
    user: "1000"
    command: sleep 100000
    restart: always
    volumes: ["./site:/site:ro", "data:/tmp"]
volumes: {data: {}}
"""


@pytest.mark.long
def test_a_service_keeps_its_files_and_can_be_entered(cluster, namespace, tmp_path):
    project = ("compose", "-p", "shop", "-n", namespace)

    def compose(*arguments):
        return cluster.windlass(*project, *arguments).stdout

    def wait_for_page(text):
        compose("exec", "web", "sh", "-c", f"until busybox grep -qs {text} /site/page; do sleep 0.1; done")

    site = tmp_path / "shop/site"
    site.mkdir(parents=True)
    (site / "page").write_text("applied")
    (site.parent / "compose.yaml").write_text(PROJECT)
    cluster.windlass("apply", "-f", str(site.parent), "-n", namespace, "--wait")
    (site / "page").write_text("edited")
    wait_for_page("edited")
    shutil.rmtree(site.parent)
    wait_for_page("applied")

    assert compose("exec", "-u", "root:5", "web", "sh", "-c", "id -u; id -G").split() == ["0", "5"]
    rows = [line.split(maxsplit=9) for line in compose("top").splitlines()]
    assert [(row[0], row[-1]) for row in rows] == [("SERVICE", "CMD"), ("web", "sleep 100000")]

    compose("stop")
    compose("cp", "web:/site/page", str(tmp_path))
    lost = cluster.windlass(*project, "cp", str(tmp_path / "page"), "web:/dev/shm", check=False)
    assert (lost.returncode, "only its volumes can be written" in lost.stderr) == (1, True)
    compose("cp", str(tmp_path / "page"), "web:/tmp")
    compose("start")
    assert compose("exec", "web", "cat", "/tmp/page") == "applied"
    assert not site.parent.exists()
