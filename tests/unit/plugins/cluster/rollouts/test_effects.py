"""`plugins install --cluster` and `uninstall --cluster` name the machines on which they have no effect."""

from dataclasses import replace

import pytest

from tests.unit.plugins.cluster.rollouts.test_machine import CONTROL_PLANE, host_of, plugin_of
from windlass_cluster.rollouts.client import Machine
from windlass_cluster.rollouts.machine.steps import STEPS
from windlass_cluster.rollouts.model import PLUGINS, Plugin, Report
from windlass_cluster.rollouts.plugins.effects import find_local_copies, find_settings, find_unloaded


def machine(**fields):
    return Machine(Report("first", **fields), is_live=True, labels={})


@pytest.mark.parametrize(
    ("setting", "reasons"),
    [
        ("", []),
        ("allowed = ['sample']", []),
        ("allowed = []", ["it is not in [plugins] allowed there"]),
        ("blocked = ['sample']", ["it is in [plugins] blocked there"]),
        ("invalid", []),
    ],
)
def test_a_machine_that_excludes_the_plugin_is_named(tmp_path, setting, reasons):
    config = tmp_path / "windlass.toml"
    config.write_text(f"[plugins]\n{setting}\n")
    facts = STEPS[PLUGINS].describe(host_of(tmp_path, replace(CONTROL_PLANE, config=str(config))))
    found = find_unloaded(plugin_of(), [machine(facts={PLUGINS: facts})])
    assert list(found) == [f"first does not load sample, because {reason}" for reason in reasons]


def test_a_machine_whose_lists_name_a_removed_plugin_is_named():
    listing = machine(facts={PLUGINS: {"blocked": ["other"], "allowed": ["sample"]}})
    found = find_settings(Plugin("sample", "1", entry_points=("sample",)), [listing, machine()])
    assert list(found) == ["[plugins] allowed on first still names sample; remove it there"]


def test_a_machine_with_its_own_copy_is_named():
    machines = [machine(), machine(environment={"distributions": {"sample": "1"}})]
    (warning,) = find_local_copies(plugin_of(), machines)
    assert warning.startswith("first keeps loading its own copy of sample")
