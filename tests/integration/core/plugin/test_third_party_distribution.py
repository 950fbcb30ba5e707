"""Windlass and a third party's distribution are built, installed into a fresh environment, used there, and uninstalled."""

import json
import shutil
import ssl
import urllib.error
import urllib.request

import pytest

from tests.support.fresh import Fresh
from tests.support.repository import ROOT, declared_dependencies
from windlass.testing.ports import free_port
from windlass_cluster.resolving.wheels import Wheel

EXAMPLE = ROOT / "examples/plugins/require-labels"
SOURCES = ("core", "hostagent", "plugins")
CONFIG = '[plugins.config.require-labels]\nlabels = ["team", "cost-centre"]\n'


@pytest.fixture(scope="module")
def wheels(tmp_path_factory, build_wheels):
    """Both wheels, built from copies: a build leaves directories behind."""
    root = tmp_path_factory.mktemp("sources")
    house = root / "windlass"
    for name in SOURCES:
        shutil.copytree(ROOT / name, house / name, ignore=shutil.ignore_patterns("__pycache__", "*.egg-info"))
    for name in ("pyproject.toml", "setup.py", "constraints.txt", "README.md", "LICENSE"):
        shutil.copy(ROOT / name, house / name)
    (house / ".git").mkdir()
    (house / ".git/HEAD").write_text("0123456789abcdef" * 2)
    example = root / "example"
    shutil.copytree(EXAMPLE, example, ignore=shutil.ignore_patterns("__pycache__", "*.egg-info", "build"))
    return {wheel.name.partition("-")[0]: wheel for wheel in build_wheels(house, example)}


@pytest.fixture(scope="module")
def fresh(tmp_path_factory, wheels):
    """Windlass installed from its wheel. pip fails if the wheel requires anything that is not there."""
    fresh = Fresh(tmp_path_factory.mktemp("fresh"), declared_dependencies())
    fresh.pip("install", "--no-index", wheels["windlass_orchestrator"])
    return fresh


@pytest.mark.long
def test_it_is_the_wheel_that_is_used(fresh):
    place = fresh.python("-c", "import windlass, windlass_hostagent; print(windlass.__file__)").stdout
    assert place.startswith(str(fresh.root))
    assert fresh.windlass("version").stdout.endswith(" (commit 0123456789ab)\n")
    states = {name: plugin["status"]["state"] for name, plugin in fresh.plugins().items()}
    assert len(states) >= 10
    assert set(states.values()) == {"loaded"}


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


@pytest.mark.long
def test_install_use_uninstall(fresh, wheels):
    assert "require-labels" not in fresh.plugins()
    fresh.pip("install", "--no-index", wheels["windlass_require_labels"])
    plugin = fresh.plugins()["require-labels"]
    assert plugin["status"]["state"] == "loaded"
    assert plugin["status"]["drivers"] == ["admission_plugins/RequireLabels"]
    assert fresh.windlass("plugins", "info", "require-labels").stdout.startswith("Name:")
    uses_it(fresh)

    fresh.pip("uninstall", "-y", "windlass-require-labels")
    assert "require-labels" not in fresh.plugins()


def uses_it(fresh):
    """A whole cluster of the fresh environment obeys the plugin and its configuration; a wrong one is refused."""
    config, port = fresh.root / "windlass.toml", free_port()
    data = ("--data-dir", fresh.root / "data")
    up = ("up", *data, "--port", port, "--runtime", "hollow", "--store", "memory", "--config", config)
    config.write_text("[plugins.config.require-labels]\nlabel = []\n")
    refused = fresh.windlass(*up, check=False)
    assert refused.returncode == 1
    assert "require-labels" in refused.stderr
    config.write_text(CONFIG)
    try:
        fresh.windlass(*up)
        pod = {
            "metadata": {"name": "p", "labels": {"team": "a"}},
            "spec": {"containers": [{"name": "c", "image": "i"}]},
        }
        code, status = post(fresh, port, "/api/v1/namespaces/default/pods", pod)
        assert (code, "requires the label 'cost-centre'" in status["message"]) == (422, True)
        pod["metadata"]["labels"]["cost-centre"] = "7"
        assert post(fresh, port, "/api/v1/namespaces/default/pods", pod)[0] == 201
    finally:
        fresh.windlass("down", *data, "--purge")


@pytest.mark.long
def test_the_wheel_has_the_lock_for_upgrades(wheels):
    assert "gunicorn" in {pin.name for pin in Wheel.read(wheels["windlass_orchestrator"]).locked_libraries()}
