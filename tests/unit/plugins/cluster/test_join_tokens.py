"""Tokens that the API server creates for a cluster that `up` has started."""

from dataclasses import replace

import pytest

from tests.support.api_server import serving
from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.cli.local.datadir import DataDir
from windlass.client import Client
from windlass.errors import BadRequestError
from windlass_cluster.cluster import Cluster
from windlass_cluster.join_tokens import create_join_token
from windlass_cluster.joining.network_choice import read_settings

CLUSTER = Cluster("sqlite", "hollow", 6443, "first", "192.0.2.1", "", network="cni", cluster_cidrs=("10.9.0.0/16",))


async def test_a_token_comes_with_the_clusters_ranges_and_network_settings(tmp_path):
    config = tmp_path / "windlass.toml"
    config.write_text('[plugins.config.windlass-network-cni]\nbin_dirs = ["/opt/mine"]\n')
    async with serving(tmp_path, config=config) as server:
        CLUSTER.save(DataDir(tmp_path))
        client = Client(server.transport)
        token = await create_join_token(client, ttl_seconds=60)
        info = await client.get(CONFIGMAPS, "cluster-info", "kube-public")
        settings = await client.get(SECRETS, f"network-settings-{token.identifier}", "kube-system")
    assert (token.command[2], token.command[-2:]) == ("https://192.0.2.1:6443", ("--cluster-cidr", "10.9.0.0/16"))
    assert info["data"]["network-driver"] == "cni"
    assert read_settings(settings) == {"windlass-network-cni": {"bin_dirs": ["/opt/mine"]}}


async def test_a_cluster_on_loopback_gives_no_token(tmp_path):
    async with serving(tmp_path) as server:
        replace(CLUSTER, node_ip="127.0.0.1").save(DataDir(tmp_path))
        with pytest.raises(BadRequestError, match="--node-ip"):
            await create_join_token(Client(server.transport), ttl_seconds=60)
