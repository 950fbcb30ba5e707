"""What `windlass doctor` reports about the clients of several control planes."""

from windlass.cli.local.api_access import ApiAccess
from windlass_cluster.doctor.clients import check_clients


def test_only_several_control_planes_without_a_shared_address_get_a_note():
    servers = ("https://192.0.2.1:6443", "https://192.0.2.2:6443")
    (finding,) = check_clients(ApiAccess("", servers))
    assert "--api-address" in finding.fix
    assert [*check_clients(ApiAccess()), *check_clients(ApiAccess("192.0.2.100", servers))] == []
