"""`windlass rotate-ca` changes no machine before the user has agreed. The machines and the API are simulated."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from tests.support.command_line import run_windlass
from tests.support.terminal import on_terminal
from windlass.cli.local.datadir import DataDir
from windlass.errors import WindlassError
from windlass_cluster.cluster import Cluster, issue_identities
from windlass_cluster.commands import rotate_ca

ADVANCED = "the machines are next"


@pytest.fixture(autouse=True)
def machines(tmp_path, monkeypatch):
    data_dir = DataDir(tmp_path)
    data_dir.prepare()
    cluster = Cluster("sqlite", "hollow", 7443, "n1", "127.0.0.1", "")
    issue_identities(data_dir, cluster)
    cluster.save(data_dir)
    monkeypatch.setenv("WINDLASS_DATA_DIR", str(tmp_path))
    machine = rotate_ca.Machine("n1", "127.0.0.1", 10250)
    states = {machine: SimpleNamespace(step=rotate_ca.Step.REISSUE, is_control_plane=True)}
    driver = SimpleNamespace(states=lambda: states, advance=Mock(side_effect=WindlassError(ADVANCED)))
    monkeypatch.setattr(rotate_ca, "Driver", lambda *_: driver)
    monkeypatch.setattr(rotate_ca, "with_admin_client", lambda *_: [machine])
    monkeypatch.setattr(rotate_ca, "_refresh_pods", lambda *_: (None, states))
    for name in ("check_workers", "_report_dependents"):
        monkeypatch.setattr(rotate_ca, name, lambda *_: ())


@pytest.mark.parametrize("redirect", [(), ("stdout",)])
def test_start_shows_the_machines_with_its_question(redirect):
    session = on_terminal("rotate-ca start", ("yours? [y/N]: ", "n\n"), redirect=redirect)
    assert session.screen.count("127.0.0.1:10250") == 1
    assert "no rotation is under way" in run_windlass("rotate-ca status").stdout


def test_both_steps_need_a_confirmation():
    assert "pass --yes" in run_windlass("rotate-ca start", stdin="y\n").stderr
    assert ADVANCED in on_terminal("rotate-ca start", ("yours? [y/N]: ", "y\n")).screen
    question = "Drop the old keys? [y/N]: "
    assert "pass --yes" in run_windlass("rotate-ca finish").stderr
    assert on_terminal("rotate-ca finish", (question, "n\n")).screen.endswith("Aborted!\n")
    assert ADVANCED in on_terminal("rotate-ca finish", (question, "y\n")).screen
