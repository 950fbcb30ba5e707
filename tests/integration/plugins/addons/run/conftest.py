import pytest


@pytest.fixture
def home(tmp_path, monkeypatch):
    """The user's working directory, on a machine that remembers no runs."""
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    (tmp_path / "home").mkdir()
    monkeypatch.chdir(tmp_path / "home")
    return tmp_path / "home"
