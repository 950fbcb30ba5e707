"""`windlass volumes` against a cluster that does not have the add-on."""

from tests.support.command_line import run_windlass


def test_the_commands_name_the_missing_plugin(windlass_cluster_factory):
    cluster = windlass_cluster_factory(nodes=0, controllers=[], scheduler=False, blocked=["windlass-backups"])
    result = run_windlass(["volumes", "list", "--kubeconfig", str(cluster.kubeconfig)])
    assert "the cluster does not have the plugin windlass-backups" in str(result.error), result.output
