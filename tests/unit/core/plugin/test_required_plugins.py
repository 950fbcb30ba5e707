"""A required plugin whose hook raises stops the API server, which would otherwise serve without its policy."""

import sys
from importlib import metadata

import pytest

from windlass.apiserver import running
from windlass.apiserver.options import ServerOptions
from windlass.errors import PluginError
from windlass.plugin.loading.manager import GROUP, PluginManager
from windlass.testing.cluster.identities import Identities
from windlass.testing.cluster.parts import chosen_plugins

SOURCE = """
from windlass import hookimpl


@hookimpl
def {hook}():
    raise ValueError("no policy file")
"""


@pytest.mark.parametrize("hook", ["register_authorizers", "register_admission_plugins", "register_middleware"])
def test_the_api_server_does_not_start(tmp_path, monkeypatch, hook):
    class WithPolicy(PluginManager):
        def __init__(self, config):
            super().__init__(config, probes_imports=False)

        def load(self):
            super().load([*chosen_plugins(()), metadata.EntryPoint("policy", "failing_policy", GROUP)])

    (tmp_path / "failing_policy.py").write_text(SOURCE.format(hook=hook))
    (tmp_path / "windlass.toml").write_text('[plugins]\nrequired = ["policy"]\n')
    Identities(tmp_path).issue(6443)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(running, "PluginManager", WithPolicy)
    monkeypatch.setattr(running, "configure_logging", lambda _level: None)
    options = ServerOptions(tmp_path, "memory://", ("127.0.0.1:6443",), config=tmp_path / "windlass.toml")
    try:
        with pytest.raises(PluginError, match=f"policy.*{hook} raised ValueError: no policy file"):
            running.build_server(options)
    finally:
        sys.modules.pop("failing_policy", None)
