"""pip installs a plugin together with Windlass, from a folder of wheels. tests/reference also installs the libraries."""

import json
import shutil
import ssl
import urllib.error
import urllib.request

import pytest

from tests.support.addons import ADDONS, build_wheel, project_of
from tests.support.fresh import Fresh
from tests.support.repository import ROOT, declared_dependencies
from tests.support.small_wheels import write_wheel
from windlass.cli.scaffold import Scaffold
from windlass.testing.ports import free_port
from windlass_cluster.resolving.wheels import Wheel

DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
SOURCES = ("core", "hostagent", "plugins")
CONFIG = "[plugins.config.mine]\nmax_replicas = 3\n"


@pytest.fixture(scope="module")
def index(tmp_path_factory, build_wheels):
    """A folder of wheels, built from copies: a build leaves directories behind."""
    root = tmp_path_factory.mktemp("sources")
    house = root / "windlass"
    for name in SOURCES:
        shutil.copytree(ROOT / name, house / name, ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
    for name in ("pyproject.toml", "setup.py", "constraints.txt", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, house / name)
    (house / ".git").mkdir()
    (house / ".git/HEAD").write_text("0123456789abcdef" * 2)
    Scaffold("admission", "mine").write(root)
    built = build_wheels(house, root / "mine")
    index = built[0].parent
    shutil.copy(build_wheel("dns", root), index)
    write_wheel(index, "future", "1", "windlass-orchestrator>=99", plugin="")
    return index


@pytest.fixture(scope="module")
def fresh(tmp_path_factory, index):
    """It had only libraries, and has been given the plugin's name. pip fails if a wheel requires an undeclared one."""
    of_dns = [line for line in project_of(ADDONS / "dns")["project"]["dependencies"] if "windlass" not in line]
    fresh = Fresh(tmp_path_factory.mktemp("fresh"), [*declared_dependencies(), *of_dns])
    fresh.pip("install", "--no-index", "--find-links", index, "windlass-mine", "windlass-dns")
    return fresh


def test_it_is_the_wheel_that_is_used(fresh):
    place = fresh.python("-c", "import windlass, windlass_hostagent; print(windlass.__file__)").stdout
    assert place.startswith(str(fresh.root))
    assert fresh.windlass("version").stdout.endswith(" (commit 0123456789ab)\n")
    states = {name: plugin["status"]["state"] for name, plugin in fresh.plugins().items()}
    assert len(states) >= 10
    assert set(states.values()) == {"loaded"}


def test_a_plugin_that_needs_a_newer_windlass_gets_pips_error(fresh, index):
    with pytest.raises(AssertionError, match="No matching distribution found for windlass-orchestrator>=99"):
        fresh.pip("install", "--no-index", "--find-links", index, "future")


def post(fresh, port, path, body):
    """POST as the administrator; return (code, answer)."""
    pki = fresh.root / "data/pki"
    context = ssl.create_default_context(cafile=pki / "ca.crt")
    context.load_cert_chain(pki / "admin.crt", pki / "admin.key")
    request = urllib.request.Request(
        f"https://127.0.0.1:{port}{path}", json.dumps(body).encode(), {"Content-Type": "application/json"}
    )
    try:
        with urllib.request.urlopen(request, context=context, timeout=30) as answer:
            return answer.status, json.loads(answer.read())
    except urllib.error.HTTPError as refused:
        with refused:
            return refused.code, json.loads(refused.read())


def test_a_cluster_runs_the_plugins_until_they_are_uninstalled(fresh):
    assert fresh.plugins()["mine"]["status"]["drivers"] == ["admission_plugins/Mine"]
    assert fresh.windlass("plugins", "info", "mine").stdout.startswith("Name:")
    check_cluster(fresh)

    fresh.pip("uninstall", "-y", "windlass-mine")
    assert "mine" not in fresh.plugins()


def check_cluster(fresh):
    """A whole cluster obeys the plugin and its configuration, and serves the extension. A wrong key is rejected."""
    config, port = fresh.root / "windlass.toml", free_port()
    data = ("--data-dir", fresh.root / "data")
    up = ("up", *data, "--port", port, "--runtime", "hollow", "--store", "memory", "--config", config)
    config.write_text("[plugins.config.mine]\nmax_replica = 3\n")
    rejected = fresh.windlass(*up, check=False)
    assert rejected.returncode == 1
    assert "max_replica" in rejected.stderr
    config.write_text(CONFIG)
    try:
        fresh.windlass(*up)
        template = {"metadata": {"labels": {"app": "a"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
        spec = {"replicas": 4, "selector": {"matchLabels": {"app": "a"}}, "template": template}
        deployment = {"metadata": {"name": "a"}, "spec": spec}
        code, status = post(fresh, port, DEPLOYMENTS, deployment)
        assert code == 403
        assert "4 exceeds the limit of 3" in status["message"]
        spec["replicas"] = 3
        assert post(fresh, port, DEPLOYMENTS, deployment)[0] == 201
        fresh.windlass("get", "dnszones", *data)
    finally:
        fresh.windlass("down", *data, "--purge")


def test_the_wheel_has_the_lock_for_upgrades(index):
    (wheel,) = index.glob("windlass_orchestrator-*.whl")
    assert "gunicorn" in {pin.name for pin in Wheel.read(wheel).locked_libraries()}
