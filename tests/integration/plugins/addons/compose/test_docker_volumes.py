"""Taking over from Docker Compose, through the commands. A script plays `docker`, and a hollow node this machine."""

import json
import os
import shutil
import socket
from operator import methodcaller
from pathlib import Path

import pytest

from tests.integration.plugins.cli.test_apply_command import cluster, error_of, names, run  # noqa: F401
from tests.integration.plugins.cli.test_pruning import invoke, write
from tests.support.waiting import wait_until
from windlass.apis.resources import NODES, PERSISTENTVOLUMECLAIMS
from windlass.client.manifests import apply_manifests
from windlass_backups.moves.objects import new_claim
from windlass_compose.facts import docker as local_docker
from windlass_compose.loading import ComposeError
from windlass_compose.translation.docker_facts import Container, DockerVolume
from windlass_kinds.objects.docker_volumes import REQUEST

SCRIPT = """#!/bin/sh
file="$(dirname "$0")/$1"
[ "$1" != volume ] || file="$file-$2"
cat "$file"
"""
DATABASE = "services:\n  db: {image: db, restart: always, volumes: ['data:/data']}\nvolumes: {data: {}}\n"


class FakeDocker:
    """Each subcommand prints a file, and fails without it."""

    def __init__(self, folder):
        self.folder = folder
        write(folder / "docker", SCRIPT)
        (folder / "docker").chmod(0o755)
        self.prints(context="unix:///run/docker.sock\n", ps="", info="[]", network="")
        self.has_volumes()

    def prints(self, **outputs):
        for name, output in outputs.items():
            (self.folder / name.replace("_", "-")).write_text(output if isinstance(output, str) else json.dumps(output))

    def has_volumes(self, *volumes, **fields):
        found = [{"Name": name, "Driver": "local", "Mountpoint": str(self.folder), **fields} for name in volumes]
        self.prints(volume_ls="\n".join(volumes), volume_inspect=found)


@pytest.fixture
def docker(tmp_path, monkeypatch):
    async def first_node(client):
        return (await client.list(NODES))["items"][:1]

    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}:{os.environ['PATH']}")
    monkeypatch.setattr(local_docker, "local_nodes", first_node)
    monkeypatch.setattr("windlass_compose.commands.volume_removal.local_nodes", first_node)
    monkeypatch.setattr("windlass_compose.commands.docker_volumes.local_nodes", first_node)
    return FakeDocker(tmp_path / "bin")


def volumes_of(cluster, project):  # noqa: F811
    return cluster.list("persistentvolumes", label_selector=f"compose.windlass.dev/project={project}")


def bound_volume(cluster, namespace, claim="data"):  # noqa: F811
    def bound():
        return [found for found in cluster.list("persistentvolumes") if is_bound_to(found)]

    def is_bound_to(volume):
        stored = cluster.get("persistentvolumeclaims", claim, namespace)
        return stored["status"]["phase"] == "Bound" and stored["spec"]["volumeName"] == volume["metadata"]["name"]

    (volume,) = wait_until(bound)
    return volume


def test_a_docker_volume_is_used_again_after_every_kind_of_deletion(cluster, docker, monkeypatch):  # noqa: F811
    write("shop/compose.yaml", DATABASE)
    docker.has_volumes("shop_data")
    assert any("persistentvolume/docker-data-" in line for line in run("apply", "-f", "shop", "--dry-run"))
    run("apply", "-f", "shop", "--wait")
    first = bound_volume(cluster, "shop")
    assert (first["spec"]["local"]["path"], first["spec"]["persistentVolumeReclaimPolicy"]) == (
        str(docker.folder),
        "Retain",
    )
    with monkeypatch.context() as laptop:
        laptop.setattr(local_docker, "local_nodes", no_nodes)
        unchanged = invoke("diff", "-f", "shop", "--prune", "--delete-data")
        assert (unchanged.exit_code, "warning" in unchanged.output) == (0, False)

    cluster.delete("namespaces", "shop")
    wait_until(lambda: "shop" not in names(cluster, "namespaces"))
    run("apply", "-f", "shop", "--wait")
    assert bound_volume(cluster, "shop")["spec"]["local"] == first["spec"]["local"]

    note = "the Docker volume shop_data stays on its node; to remove it, run `docker volume rm shop_data` there"
    assert f"persistentvolume/{first['metadata']['name']} kept: {note}" in run("delete", "-f", "shop")
    deleted = run("delete", "-f", "shop", "--delete-data")
    assert f"persistentvolume/{first['metadata']['name']} deleted: {note}" in deleted
    assert volumes_of(cluster, "shop") == []


async def no_nodes(_client):
    return []


def test_a_laptop_names_the_volumes_that_start_empty(cluster, docker, monkeypatch):  # noqa: F811
    monkeypatch.setattr(local_docker, "local_nodes", no_nodes)
    write("remote/compose.yaml", DATABASE)
    docker.has_volumes("remote_data")
    warning = "start empty, because this machine is not a node of the cluster: data (for remote_data)"
    assert warning in "\n".join(run("apply", "-f", "remote"))
    assert warning not in "\n".join(run("apply", "-f", "remote"))


def test_the_compose_commands_report_what_they_take_and_leave(cluster, docker):  # noqa: F811
    def compose(*arguments):
        return ("compose", "-f", "blog/compose.yaml", *arguments)

    write("blog/compose.yaml", DATABASE)
    docker.has_volumes("blog_data")
    assert "Docker volume blog_data taken over" in run(*compose("up", "-d"))
    run(*compose("stop"))
    mount = {"Type": "volume", "Name": "blog_data", "Destination": "/data", "RW": True}
    docker.prints(ps="1 blog /blog", container=[container("blog-db-1", "blog", [mount])])
    for command in (["start"], ["up", "-d"]):
        assert "first run `docker compose -p blog stop && docker update" in error_of(*compose(*command))
    run(*compose("pull"))
    assert cluster.get("deployments", "db", "blog")["spec"]["replicas"] == 0
    docker.prints(ps="")
    docker.has_volumes()
    assert "Docker no longer has the volume blog_data" in error_of(*compose("start"))
    docker.has_volumes("blog_data")
    run(*compose("start"))
    for _ in ("with its claim", "without one"):
        assert "the next `up` would find the data in blog_data again" in error_of(*compose("down", "-v"))
        wait_until(lambda: not volumes_of(cluster, "blog"))
    docker.has_volumes()
    run(*compose("down", "-v"))


@pytest.mark.parametrize("project", ["restored", "copied"])
def test_down_deletes_a_restored_claim_and_fails_for_one_that_the_user_created(cluster, docker, project):  # noqa: F811
    compose = ("compose", "-f", f"{project}/compose.yaml")
    write(f"{project}/compose.yaml", DATABASE.replace("restart: always", "restart: always, scale: 0"))
    run("apply", "-f", project)
    old = cluster.get("persistentvolumeclaims", "data", project)
    cluster.delete("persistentvolumeclaims", "data", project)
    wait_until(lambda: not cluster.list("persistentvolumeclaims", project))
    new = new_claim({**old, "spec": {**old["spec"], "volumeName": "old"}}, "new", "node1")
    if project == "copied":
        del new["metadata"]["annotations"]
    cluster.run(lambda client: client.create(PERSISTENTVOLUMECLAIMS, new))
    if project == "copied":
        assert "run `windlass delete pvc data -n copied`" in error_of(*compose, "down", "-v")
    else:
        assert "Volume data removed" in run(*compose, "down", "-v")
    assert bool(cluster.list("persistentvolumeclaims", project)) == (project == "copied")


def test_a_posted_file_cannot_give_a_claim_to_another_volume(cluster):  # noqa: F811
    def post(text):
        return cluster.run(lambda client: apply_manifests(client, f"name: posted\n{text}"))

    assert not any(result.error for result in post(DATABASE))
    assert "has the data of volume posted_data, not of data" in str(post(DATABASE.replace("{}", "{name: data}")))


def test_a_restricted_namespace_cannot_request_a_docker_volume(cluster, docker):  # noqa: F811
    metadata = {"name": "tenant", "labels": {"pod-security.kubernetes.io/enforce": "baseline"}}
    cluster.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
    write("tenant/compose.yaml", DATABASE)
    run("apply", "-f", "tenant")
    assert REQUEST not in cluster.get("persistentvolumeclaims", "data", "tenant")["metadata"]["annotations"]
    patch = {"metadata": {"annotations": {REQUEST: '{"name": "shop_data", "adopts": true}'}}}
    for subresource in ("", "status"):
        patched = cluster.run(
            methodcaller("patch", PERSISTENTVOLUMECLAIMS, "data", patch, "tenant", subresource=subresource)
        )
        assert REQUEST not in patched["metadata"]["annotations"]


def test_a_takeover_is_prepared_while_docker_runs_and_a_failure_shows_the_way_back(cluster, docker):  # noqa: F811
    up = ("compose", "-f", "wiki/compose.yaml", "up", "-d")
    write("wiki/compose.yaml", DATABASE)
    docker.has_volumes("wiki_data")
    database = container(
        "wiki-db-1", "wiki", [{"Type": "volume", "Name": "wiki_data", "Destination": "/data", "RW": True}]
    )
    docker.prints(ps="1 wiki /wiki", container=[database])
    assert "before that, `windlass compose up --prepare`" in error_of(*up)
    assert "Project wiki is prepared; no service was changed" in run(*up, "--prepare")
    assert cluster.list("deployments", "wiki") == []
    assert volumes_of(cluster, "wiki") == []

    write("wiki/compose.yaml", DATABASE.replace("image: db", "build: {dockerfile_inline: FROM db}"))
    assert "`docker build` failed" in error_of(*up, "--prepare")
    assert "Nothing was taken over" not in error_of(*up)
    database["State"]["Running"] = False
    database["HostConfig"]["RestartPolicy"]["Name"] = "no"
    docker.prints(container=[database])
    assert "Nothing was taken over. `docker compose -p wiki start`" in error_of(*up)


def test_a_rehearsal_reports_the_mounts_and_what_up_would_reject(cluster, docker, monkeypatch):  # noqa: F811
    monkeypatch.setattr("windlass_compose.facts.ports.local_nodes", local_docker.local_nodes)
    prepare = ("compose", "-f", "forum/compose.yaml", "up", "--prepare")
    database = container("forum-db-1", "forum", [])
    docker.has_volumes("forum_data")
    docker.prints(ps="1 forum /forum", container=[database])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        write("forum/compose.yaml", DATABASE.replace("'data:/data']", f"'data:/data', /new], ports: ['{port}:80']"))
        assert f"port {port}/tcp is in use by a program" in error_of(*prepare)
        database["HostConfig"]["PortBindings"] = {"80/tcp": [{"HostPort": str(port)}]}
        docker.prints(container=[database])
        output = "\n".join(run(*prepare))
    assert "Mount db:/data: uses the Docker volume forum_data in place" in output
    assert "Mount db:/new: starts without earlier data" in output
    assert "  docker compose -p forum stop\n  docker update --restart=no forum-db-1" in output
    assert cluster.list("persistentvolumeclaims", "forum") == []

    mount = {"Type": "bind", "Source": str(docker.folder), "Destination": "/data", "RW": True}
    docker.prints(ps="1 other /other", container=[container("copy", "other", [mount])])
    assert "service db would not start: the Docker container copy can write" in error_of(*prepare)

    write("forum/compose.yaml", DATABASE.replace("image: db", "image: db, dns_search: ['not a domain']"))
    assert "dnsConfig.searches" in error_of(*prepare)


def container(name, project, mounts):
    labels = {"com.docker.compose.project": project, "com.docker.compose.service": "db"}
    host = {"RestartPolicy": {"Name": "always"}, "PortBindings": {"53/udp": [{"HostPort": "5353"}], "1/tcp": None}}
    return {
        "Name": f"/{name}",
        "Image": "sha256:1",
        "Config": {"Labels": labels, "Image": "db"},
        "State": {"Running": True},
        "HostConfig": host,
        "Mounts": mounts,
    }


def read():
    return local_docker.read_docker("shop", "/srv/my shop", ["shop_data"])


def test_containers_are_read(docker):
    mounts = [
        {"Type": "volume", "Name": "shop_data", "Source": "/docker/shop_data", "Destination": "/data", "RW": True},
        {"Type": "bind", "Source": "/srv/in", "Destination": "/in", "RW": True},
        {"Type": "bind", "Source": "/srv/config", "Destination": "/config", "RW": False},
    ]
    docker.prints(ps="1 other /srv/other\n", container=[container(f"shop-db-{n}", "shop", mounts) for n in (10, 2)])
    assert read().containers == []
    for line in ("1 shop /elsewhere", "1 other /srv/my shop"):
        docker.prints(ps=line)
        assert read().containers[0] == Container(
            "shop-db-2", "shop", "db", True, True, False, {"/data": "shop_data"}, ["shop_data", "/srv/in"], ["5353/udp"]
        )


@pytest.mark.parametrize(
    ("fields", "security", "obstacle"),
    [
        ({}, "[]", ""),
        ({"Driver": "rclone"}, "[]", "it has the driver rclone"),
        ({"Mountpoint": "/in/a/machine"}, "[]", "this machine has no directory /in/a/machine"),
        ({}, '["name=rootless"]', "Docker runs in a user namespace, so the files have other owners"),
        ({}, '["name=userns"]', "Docker runs in a user namespace, so the files have other owners"),
    ],
)
def test_volumes_are_read(docker, fields, security, obstacle):
    docker.has_volumes("shop_data", **fields)
    docker.prints(info=security)
    path = fields.get("Mountpoint", str(docker.folder))
    assert read().volumes == {"shop_data": DockerVolume("shop_data", path, {}, obstacle)}


def test_only_a_volume_that_was_just_removed_may_fail_its_inspection(docker):
    docker.has_volumes("shop_data")
    (docker.folder / "volume-inspect").unlink()
    with pytest.raises(ComposeError, match="`docker volume` failed"):
        read()
    removal = f'[ "$1" != info ] || : >{docker.folder}/volume-ls\n'
    write(docker.folder / "docker", SCRIPT.replace("cat ", f"{removal}cat "))
    assert read().volumes == {}


def test_a_docker_that_cannot_be_read_has_a_reason(docker, monkeypatch, tmp_path):
    assert (read().read_problem, read().has_responded) == ("", True)
    (docker.folder / "ps").unlink()
    with pytest.raises(ComposeError, match="`docker ps` failed"):
        read()
    (docker.folder / "volume-ls").unlink()
    assert read().read_problem.startswith("`docker volume` failed: cat: ")
    docker.prints(context="ssh://server\n")
    assert read().read_problem == "`docker` uses the remote daemon ssh://server"
    monkeypatch.setattr(shutil, "which", lambda _name: None)
    for sign in ("DATA_ROOT", "SOCKET", "DAEMON_SETTINGS"):
        monkeypatch.setattr(local_docker, sign, str(tmp_path / "docker"))
    assert (read().read_problem, read().has_responded) == ("", False)
    Path(local_docker.DATA_ROOT).mkdir()
    assert read().read_problem == "the command `docker` is not on the PATH"
