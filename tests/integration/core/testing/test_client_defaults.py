"""A test never reaches the developer's own cluster through a client's defaults. Each case is a pytest run of its own."""

import os
import shutil
import subprocess
import sys
from importlib.util import find_spec

import pytest

pytestmark = pytest.mark.windlass(nodes=0, controllers=[], scheduler=False)

CLIENTS = """
import asyncio, functools, importlib, os, subprocess

def body(name):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "default"}}

def official():
    from kubernetes import client, config
    try:
        config.load_incluster_config()
    except config.ConfigException:
        config.load_config()
    return official_without_loading()

def official_without_loading():
    from kubernetes import client
    api = client.CoreV1Api()
    return lambda name: api.create_namespaced_config_map("default", body(name))

def official_async(package="kubernetes_asyncio"):
    library = importlib.import_module(package)
    async def create(name):
        await library.config.load_kube_config()
        async with library.client.ApiClient() as client:
            await library.client.CoreV1Api(client).create_namespaced_config_map("default", body(name))
    return lambda name: asyncio.run(create(name))

def official_aio():
    return official_async("kubernetes.aio")

def kr8s():
    import kr8s
    api = kr8s.api()
    return lambda name: kr8s.objects.ConfigMap(body(name), api=api).create()

def lightkube(**options):
    import lightkube.codecs
    client = lightkube.Client(**options)
    return lambda name: client.create(lightkube.codecs.from_dict(body(name)))

def lightkube_without_environment():
    return lightkube(trust_env=False)

def pykube():
    import pykube
    api = pykube.HTTPClient(pykube.KubeConfig.from_env())
    return lambda name: pykube.ConfigMap(api, body(name)).create()

def kopf():
    import kopf
    from kopf._core.intents.causes import Activity
    def create(name):
        [login] = kopf.get_default_registry()._activities.get_handlers(Activity.AUTHENTICATION)
        assert login.fn(settings=kopf.OperatorSettings()).server in open(os.environ["KUBECONFIG"]).read()
        windlass()(name)
    return create

def windlass():
    import json, pytest, tempfile
    from unittest.mock import patch
    from windlass.cli.main import main
    def create(name):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            print(json.dumps(body(name)), file=file, flush=True)
            with patch("sys.argv", ["windlass", "apply", "-f", file.name]), pytest.raises(SystemExit, match="0"):
                main()
    return create

def kubectl():
    return lambda name: subprocess.run(["kubectl", "create", "configmap", name], check=True)

ALL = [globals()[name] for name in os.environ["CLIENTS"].split()]

@functools.cache
def kept():
    return [connect() for connect in ALL]
"""
TESTS = """
import os, pytest, clients

BEFORE = {name: value for name, value in os.environ.items() if "KUBE" in name}
if os.environ["WHEN"] == "at-import":
    clients.kept()
pytestmark = pytest.mark.windlass(nodes=0, controllers=[], scheduler=False)

def check(cluster, prefix):
    assert [name for name in os.environ if "KUBE" in name and name in BEFORE] in ([], ["KUBECONFIG"])
    names = set()
    for index, create in enumerate([*clients.kept(), *(connect() for connect in clients.ALL)]):
        create(f"{prefix}-{index}")
        names.add(f"{prefix}-{index}")
    assert names <= {found["metadata"]["name"] for found in cluster.list("configmaps")}

@pytest.mark.parametrize("prefix", ["first", "second"])
def test_own(monkeypatch, windlass_kubeconfig, windlass_cluster, prefix):
    check(windlass_cluster, prefix)
    monkeypatch.setenv("KUBECONFIG", "elsewhere")

def test_restored():
    assert {name: value for name, value in os.environ.items() if "KUBE" in name} == BEFORE
    for connect in (clients.official, clients.kr8s):
        if connect in clients.ALL:
            connect()(f"after-{connect.__name__}")

def test_shared(windlass_module_cluster):
    check(windlass_module_cluster, "shared")
"""
SCOPES = """
import os, pytest

OPTIONS = {"nodes": 0, "controllers": [], "scheduler": False}
pytestmark = pytest.mark.windlass(**OPTIONS)

@pytest.fixture(scope="session")
def windlass_session_options():
    return OPTIONS

@pytest.fixture
def found():
    return os.environ["KUBECONFIG"]

def test_module(windlass_module_cluster, found):
    assert found == str(windlass_module_cluster.kubeconfig)

def test_session(windlass_session_cluster, found):
    assert found == str(windlass_session_cluster.kubeconfig)

def test_factory(windlass_cluster_factory):
    first = windlass_cluster_factory(**OPTIONS)
    windlass_cluster_factory(**OPTIONS)
    assert os.environ["KUBECONFIG"] == str(first.kubeconfig)

def test_module_again(windlass_module_cluster, found):
    assert found == str(windlass_module_cluster.kubeconfig)
"""
IN_A_POD = """
import os, pathlib, pytest, kopf, lightkube
from windlass_pytest.client_libraries import SERVICE_ACCOUNT

@pytest.mark.windlass(nodes=0, controllers=[], scheduler=False)
def test_the_service_account_is_not_read(windlass_cluster, monkeypatch):
    read_text, exists = pathlib.Path.read_text, os.path.exists
    def read(path, *arguments, **options):
        return "secret" if path.is_relative_to(SERVICE_ACCOUNT) else read_text(path, *arguments, **options)
    monkeypatch.setattr(pathlib.Path, "read_text", read)
    monkeypatch.setattr(os.path, "exists", lambda path: str(path).startswith(SERVICE_ACCOUNT) or exists(path))
    assert lightkube.KubeConfig.from_env().get().cluster.server == windlass_cluster.server
    assert kopf.login_with_service_account(settings=kopf.OperatorSettings()) is None
"""
LIBRARIES = (
    "official official_without_loading official_async kr8s lightkube lightkube_without_environment kopf windlass"
)
OPTIONAL = {"pykube": "pykube", "official_aio": "kubernetes.aio"}


@pytest.fixture
def run_as_developer(tmp_path, windlass_cluster):
    """Run tests where ~/.kube/config, and the variables of a pod and of Helm, lead to `windlass_cluster`."""
    (tmp_path / ".kube").mkdir()
    shutil.copy(windlass_cluster.kubeconfig, tmp_path / ".kube/config")
    (tmp_path / "clients.py").write_text(CLIENTS)
    environment = {name: value for name, value in os.environ.items() if name != "KUBECONFIG"}
    environment |= {
        "HOME": str(tmp_path),
        "KUBERNETES_SERVICE_HOST": "127.0.0.1",
        "KUBERNETES_SERVICE_PORT": windlass_cluster.server.rpartition(":")[2],
        "HELM_KUBEAPISERVER": windlass_cluster.server,
    }

    def run(tests, **variables):
        (tmp_path / "test_app.py").write_text(tests)
        command = [
            sys.executable,
            "-m",
            "pytest",
            "-qx",
            "--tb=short",
            "--disable-plugin-autoload",
            "-p",
            "windlass_pytest.plugin",
        ]
        done = subprocess.run(
            command, cwd=tmp_path, env=environment | variables, capture_output=True, text=True, check=False
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return sorted(found["metadata"]["name"] for found in windlass_cluster.list("configmaps"))

    return run


@pytest.mark.kubectl
@pytest.mark.long
@pytest.mark.parametrize("when", ["at-import", "in-the-first-test"])
def test_every_client_follows_the_fixture_and_is_restored(run_as_developer, when):
    installed = [client for client, package in OPTIONAL.items() if find_spec(package)]
    clients = " ".join([LIBRARIES, "kubectl", *installed])
    assert run_as_developer(TESTS, CLIENTS=clients, WHEN=when) == ["after-kr8s", "after-official"]


def test_the_defaults_lead_to_the_cluster_that_a_test_uses(run_as_developer):
    assert run_as_developer(SCOPES + IN_A_POD) == []
