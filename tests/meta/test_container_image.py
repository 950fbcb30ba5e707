"""The Dockerfile, and the checks with which its entry point protects the host and the volume."""

import os
import re
import sys
import tomllib
from importlib import import_module
from types import SimpleNamespace

import pytest
import yaml

from tests.support.manual import text_of
from tests.support.repository import ROOT

MODULES = ("machine", "host_ports", "entry_point", "host_kubeconfig")
ROUTES = [{"dst": "default", "gateway": "172.17.0.1", "dev": "eth0"}]


@pytest.fixture
def scripts(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "container")
    yield SimpleNamespace(**{name: import_module(name) for name in MODULES})
    for name in MODULES:
        del sys.modules[name]


def link(name, kind=""):
    addresses = [{"family": "inet6", "local": "fd00::2", "prefixlen": 64}]
    addresses.append({"family": "inet", "local": "172.17.0.2", "prefixlen": 16})
    return {"ifname": name, "addr_info": addresses, **({"linkinfo": {"info_kind": kind}} if kind else {})}


def test_the_build_context_has_what_the_wheel_needs():
    included = set(re.findall(r"^!(.*)", (ROOT / ".dockerignore").read_text(), re.MULTILINE))
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())
    project = settings["project"]
    packages = settings["tool"]["setuptools"]["packages"]["find"]["where"]
    needed = [*packages, *project["license-files"], project["readme"], "pyproject.toml", "setup.py", "constraints.txt"]
    assert {path.partition("/")[0] for path in needed} <= included


def test_the_dockerfile_names_existing_scripts():
    named = re.findall(r"/opt/(container/\w+\.py)", (ROOT / "Dockerfile").read_text())
    assert len(named) == 2
    for path in named:
        assert (ROOT / path).read_text().startswith("#!/opt/windlass/bin/python\n")


def test_the_image_has_the_projects_version_of_python():
    versions = re.findall(r"python:?(3\.\d+)", (ROOT / "Dockerfile").read_text())
    assert set(versions) == {(ROOT / ".python-version").read_text().strip()}


def test_the_manual_publishes_ports_only_on_loopback():
    published = re.findall(r"-p (\S+:\d+)", text_of("start/laptops.md"))
    assert "127.0.0.1:6443:6443" in published
    assert [ports for ports in published if not ports.startswith("127.0.0.1:")] == []


def test_missing_privileges_are_reported_before_anything_changes(scripts, monkeypatch, tmp_path, capsys):
    monkeypatch.setattr(scripts.entry_point, "DATA_DIR", tmp_path)
    monkeypatch.setattr(scripts.machine, "lacking", lambda _: "CAP_SYS_ADMIN")
    monkeypatch.setattr(scripts.machine, "nest_cgroups", pytest.fail)
    assert scripts.entry_point.main([]) == 1
    assert "lacks CAP_SYS_ADMIN; create it again with `docker run --privileged`" in capsys.readouterr().err
    assert list(tmp_path.iterdir()) == []


def test_one_container_at_a_time_uses_a_volume(scripts, tmp_path):
    first = scripts.entry_point.lock_volume(tmp_path)
    with pytest.raises(scripts.machine.StartError, match="another container uses the volume"):
        scripts.entry_point.lock_volume(tmp_path)
    os.close(first)
    os.close(scripts.entry_point.lock_volume(tmp_path))


def test_processes_move_to_a_child_group_but_never_those_of_the_host(scripts, tmp_path):
    (tmp_path / "cgroup.controllers").write_text("cpu memory\n")
    (tmp_path / "cgroup.procs").write_text("7\n")
    with pytest.raises(scripts.machine.StartError, match="--cgroupns private"):
        scripts.machine.nest_cgroups(tmp_path)
    assert not (tmp_path / "init").exists()

    (tmp_path / "cgroup.type").write_text("domain\n")
    scripts.machine.nest_cgroups(tmp_path)
    assert (tmp_path / "init/cgroup.procs").read_text() == "7"
    assert (tmp_path / "cgroup.subtree_control").read_text() == "+cpu +memory"


def test_the_uplink_is_the_link_of_the_default_route(scripts):
    uplink = scripts.host_ports.find_uplink([link("lo"), link("eth1", "veth"), link("eth0", "veth")], ROUTES)
    assert (uplink.name, str(uplink.address), str(uplink.gateway)) == ("eth0", "172.17.0.2/16", "172.17.0.1")


@pytest.mark.parametrize(
    ("links", "routes"),
    [([link("eth0")], ROUTES), ([link("eth0", "veth"), link("docker0", "bridge")], ROUTES), ([link("lo")], [])],
    ids=["host", "host in a container", "none"],
)
def test_other_networks_than_a_bridge_are_rejected(scripts, links, routes):
    with pytest.raises(scripts.machine.StartError, match="without `--network`"):
        scripts.host_ports.find_uplink(links, routes)


def test_a_later_start_keeps_the_name_and_the_runtime_of_the_first(scripts, tmp_path):
    first = scripts.entry_point.up_command(tmp_path, "172.17.0.2", ["--node-name", "mine"])
    assert first[3:5] == ["--node-name", "windlass"]
    assert first[-2:] == ["--node-name", "mine"]
    (tmp_path / "cluster.json").touch()
    assert scripts.entry_point.up_command(tmp_path, "172.17.0.3", [])[3:] == ["--node-ip", "172.17.0.3"]


def test_the_hosts_kubeconfig_keeps_the_port_and_the_credentials(scripts):
    def kubeconfig(server):
        cluster = {"server": server, "certificate-authority-data": "Q0E="}
        return {"clusters": [{"name": "windlass", "cluster": cluster}], "users": [{"name": "admin"}]}

    printed = scripts.host_kubeconfig.for_host(yaml.safe_dump(kubeconfig("https://172.17.0.2:7443")))
    assert yaml.safe_load(printed) == kubeconfig("https://127.0.0.1:7443")
