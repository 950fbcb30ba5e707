"""`plugins uninstall --cluster` during a rollout, and an installation that removes a plugin."""

from unittest.mock import Mock

import pytest

from tests.support.command_line import run_windlass
from windlass_cluster.commands import options
from windlass_cluster.commands.cluster_wide import plugins
from windlass_cluster.rollouts.model import Change, Phase, Plugin, Rollout, RolloutError

SAMPLE = (Plugin("sample", "1.0"),)


@pytest.mark.parametrize(
    ("description", "error", "exit_code"),
    [
        ("the restart of all machines", None, 1),
        ("uninstall sample", RolloutError("it was rolled back"), 1),
        ("uninstall sample", None, 0),
    ],
)
def test_only_its_own_successful_rollout_counts(monkeypatch, description, error, exit_code):
    active = Rollout("id", Change(description=description), (), SAMPLE, phase=Phase.ROLLING)
    monkeypatch.setattr(options, "connect", Mock())
    monkeypatch.setattr(plugins, "call", Mock(side_effect=[active]))  # a second read could see another state
    monkeypatch.setattr(plugins, "follow", Mock(side_effect=error))
    outcome = run_windlass(["plugins", "uninstall", "--cluster", "sample"])
    assert (outcome.exit_code, "Uninstalled" in outcome.stdout) == (exit_code, exit_code == 0)


def test_what_needs_a_plugin_that_a_new_version_lacks_is_named(capsys):
    installed = (Plugin("sample", "1", entry_points=("kept", "dropped")), Plugin("other", "1", entry_points=("other",)))
    before = Rollout("id", plugins=installed, previous_plugins=installed)
    connection = Mock(run=lambda check: [f"{name} is in use" for name in check.keywords["plugin"].entry_points])
    plugins._warn_about_dropped(connection, before, [Plugin("sample", "2", entry_points=("kept",))])
    assert capsys.readouterr().err == "warning: the new version of sample lacks the plugin dropped: dropped is in use\n"
