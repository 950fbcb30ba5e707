"""Which of a service's containers belong to its present version."""

import pytest

from tests.support.compose import of_kind, translated
from windlass_compose.markers import RESTART_LIMITS
from windlass_compose.status import describe

CREATED = {"creationTimestamp": "2026-01-01T00:00:00Z"}


def deployment_of(**service):
    deployment = of_kind(translated({"services": {"app": {"image": "app:1", **service}}}), "Deployment")["app"]
    deployment["metadata"] |= CREATED
    return deployment


@pytest.mark.parametrize(("service", "is_current"), [({}, True), ({"restart": "on-failure:2"}, False)])
def test_a_pod_with_raised_restart_limits_is_current_until_the_service_changes(service, is_current):
    pod = {"kind": "Pod", **deployment_of()["spec"]["template"]}
    pod["metadata"] |= {"name": "app-1", "ownerReferences": [{"controller": True}], **CREATED}
    pod["metadata"]["annotations"][RESTART_LIMITS] = "app=5"
    (found,) = describe([deployment_of(**service), pod])
    assert [container.is_current for container in found.containers] == [is_current]
