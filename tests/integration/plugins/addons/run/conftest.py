import pytest

from tests.support.queues import Lab


@pytest.fixture
def home(tmp_path, monkeypatch):
    """The user's working directory, on a machine that remembers no runs."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    (tmp_path / "home").mkdir()
    monkeypatch.chdir(tmp_path / "home")
    return tmp_path / "home"


@pytest.fixture
def lab(windlass_module_cluster):
    lab = Lab(windlass_module_cluster)
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    lab.cluster.patch("namespaces", lab.namespace, {"metadata": {"labels": labels}})
    lab.cluster.wait_for("serviceaccounts", "default", bool, namespace=lab.namespace)
    yield lab
    lab.cluster.delete("namespaces", lab.namespace)
