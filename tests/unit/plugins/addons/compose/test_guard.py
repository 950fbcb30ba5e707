"""Which holds a node keeps, which container is a second writer, and when an unseen Docker is an error."""

from dataclasses import replace
from pathlib import PurePosixPath
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from tests.support.compose import model_of, of_kind
from tests.unit.plugins.addons.compose.test_takeover import applied, docker, node
from windlass import ForbiddenError
from windlass_compose.facts import docker as local_docker
from windlass_compose.facts.machine import is_server_elsewhere
from windlass_compose.guard.controller import DockerHoldController
from windlass_compose.guard.diagnosis import examine
from windlass_compose.guard.mounts import writes_data
from windlass_compose.guard.plan import HoldPlan
from windlass_compose.guard.reports import CONDITION, warning_of
from windlass_compose.guard.requests import WANTED_PREFIX, Hold, encode
from windlass_compose.guard.sharing import Mount, Writer, sharing_of
from windlass_compose.markers import IMAGE_IDS, SERVICE_LABEL
from windlass_compose.switches import STOPPED
from windlass_compose.translation import TranslationError, translate
from windlass_compose.translation.docker_facts import NEW_VOLUMES, Docker
from windlass_compose.translation.inputs import Facts
from windlass_compose.wording import wording_of

HELD = Hold("db", frozenset({"shop_data"}))


class Shop:
    """The objects of a service whose volume was taken over on the node `one`."""

    def __init__(self, mounts=("data:/data",)):
        translation = applied(docker("shop_data"), mounts)
        self.workload = of_kind(translation, "Deployment")["db"]
        self.workload["metadata"]["creationTimestamp"] = "1"
        self.claims = list(of_kind(translation, "PersistentVolumeClaim").values())
        self.volumes = of_kind(translation, "PersistentVolume")

    def pod(self, phase="Running", node_name="one"):
        template = self.workload["spec"]["template"]
        metadata = template["metadata"] | {"name": "db-1", "creationTimestamp": "2"}
        return {"metadata": metadata, "spec": template["spec"] | {"nodeName": node_name}, "status": {"phase": phase}}

    def holds(self, workloads=(), pods=(), on=None):
        return HoldPlan("shop", workloads, pods, self.claims, self.volumes).holds_on(on or node())


def test_a_service_without_pods_holds_its_volume_on_that_node():
    shop = Shop()
    assert shop.holds([shop.workload]) == {"shop/db": HELD}
    assert shop.holds([shop.workload], on=node("two")) == {}
    assert shop.holds([shop.workload], on=node(runtime="process://1")) == {"shop/db": replace(HELD, image="")}
    assert shop.holds([shop.workload], on=node(runtime="hollow://1")) == {}


def test_a_hold_ends_with_the_last_pod_of_a_removed_service():
    shop = Shop()
    shop.workload["metadata"]["deletionTimestamp"] = "3"
    assert shop.holds([shop.workload], [shop.pod("Succeeded")]) == {"shop/db": HELD}
    assert shop.holds([shop.workload]) == {}


def test_the_volume_of_an_earlier_version_is_held_while_that_runs():
    shop = Shop()
    edited = Shop(mounts=()).workload
    assert shop.holds([edited], [shop.pod()]) == {"shop/db": HELD}
    assert shop.holds([edited], [shop.pod("Failed")]) == {"shop/db": Hold("db")}


def test_a_one_off_pod_holds_only_volumes():
    shop = Shop()
    pod = shop.pod()
    del pod["metadata"]["labels"][SERVICE_LABEL]
    assert shop.holds(pods=[pod]) == {"shop/db-1": replace(HELD, image="")}


def test_a_created_service_holds_the_volume_that_it_will_adopt():
    shop = Shop()
    shop.claims = list(of_kind(applied(docker()), "PersistentVolumeClaim").values())
    assert shop.holds([shop.workload]) == {}
    shop.workload["spec"]["replicas"] = 0
    shop.workload["metadata"]["annotations"][STOPPED] = "1"
    assert shop.holds([shop.workload]) == {"shop/db": HELD}
    assert shop.holds([shop.workload], on=node(runtime="process://1")) == {}
    shop.claims[0]["spec"]["volumeName"] = "not-in-docker"
    assert shop.holds([shop.workload]) == {}


async def test_a_task_keeps_its_hold_between_two_runs():
    shop = Shop()
    one = node()
    cached = {"nodes": [one], "persistentvolumeclaims": shop.claims}

    def informer(resource):
        found = Mock(lacks_objects=False, get=lambda _namespace, name: shop.volumes.get(name))
        found.list.return_value = cached.get(resource.plural, [])
        return found

    async def patch(_resource, _name, change):
        one["metadata"] |= change["metadata"]

    clock = Mock(monotonic=lambda: 0.0)
    controller = DockerHoldController(Mock(clock=clock, client=Mock(patch=patch), informers=Mock(informer=informer)))
    controller._on_job("DELETED", shop.workload, None)
    seconds = await controller.reconcile("shop")
    assert one["metadata"]["annotations"] == {f"{WANTED_PREFIX}shop": encode({"shop/db": HELD})}
    clock.monotonic = lambda: seconds
    assert await controller.reconcile("shop") is None
    assert one["metadata"]["annotations"] == {f"{WANTED_PREFIX}shop": None}


def test_a_claim_cannot_hold_the_volume_of_another():
    shop = Shop()
    shop.claims[0]["metadata"]["namespace"] = "other"
    assert shop.holds([shop.workload]) == {}


def test_the_pinned_image_is_held_where_the_service_last_ran():
    shop = Shop(mounts=())
    shop.workload["spec"]["template"]["metadata"]["annotations"][IMAGE_IDS] = "db=sha256:1"
    running = shop.holds([shop.workload], [shop.pod()])
    assert running == {"shop/db": Hold("sha256:1")}
    used = node()
    used["metadata"]["annotations"] = {f"{WANTED_PREFIX}shop": encode(running)}
    assert shop.holds([shop.workload], on=used) == running
    assert shop.holds([shop.workload], [shop.pod(node_name="two")], on=used) == {}
    used["metadata"]["annotations"] = {f"{WANTED_PREFIX}shop": "[1]"}
    assert shop.holds([shop.workload], [shop.pod()], on=used) == running


@pytest.mark.parametrize(
    ("mount", "is_checked"), [("data:/d", True), ("/srv/a:/d", True), ("data:/d:ro", False), ("/run/a:/d", False)]
)
def test_only_writable_data_is_checked(mount, is_checked):
    assert writes_data(Shop([mount]).pod()) == is_checked


@pytest.mark.parametrize(
    ("fields", "source", "target", "is_second_writer"),
    [
        ({"image": "registry.example:5000/library/postgres:15"}, "data", "/other", True),
        ({"image_id": "1"}, "link", "/other", True),
        ({"service": "my_db"}, "data", "/other", True),
        ({}, "data", "/pg/data", True),
        ({"image": "postgres"}, ".", "/pg", True),
        ({"image": "postgres"}, "data/wal", "/pg/data/wal", True),
        ({}, "data", "/backup", False),
        ({"service": "indexer"}, "data", "/pg/data", False),
        ({}, ".", "/pg", None),
        ({"image": "postgres"}, ".", "/files", None),
        ({"image": "postgres"}, "missing", "/pg/data", None),
    ],
)
def test_a_second_copy_is_told_from_other_sharing(tmp_path, fields, source, target, is_second_writer):
    (tmp_path / "data/wal").mkdir(parents=True)
    (tmp_path / "link").symlink_to("data")
    own = Writer("own", "my-db--12ab34", "postgres:16", "1", [Mount(tmp_path / "data", PurePosixPath("/pg/data"))])
    other = replace(Writer("other", "", "alpine", "2", [Mount(tmp_path / source, PurePosixPath(target))]), **fields)
    found = sharing_of(own, other)
    assert (found and found.is_second_writer) == is_second_writer
    assert sharing_of(own, other, only_second_writers=True) == (found if is_second_writer else None)


@pytest.mark.parametrize(
    ("status", "reason", "severities"),
    [("True", "SecondWriter", ["error"]), ("True", "SharedData", ["note"]), ("False", "", [])],
)
def test_a_later_writer_is_reported(status, reason, severities):
    condition = {"type": CONDITION, "status": status, "reason": reason, "message": "x"}
    pod = {"status": {"conditions": [condition], "containerStatuses": [{"state": {"running": {"startedAt": "1"}}}]}}
    assert [problem.severity for problem in examine(pod, None)] == severities
    assert warning_of(pod) == ("has a second writer: x" if severities == ["error"] else "")


def test_why_names_a_volume():
    shop = Shop()
    assert [wording_of(obj).title for obj in (*shop.claims, *shop.volumes.values())] == ["volume data"] * 2


def test_a_renewed_anonymous_volume_needs_no_access_to_docker():
    model = model_of({"services": {"db": {"image": "db", "volumes": ["/data"]}}}, name="shop")
    facts = Facts(docker=Docker(node(), read_problem="it is stopped", may_hide_data=True), renewed=["db"])
    assert of_kind(translate(model, facts=facts), "PersistentVolumeClaim")


def test_only_a_new_volume_needs_access_to_docker():
    hidden = Docker(node(), read_problem="it is stopped", may_hide_data=True)
    for mount in ("data:/data", "/anonymous"):
        with pytest.raises(TranslationError, match=f"but it is stopped; .*{NEW_VOLUMES}=true"):
            applied(hidden, [mount])
    assert of_kind(applied(hidden, after=applied(docker("shop_data"))), "Deployment")
    assert of_kind(applied(hidden, definition={"x-windlass": {"storage_class": "fast"}}), "Deployment")


@pytest.mark.parametrize(
    ("nodes", "forbidden", "has_docker", "local", "is_error"),
    [
        ([node()], "", False, Docker(), True),
        ([node()], "", True, docker(), False),
        ([node(runtime="process://1")], "", True, Docker(read_problem="denied"), True),
        ([node(runtime="process://1")], "", False, Docker(read_problem="no daemon"), False),
        ([], "", True, Docker(read_problem="denied"), False),
        ([], "nodes", True, docker("shop_data"), True),
        ([], "persistentvolumes", True, Docker(read_problem="denied"), True),
        ([], "persistentvolumes", True, docker(), False),
        ([], "persistentvolumes", False, Docker(read_problem="no daemon"), False),
    ],
)
async def test_who_may_miss_data(monkeypatch, nodes, forbidden, has_docker, local, is_error):
    async def listed(resource, **_options):
        if resource.plural == forbidden:
            raise ForbiddenError("no")
        return {"items": []}

    async def local_nodes(_client):
        return nodes

    monkeypatch.setattr(local_docker, "local_nodes", local_nodes)
    monkeypatch.setattr(local_docker, "_may_have", lambda _project: has_docker)
    monkeypatch.setattr(local_docker, "read_docker", lambda *_arguments: local)
    project = SimpleNamespace(model={"name": "shop"}, directory="/shop")
    for consent in ("", "true"):
        monkeypatch.setenv(NEW_VOLUMES, consent)
        found = await local_docker.gather_docker_facts(SimpleNamespace(list=listed, transport=None), project, "")
        assert found.may_hide_data == (is_error and not consent)


@pytest.mark.parametrize(
    ("path", "content", "may_have"),
    [
        ("root/volumes/blog_data/file", "", False),
        ("root/volumes/shop_data/file", "", True),
        ("root/containers/1/config.v2.json", '{"Config": {"Labels": null}}', False),
        ("root/containers/1/config.v2.json", '{"Config": {"Labels": {"com.docker.compose.project": "shop"}}}', True),
        ("root/containers/1/config.v2.json", "damaged", True),
        ("daemon.json", '{"data-root": "/not/mounted"}', True),
    ],
)
def test_the_files_of_a_stopped_daemon_are_searched(monkeypatch, tmp_path, path, content, may_have):
    for folder in (tmp_path / "root/volumes", tmp_path / "root/containers", (tmp_path / path).parent):
        folder.mkdir(parents=True, exist_ok=True)
    (tmp_path / path).write_text(content)
    monkeypatch.setattr(local_docker, "DATA_ROOT", str(tmp_path / "root"))
    monkeypatch.setattr(local_docker, "DAEMON_SETTINGS", str(tmp_path / "daemon.json"))
    project = SimpleNamespace(model={"name": "shop", "volumes": {"data": {"name": "shop_data"}}})
    assert local_docker._may_have(project) == may_have
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/other.sock")
    assert local_docker._may_have(project)


@pytest.mark.parametrize(("host", "is_elsewhere"), [("127.0.0.1", False), ("203.0.113.9", True)])
def test_a_server_on_another_machine_is_recognised(host, is_elsewhere):
    assert is_server_elsewhere(Mock(transport=Mock(server=f"https://{host}:6443"))) == is_elsewhere
