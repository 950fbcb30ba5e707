"""Services that share a pod, on simulated nodes."""

import pytest

from tests.integration.plugins.addons.compose.test_rollouts import CHECK, pods_of, wait_running
from tests.support.compose import model_of
from windlass_compose.status import describe
from windlass_compose.translation import translate
from windlass_compose.translation.inputs import Deployed, Facts

pytestmark = pytest.mark.windlass(virtual_clock=True)


def apply(cluster, **services):
    facts = Facts(Deployed(cluster.list("deployments")))
    for manifest in translate(model_of({"services": services}, name="default"), facts=facts).manifests:
        cluster.apply(manifest)


def test_a_service_moves_behind_a_vpn_and_others_wait_for_its_container(windlass_cluster):
    cluster = windlass_cluster
    vpn, app = {"image": "vpn:1", "healthcheck": CHECK}, {"image": "app:1", "healthcheck": CHECK}
    apply(cluster, vpn=vpn, app=app)
    wait_running(cluster, "app", "app:1")
    guest = {"network_mode": "service:vpn", "depends_on": {"vpn": {"condition": "service_healthy"}}}
    never = guest | {"image": "never:1", "depends_on": {"app": {"condition": "service_completed_successfully"}}}
    web = {"image": "web:1", "depends_on": {name: {"condition": "service_healthy"} for name in ("app", "vpn")}}
    apply(cluster, vpn=vpn, app=app | guest, never=never, web=web)
    wait_running(cluster, "web", "web:1")
    (pod,) = pods_of(cluster, "vpn")
    states = {status["name"]: status["state"] for status in pod["status"]["containerStatuses"]}
    assert states["never"]["waiting"] == {
        "reason": "PodInitializing",
        "message": "waiting until container app is completed",
    }
    assert not [event for event in cluster.list("events") if "waiting until" in event["message"]]
    assert "running" in states["app"]
    assert {found["metadata"]["name"] for found in cluster.list("deployments")} == {"vpn", "web"}


def test_a_guest_that_has_finished_is_shown_as_exited(windlass_cluster):
    cluster = windlass_cluster
    exits = {"hollow.windlass.dev/run-seconds.setup": "1"}
    setup = {"image": "setup:1", "network_mode": "service:vpn", "annotations": exits}
    apply(cluster, vpn={"image": "vpn:1"}, setup=setup)
    wait_running(cluster, "vpn", "vpn:1")
    cluster.advance(5)
    services = describe([*cluster.list("deployments"), *cluster.list("pods")])
    assert {service.name: service.state for service in services} == {"setup": "exited", "vpn": "running"}
