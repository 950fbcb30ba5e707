"""`why` explains the block of the cloud's metadata. The addresses here are only text in a log."""

import pytest

from tests.support.workloads import core
from windlass_hostlib.host_access import METADATA_NAMESPACES

REFUSED = "dial tcp {}: connect: connection refused"
METADATA = "100.100.100.200:80"


def system(allowed):
    return core("Namespace", "kube-system", {"namespace": "", "annotations": {METADATA_NAMESPACES: allowed}})


@pytest.mark.parametrize("forbidden", [(), ("namespaces",)])
def test_the_block_and_its_exception_are_named(crash, forbidden):
    problem = crash(REFUSED.format(METADATA), system("shop-backup"), forbidden=forbidden)
    assert "may not connect to the metadata service" in problem.cause
    assert f"adds shop to the annotation `{METADATA_NAMESPACES}`" in problem.fix


@pytest.mark.parametrize(
    ("target", "allowed", "pod_spec"),
    [
        (METADATA, "backup,shop", {}),
        (METADATA, "", {"hostNetwork": True}),
        ("100.100.100.200:53", "", {}),
        ("192.0.2.1:80", "", {}),
    ],
)
def test_a_connection_that_is_not_blocked_has_another_cause(crash, target, allowed, pod_spec):
    problem = crash(REFUSED.format(target), system(allowed), pod_spec=pod_spec)
    assert "metadata" not in problem.cause
