"""`plugins uninstall --cluster` while a rollout is about to end, and an installation that removes a plugin."""

from dataclasses import replace
from unittest.mock import Mock

import pytest

from tests.support.command_line import run_windlass
from windlass_cluster.commands import options
from windlass_cluster.commands.cluster_wide import plugins
from windlass_cluster.rollouts.model import Change, Phase, Plugin, Rollout

SAMPLE = (Plugin("sample", "1.0"),)


@pytest.mark.parametrize(
    ("description", "wanted", "result", "new_rollouts"),
    [
        ("the restart of all machines", SAMPLE, Phase.SUCCEEDED, 1),
        ("uninstall sample", (), Phase.ROLLED_BACK, 1),
        ("uninstall sample", (), Phase.SUCCEEDED, 0),
    ],
)
def test_only_its_own_successful_rollout_counts(monkeypatch, description, wanted, result, new_rollouts):
    active = Rollout("id", Change(description=description), wanted, SAMPLE, phase=Phase.ROLLING)
    roll_out = Mock()
    monkeypatch.setattr(options, "connect", Mock())
    monkeypatch.setattr(plugins, "call", Mock(side_effect=[active, replace(active, phase=result)]))
    monkeypatch.setattr(plugins, "_check_unused", Mock())
    monkeypatch.setattr(plugins, "_check_machines", Mock())
    monkeypatch.setattr(plugins, "_roll_out", roll_out)
    outcome = run_windlass(["plugins", "uninstall", "--cluster", "sample"])
    assert (outcome.exit_code, roll_out.call_count) == (0, new_rollouts)


def test_what_needs_a_plugin_that_a_new_version_lacks_is_named(capsys):
    installed = (Plugin("sample", "1", entry_points=("kept", "dropped")), Plugin("other", "1", entry_points=("other",)))
    before = Rollout("id", plugins=installed, previous_plugins=installed)
    connection = Mock(run=lambda check: [f"{name} is in use" for name in check.keywords["plugin"].entry_points])
    plugins._warn_about_dropped(connection, before, [Plugin("sample", "2", entry_points=("kept",))])
    assert capsys.readouterr().err == "warning: the new version of sample lacks the plugin dropped: dropped is in use\n"
