"""Whole clusters: real processes started by `windlass up`, a real Docker daemon, an unmodified kubectl.

A cluster's fixture lasts for one group of tests (see `_cluster_group`), and the groups run in parallel.
"""

import json
import os
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

import pytest
import tomli_w

from tests import levels
from tests.support.cluster import Cluster
from tests.support.containers import RUN, import_busybox
from windlass.cli.local.datadir import DataDir
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import private_network
from windlass.testing.ports import free_port
from windlass.testing.zookeeper import Ensemble
from windlass_cluster.hosts.simulated import choose_network, cluster_tag

NETWORK = ("ip -br link", "ip route show table all", "ip -6 route show table all", "ip rule", "nft list ruleset")


@pytest.fixture(scope="session")
def dockerd() -> Iterator[PrivateDockerd]:
    """A daemon of our own with the image busybox:local."""
    with PrivateDockerd.temporary() as daemon:
        daemon.import_busybox()
        yield daemon


def _cluster(root: Path, dockerd: PrivateDockerd | None, **options: Any) -> Cluster:
    data_dir = root / "data"
    environment = {
        **os.environ,
        "KUBECONFIG": str(data_dir / "admin.kubeconfig"),
        "HOME": str(root),
        "KUBECTL_COMMAND_HEADERS": "false",
    }
    if dockerd is not None:
        environment["DOCKER_HOST"] = dockerd.endpoint
    return Cluster(data_dir, free_port(), environment, **options)


def _own_network(root: Path, name: str, second_octet: int) -> tuple[str, dict[str, Any]]:
    """Return a bridge's name and the options of a cluster that uses it: other clusters may run on this machine."""
    bridge = f"wl{name}{os.getpid() % 100_000}"
    config = root / "windlass.toml"
    sections = {"windlass-network-bridge": {"bridge": bridge}, "windlass-devices-cdi": {"directories": [f"{root}/cdi"]}}
    config.write_text(tomli_w.dumps({"plugins": {"config": sections}}))
    subnet = f"10.{second_octet}.{os.getpid() % 256}"
    extra = ["--pod-cidr", f"{subnet}.0/24", "--config", str(config)]
    return bridge, {"extra": extra, "gateway": f"{subnet}.1"}


@contextmanager
def _running(cluster: Cluster) -> Iterator[Cluster]:
    try:
        cluster.up()
        cluster.wait_untainted()
        yield cluster
    finally:
        logs = {
            path.name: path.read_text(errors="replace")[-3000:] for path in (cluster.data_dir / "logs").glob("*.log")
        }
        for name, text in logs.items():
            print(f"--- {name}\n{text}")
        cluster.down("--purge")
        assert {path.name for path in cluster.data_dir.glob("*")} <= {"zookeeper.credentials"}


@pytest.fixture(scope="session")
def ensemble(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ensemble]:
    """A real ensemble of three JVMs."""
    ensemble = Ensemble(tmp_path_factory.mktemp("zk"), size=3)
    ensemble.start()
    try:
        yield ensemble
    finally:
        ensemble.stop()


@pytest.fixture(scope="session")
def store(request: pytest.FixtureRequest) -> str:
    """SQLite; a test marked `every_store` runs over ZooKeeper as well."""
    return str(request.param)


def _store_url(request: pytest.FixtureRequest, store: str, root: Path) -> str:
    return store if store == "sqlite" else f"zookeeper://{request.getfixturevalue('ensemble').hosts}/{root.name}"


@pytest.fixture(scope="session")
def hollow_cluster(
    request: pytest.FixtureRequest, store: str, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Cluster]:
    """Simulated containers."""
    root = tmp_path_factory.mktemp(f"hollow-{store}")
    with _running(_cluster(root, None, runtime="hollow", store=_store_url(request, store, root))) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def docker_cluster(
    request: pytest.FixtureRequest, store: str, tmp_path_factory: pytest.TempPathFactory, dockerd: PrivateDockerd
) -> Iterator[Cluster]:
    """Real containers in a Docker daemon of its own."""
    root = tmp_path_factory.mktemp(store)
    _, network = _own_network(root, "d", 246)
    with _running(_cluster(root, dockerd, store=_store_url(request, store, root), **network)) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def process_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Real containers without a daemon."""
    root = tmp_path_factory.mktemp("process")
    bridge, network = _own_network(root, "p", 245)
    with _running(_cluster(root, None, runtime="process", **network)) as cluster:
        import_busybox(cluster)
        yield cluster
    links = subprocess.run(["ip", "-o", "link"], check=True, capture_output=True, text=True).stdout
    assert f" {bridge}:" not in links


@pytest.fixture(scope="session")
def cluster(request: pytest.FixtureRequest, store: str) -> Cluster:
    """Real containers with the image busybox:local: on the process runtime, unless marked `docker` or `every_runtime`."""
    return request.getfixturevalue(f"{request.param}_cluster")


@pytest.fixture(
    scope="module", params=["process", pytest.param("docker", marks=[pytest.mark.docker, pytest.mark.long])]
)
def hosts_cluster(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Three hosts on this machine, each a network namespace with an agent (and a Docker daemon) of its own.

    A module may name more options of `windlass up` as `UP_OPTIONS`. With `ALONE` the machine of the process runtime is a
    network namespace, too: there is no way out of it, and afterwards it has to be as it was. Its cluster is dual-stack, and
    the last address of the hosts' link is for balancers.
    """
    root = tmp_path_factory.mktemp(f"hosts-{request.param}")
    config = root / "windlass.toml"
    subnet = f"10.{200 + os.getpid() % 40}.0.0/16"
    alone = getattr(request.module, "ALONE", False) and request.param == "process"
    ranges = json.dumps([subnet, *(["fd00:244::/48"] if alone else ())])
    config.write_text(f"[plugins.config.windlass-controllers]\ncluster_cidrs = {ranges}\n")
    if request.param == "docker":  # one of its tests waits for a node to be declared lost
        with config.open("a") as file:
            file.write("[plugins.config.windlass-hostagent]\nnode_grace_period_seconds = 24\n")
    extra = ["--nodes", "3", "--config", str(config), *getattr(request.module, "UP_OPTIONS", ())]
    if alone:
        extra += ["--service-cidr", "10.96.0.0/12", "--service-cidr", "fd00:96::/108"]
        link = choose_network(cluster_tag(DataDir(root / "data")), [])
        with config.open("a") as file:
            file.write(f'[plugins.config.windlass-network-loadbalancer]\npools = ["{link[-2]}"]\n')
    with private_network() if alone else nullcontext():
        before = _shown(*NETWORK)
        cluster = _cluster(root, None, runtime=request.param, extra=extra)
        with _running(cluster):
            yield cluster
        tag = cluster_tag(DataDir(cluster.data_dir))
        after = _shown(*NETWORK)
        traces = (tag, subnet.removesuffix("0.0/16"))
        assert [line for line in (*after, *_shown("ip netns")) if any(trace in line for trace in traces)] == []
        assert not alone or after == before


def _shown(*commands: str) -> list[str]:
    """Return what commands print, line by line."""
    outputs = [
        subprocess.run(command.split(), capture_output=True, text=True, check=True).stdout for command in commands
    ]
    return [line for output in outputs for line in output.splitlines()]


@pytest.fixture
def namespace(request: pytest.FixtureRequest) -> Iterator[str]:
    """A namespace for one test, deleted afterwards."""
    cluster = next(
        request.getfixturevalue(name)
        for name in ("cluster", "hollow_cluster", "process_cluster", "hosts_cluster")
        if name in request.fixturenames
    )
    with cluster.temporary_namespace() as name:
        yield name


@pytest.fixture
def manifest(tmp_path: Path) -> Callable[..., str]:
    """Write a Deployment manifest and return its path."""

    def write(name: str = "web", replicas: int = 3, image: str = "busybox:local", **container: Any) -> str:
        body = {
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": name},
            "spec": {
                "replicas": replicas,
                "selector": {"matchLabels": {"app": name}},
                "template": {
                    "metadata": {"labels": {"app": name}},
                    "spec": {
                        "terminationGracePeriodSeconds": 1,
                        "containers": [
                            {
                                "name": "main",
                                "image": image,
                                "command": ["sh", "-c", f"echo started; httpd -p 8080 -h /; {RUN}"],
                                "resources": {
                                    "requests": {"cpu": "10m", "memory": "8Mi"},
                                    "limits": {"cpu": "500m", "memory": "32Mi"},
                                },
                                **container,
                            }
                        ],
                    },
                },
            },
        }
        path = tmp_path / f"{name}.json"
        path.write_text(json.dumps(body))
        return str(path)

    return write


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Stores and runtimes have conformance suites, so only a representative set of tests runs on each."""
    marked = metafunc.definition.get_closest_marker
    if "cluster" in metafunc.fixturenames:
        process = pytest.param("process", marks=[pytest.mark.root, pytest.mark.busybox])
        docker = pytest.param("docker", marks=pytest.mark.docker)
        runtimes = [docker] if marked("docker") else [process, docker] if marked("every_runtime") else [process]
        metafunc.parametrize("cluster", runtimes, indirect=True, scope="session")
    if "store" in metafunc.fixturenames:
        zookeeper = pytest.param("zookeeper", marks=[pytest.mark.zookeeper, pytest.mark.release])
        others = [zookeeper] if marked("every_store") else []
        metafunc.parametrize("store", ["sqlite", *others], indirect=True, scope="session")


def _cluster_group(item: pytest.Function) -> str:
    """Name the cluster that a test shares. A cluster costs as much CPU time as thirty tests."""
    params = item.callspec.params if hasattr(item, "callspec") else {}
    if "hosts_cluster" in item.fixturenames:
        return f"{item.path.stem}-{params['hosts_cluster']}"
    if "fleet" in item.fixturenames:
        return "fleet"
    if params.get("store") == "zookeeper":
        return "zookeeper"
    if "hollow_cluster" in item.fixturenames:
        return "hollow"
    return "process" if "process_cluster" in item.fixturenames else params.get("cluster", str(item.path))


def pytest_itemcollected(item: pytest.Function) -> None:
    if not levels.is_listed("quick", item.nodeid):
        item.add_marker(pytest.mark.kubectl)
    item.add_marker(pytest.mark.xdist_group(_cluster_group(item)))
