"""`windlass_requires`, `requires=` and `[plugins] built_in`, as a plugin's author and an operator see them."""

import pytest

from tests.support.command_line import run_windlass
from windlass import PluginError
from windlass.config import PLUGINS_VARIABLE, load_config
from windlass.plugin.loading.manager import PluginManager

PLUGIN = """
from windlass import hookimpl
from windlass.plugin.apiserver import ServerRegistration

windlass_requires = {plugins!r}

@hookimpl
def register_server_controllers():
    return [ServerRegistration({name!r}, lambda server: None, requires={registration!r})]
"""


class Installation:
    def __init__(self, directory):
        self.directory, self.config = directory, directory / "windlass.toml"
        self.configure()

    def configure(self, text="", built_in='["windlass-kinds-batch"]'):
        self.config.write_text(f"[plugins]\nbuilt_in = {built_in}\n{text}")

    def add(self, name, plugins=(), registration=()):
        (self.directory / f"{name}.py").write_text(PLUGIN.format(name=name, plugins=plugins, registration=registration))

    def run(self, *arguments):
        result = run_windlass(["plugins", *arguments, "--config", str(self.config)])
        return result.exit_code, result.output

    def rows(self, *options):
        _, output = self.run("list", "--data-dir", str(self.directory / "data"), *options)
        return {line.split()[0]: " ".join(line.split()[3:]) for line in output.splitlines()}

    def start(self):
        manager = PluginManager(load_config(self.config).plugins, probes_imports=False)
        manager.load()
        manager.check()


@pytest.fixture
def installation(tmp_path, monkeypatch):
    monkeypatch.setenv(PLUGINS_VARIABLE, str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.setattr("windlass.plugin.loading.discovery.probe_import", lambda *_, **_options: None)
    return Installation(tmp_path)


def test_a_missing_plugin_fails_its_dependents_and_stops_only_a_required_one(installation):
    installation.add("lower", plugins=("windlass-kinds-batch",))
    installation.add("above", plugins=("lower",))
    assert installation.run("check")[0] == 0
    installation.configure('blocked = ["windlass-kinds-batch"]')
    rows = installation.rows()
    assert rows["lower"] == "failed needs the plugin windlass-kinds-batch, which is blocked"
    assert rows["above"] == "failed needs the plugin lower, which is failed"
    assert installation.run("check")[0] == 1
    installation.start()
    installation.configure('blocked = ["windlass-kinds-batch"]\nrequired = ["above"]')
    with pytest.raises(PluginError, match=r"plugin above .*needs the plugin lower"):
        installation.start()


@pytest.mark.parametrize(
    ("needed", "reason"),
    [
        (("windlass-kinds-bach",), "which is not installed; did you mean windlass-kinds-batch?"),
        (("windlass-kinds-apps",), "which is not in the configuration's built_in list"),
        ("windlass-kinds", "must be a tuple of plugin names"),
    ],
)
def test_check_explains_an_unmet_windlass_requires(installation, needed, reason):
    installation.add("mine", plugins=needed)
    code, output = installation.run("check")
    assert code == 1
    assert reason in output


def test_a_missing_registration_leaves_out_its_dependents_with_a_warning(installation):
    installation.add("lower", registration="kinds/Job")
    installation.add("above", registration=["server_controllers/lower"])
    installation.add("typo", registration=["kinds/Jobs"])
    assert installation.rows()["above"] == "loaded server_controllers/above"
    installation.configure('disabled = ["kinds/Job"]')
    assert "(left out: it needs server_controllers/lower, which is left out)" in installation.rows()["above"]
    code, output = installation.run("check")
    assert code == 0
    assert output.count("server_controllers/lower is left out: it needs kinds/Job, which is disabled") == 1
    assert "needs kinds/Jobs, which no loaded plugin has" in output


def test_the_list_folds_unlisted_built_ins_and_ends_with_third_parties(installation):
    installation.add("mine")
    names = list(installation.rows())
    assert names[1:-1] == [
        "windlass-auth",
        "windlass-garbage-collection",
        "windlass-kinds",
        "windlass-kinds-batch",
        "windlass-stores",
        "mine",
    ]
    assert installation.rows("-o", "wide")["windlass-kinds-apps"] == "skipped not in the configuration's built_in list"


def test_check_reports_a_misspelled_or_unsatisfied_built_in(installation):
    installation.configure('blocked = ["windlass-kinds"]', built_in='["windlass-kinds-aps", "windlass-kinds-batch"]')
    code, output = installation.run("check")
    assert code == 1
    assert "built_in: no plugin is named 'windlass-kinds-aps'; did you mean windlass-kinds-apps?" in output
    assert "built_in: windlass-kinds-batch needs the plugin windlass-kinds, which is blocked" in output
