"""A joining machine takes the cluster's network driver."""

import json

import pytest

from windlass.cli.local.datadir import DataDir
from windlass.cli.local.plugins import load_checked_plugins
from windlass.config import INHERITED_VARIABLE, load_config
from windlass.errors import ConfigError, PluginError
from windlass.plugin.interfaces.authn import Attributes, UserInfo
from windlass_auth.authenticators.bootstrap_tokens import GROUP, USER_PREFIX, BootstrapAuthorizer
from windlass_cluster.cluster import Cluster
from windlass_cluster.joining.network_choice import (
    DRIVER,
    check_network_host,
    choose_network,
    describe_network,
    read_settings,
    settings_secret,
)
from windlass_cluster.planning.drivers import Drivers

PLUGIN = """
from windlass import DriverRegistration, hookimpl


@hookimpl
def register_network_drivers():
    return [DriverRegistration("routed", lambda _config: None)]
"""


@pytest.fixture(scope="module")
def built_in():
    return load_checked_plugins(None)


@pytest.mark.parametrize(
    ("info", "configured", "chosen"),
    [
        ({}, "", "bridge"),  # a token from an earlier release
        ({DRIVER: "none"}, "", "bridge"),
        ({DRIVER: "bridge"}, "bridge", "bridge"),
        ({DRIVER: "routed"}, "none", "none"),
    ],
)
def test_compatible_choices(built_in, info, configured, chosen):
    assert choose_network(info, configured, built_in) == chosen


def test_a_different_driver_in_the_file_is_rejected(built_in):
    with pytest.raises(ConfigError, match="uses the network driver routed, but the configuration file selects bridge"):
        choose_network({DRIVER: "routed"}, "bridge", built_in)


def test_a_third_party_driver_is_taken_or_named(built_in, tmp_path, monkeypatch):
    (tmp_path / "routed_network.py").write_text(PLUGIN)
    monkeypatch.setenv("WINDLASS_PLUGINS_DIR", str(tmp_path))
    cluster = Cluster("sqlite", "process", 6443, "n1", "192.0.2.1", "10.244.0.0/24", network="routed")
    info = describe_network(cluster, DataDir(tmp_path / "data")).info
    assert choose_network(info, "", load_checked_plugins(None)) == "routed"
    with pytest.raises(PluginError, match=r"driver routed; install plugin routed-network .* on this machine first"):
        choose_network(info, "", built_in)


def cni_cluster(config=""):
    return Cluster("sqlite", "process", 6443, "n1", "192.0.2.1", "10.244.0.0/24", str(config), network="cni")


def test_settings_travel_in_a_secret_that_only_the_token_may_read(tmp_path):
    (tmp_path / "10.conflist").write_text('{"password": "s3cret"}')
    config = tmp_path / "windlass.toml"
    config.write_text(f'[plugins.config.windlass-network-cni]\nconflist = "{tmp_path}/10.conflist"\nmtu = 1300\n')
    cni_cluster(config).save(DataDir(tmp_path))
    network = describe_network(cni_cluster(config), DataDir(tmp_path))
    assert "s3cret" not in json.dumps(network.info)
    secret = settings_secret(network.sections, {"metadata": {"name": "bootstrap-token-abcdef", "uid": "u"}})
    assert read_settings(secret) == {"windlass-network-cni": {"conflist": '{"password": "s3cret"}', "mtu": 1300}}

    def decision(user, group, verb="get"):
        asked = Attributes(UserInfo(user, (group,)), verb, resource="secrets", **{
            key: secret["metadata"][key] for key in ("name", "namespace")
        })  # fmt: skip
        return BootstrapAuthorizer().authorize(asked, None).allowed

    assert decision(f"{USER_PREFIX}abcdef", GROUP) is True
    assert decision(f"{USER_PREFIX}abcdef", GROUP, "update") is None
    assert decision(f"{USER_PREFIX}other1", GROUP) is None
    assert decision("system:anonymous", "system:unauthenticated") is None


def test_the_machines_own_file_overrides_single_inherited_keys(tmp_path, monkeypatch):
    (tmp_path / "windlass.toml").write_text("[plugins.config.net]\nmtu = 1200\n")
    monkeypatch.setenv(INHERITED_VARIABLE, str(tmp_path / "inherited.json"))
    with pytest.raises(ConfigError, match="run `windlass join` again"):
        load_config(None)
    (tmp_path / "inherited.json").write_text('{"net": {"mtu": 1300, "mode": "host-gw"}}')
    assert load_config(tmp_path / "windlass.toml").plugins.config == {"net": {"mtu": 1200, "mode": "host-gw"}}


def test_missing_cni_plugins_name_their_package(tmp_path):
    plugins = load_checked_plugins(None, {"windlass-network-cni": {"bin_dirs": [str(tmp_path)]}})
    with pytest.raises(ConfigError, match=r"network driver cni: .*for the standard plugins, .*-plugins"):
        check_network_host(cni_cluster(), Drivers(plugins, DataDir(tmp_path)))
