"""What the API server records, whom it names as the submitter, and who may read and erase it."""

from dataclasses import replace

import pytest

from tests.support.pod_records import MANAGER, NODE, Project, call, pod_spec
from tests.support.pushed import control_plane
from tests.support.waiting import eventually
from windlass import ForbiddenError, NotFoundError, UnavailableError
from windlass.apis.resources import DEPLOYMENTS, JOBS, NODES, PODS, REPLICASETS
from windlass.errors import BadRequestError
from windlass.objects import new_controller_ref
from windlass_history import paths
from windlass_history.server.maintenance import Maintenance
from windlass_history.server.recorder import FILE, Recorder
from windlass_history.server.tables import Entry, Kind, Tables

pytestmark = pytest.mark.asyncio(loop_scope="module")
TEN = 1767261600
"""2026-01-01T10:00:00Z, when the pods of `Project.report` start."""


def replicated(image="web:1"):
    template = {"metadata": {"labels": {"app": "web"}}, "spec": pod_spec(image, restartPolicy="Always")}
    return {"selector": {"matchLabels": {"app": "web"}}, "template": template}


async def submitters(project):
    return {record["name"]: record["user"] for record in await project.records()}


async def test_a_record_has_the_outcome_and_the_measurement_of_the_pod_s_own_node(project, plane):
    spec = pod_spec(nodeName="node1")
    spec["containers"][0]["resources"] = {"limits": {"nvidia.com/gpu": "2"}}
    uid = await project.run("train", 3, spec=spec, client=await project.user("ada"))
    measurement = {"uid": uid, "started": TEN + 0.5, "finished": TEN + 60.5, "cpuSeconds": 7, "peakMemoryBytes": 9}
    for user, sent in [
        (NODE, measurement),
        (NODE, measurement | {"finished": None, "cpuSeconds": 5}),  # an older one that arrives late
        (("system:node:node0", "system:nodes"), measurement | {"cpuSeconds": 1000}),
    ]:
        await call(plane.client(*user), "POST", paths.MEASUREMENTS, {"pods": [sent]})
    (record,) = await project.records()
    expected = {"user": "ada", "node": "node1", "state": "Failed", "reason": "Error", "exitCode": 3}
    expected |= {"seconds": 60, "cpuSeconds": 7, "peakMemoryBytes": 9, "deviceSeconds": {"nvidia.com/gpu": 120}}
    assert record | expected | {"deleted": True, "crashed": True} == record

    half = await project.get(paths.USAGE, until="2026-01-01T10:00:30.5Z")
    totals = {"pods": 1, "seconds": 30, "cpuSeconds": 3.5, "peakMemoryBytes": 9}
    assert half["items"] == [{"name": "ada", **totals, "deviceSeconds": {"nvidia.com/gpu": 60}}]
    period = {"since": "2026-01-01T09:59:40.5Z", "until": "2026-01-01T10:00:40.5Z"}
    (series,) = (await project.get(paths.USAGE, steps="2", **period))["series"]
    assert (series["name"], series["pods"]) == ("ada", pytest.approx([1 / 3, 1]))
    assert series["cpu"] == pytest.approx([7 / 180, 7 / 60])
    assert series["devices"] == {"nvidia.com/gpu": pytest.approx([2 / 3, 2])}
    with pytest.raises(BadRequestError, match="needs a period"):
        await project.get(paths.USAGE, steps="2")
    await project.pod("pending")
    assert (await project.get(paths.USAGE, since="2026-01-01T10:02:00Z"))["items"] == []


async def test_a_preempted_pod_is_no_crash_and_a_rejected_deletion_ends_nothing(project):
    await project.pod("victim")
    await project.report("victim", "Running")
    await project.admin.raw("DELETE", f"/api/v1/namespaces/{project.name}/pods/victim?gracePeriodSeconds=0&dryRun=All")
    assert [(one["state"], one["finished"]) for one in await project.records()] == [("Running", None)]
    await project.admin.delete(PODS, "victim", project.name)
    preempted = {"type": "DisruptionTarget", "status": "True", "reason": "PreemptionByScheduler"}
    await project.report("victim", "Failed", 137, conditions=[preempted])
    await project.remove("victim")
    (record,) = await project.records()
    assert (record["state"], record["reason"], record["crashed"]) == ("Stopped", "Preempted", False)


async def test_the_submitter_is_whoever_last_changed_the_containers_even_after_the_owners_are_deleted(project, plane):
    ada, bob, manager = await project.user("ada"), await project.user("bob"), plane.client(*MANAGER)
    web = await project.add(ada, DEPLOYMENTS, "web", replicated())
    replicas = await project.add(manager, REPLICASETS, "web-1", replicated(), web)
    await bob.patch(DEPLOYMENTS, "web", {"spec": {"replicas": 5}}, project.name)
    await project.run("first", client=manager, owner=replicas)
    await bob.patch(DEPLOYMENTS, "web", {"spec": replicated("web:2")}, project.name)
    await project.pod("second", manager, replicas)
    assert await project.names(workload="deployment/web", state="Pending") == ["second"]
    await ada.delete(DEPLOYMENTS, "web", project.name)
    await manager.delete(REPLICASETS, "web-1", project.name)
    maintenance = Maintenance(replace(plane.server, config={"max_record_days": 100_000}))
    for _ in range(2):
        await maintenance.sweep()
    await project.remove("second")
    for _ in range(2):
        await maintenance.sweep()
    assert await submitters(project) == {"first": "ada", "second": "bob"}
    assert await project.names(workload="Deployment/web") == ["second", "first"]
    origins = await plane.server.shared(Recorder).database.run(Tables.of_kind, Kind.ORIGIN)
    assert [origin for origin in origins if origin.namespace == project.name] == []


async def test_an_owner_reference_does_not_charge_another_user(project, plane):
    ada, eve, manager = await project.user("ada"), await project.user("eve"), plane.client(*MANAGER)
    theirs = await project.add(ada, JOBS, "ada", {"template": {"spec": pod_spec()}})
    own = await project.add(eve, JOBS, "eve", {"template": {"spec": pod_spec()}})
    await project.pod("direct", eve, theirs)
    await project.pod("nested", manager, await project.add(eve, REPLICASETS, "nested", replicated(), theirs))
    await project.pod("moved", manager, own)
    for owners in (None, [new_controller_ref(theirs)]):
        await eve.patch(PODS, "moved", {"metadata": {"ownerReferences": owners}}, project.name)
    expected = dict.fromkeys(("direct", "nested", "moved"), "eve")
    assert await submitters(project) == expected
    for name in expected:
        await project.remove(name)
    assert await submitters(project) == expected


async def test_reading_needs_the_permission_for_logs_and_the_spec_that_for_pods(project, plane):
    uid, other = await project.run("web", 1), await project.run("db", 1)
    foreign = await (await Project(plane).create()).run("web")
    viewer, logs = await project.user("viewer", ["pods"]), await project.user("logs", ["pods/log"], ["get"])
    one = await project.user("one", ["pods/log"], ["get"], resourceNames=["web"])
    for path in (paths.PODS, paths.USAGE, f"{paths.PODS}/{uid}", f"{paths.PODS}/{uid}/log"):
        for client, params in ((viewer, {}), (logs, {"namespace": ""}), (one, {}), (plane.client(*NODE), {})):
            with pytest.raises(ForbiddenError):
                await project.get(path, client, **params)
    assert await project.names(logs) == ["db", "web"]
    assert await project.names(one, name="web") == ["web"]
    for client, hidden in ((one, other), (logs, foreign)):
        with pytest.raises(NotFoundError, match="the history has no pod"):
            await project.get(f"{paths.PODS}/{hidden}", client, name="web")
    assert "pod" not in await project.get(f"{paths.PODS}/{uid}", logs)
    assert all("pod" not in record for record in await project.records())
    assert (await project.get(f"{paths.PODS}/{uid}"))["pod"]["spec"]["nodeName"] == "node1"
    for path in (paths.MEASUREMENTS, paths.ENTRIES):
        with pytest.raises(ForbiddenError):
            await call(await project.user(path.rpartition("/")[2]), "POST", path, {})


async def test_a_new_namespace_with_an_old_name_gets_nothing(project):
    uid = await project.run("old")
    await project.delete()
    assert await project.names() == ["old"]
    await project.create()
    tenant = await project.user("tenant")
    assert await project.records(tenant) == (await project.get(paths.USAGE, tenant))["items"] == []
    assert await project.get(paths.HEALTH) == {"failures": []}
    with pytest.raises(ForbiddenError):
        await project.get(paths.HEALTH, tenant)
    with pytest.raises(NotFoundError, match="the history has no pod"):
        await project.get(f"{paths.PODS}/{uid}/log", tenant)
    assert "old" in await project.names(namespace="")


async def test_only_an_administrator_erases_and_nothing_stays_in_the_file(project, plane):
    uid = await project.run("leak", 1, spec=pod_spec("password-in-the-spec:1", nodeName="node1"))
    kept = await project.run("other")
    await project.pod("running")

    async def erase(client, **params):
        return await call(client, "DELETE", paths.PODS, namespace=project.name, **params)

    with pytest.raises(ForbiddenError):
        await erase(await project.user("owner"))
    for params in ({"name": ""}, {"user": "ada"}):
        with pytest.raises(BadRequestError):
            await erase(project.admin, **params)
    assert await erase(project.admin, name="leak") == {"erased": 1, "existing": 0, "pendingNodes": ["node1"]}
    assert await project.names() == ["running", "other"]
    with pytest.raises(NotFoundError, match="the history has no pod"):
        await project.get(f"{paths.PODS}/{uid}/log")
    files = (plane.server.data_dir / FILE).parent.iterdir()
    assert [path for path in files if b"password-in-the-spec" in path.read_bytes()] == []
    assert await call(plane.client(*NODE), "POST", paths.MEASUREMENTS, {"kept": [uid, kept]}) == {"erased": [uid]}
    assert (await erase(project.admin))["existing"] == 1
    assert await project.names() == ["running"]


async def test_pages_have_each_pod_once_and_filters_combine(project):
    for number in range(5):
        await project.run(f"done-{number}", number % 2, labels={"odd": str(number % 2)})
    await project.pod("live", labels={"odd": "1"})
    names, position = [], ""
    while not names or position:
        page = await project.get(limit="2", **{"continue": position})
        names, position = names + [record["name"] for record in page["items"]], page["continue"]
    assert (names[0], sorted(names[1:])) == ("live", [f"done-{number}" for number in range(5)])
    for params in ({"labelSelector": "odd=1", "deleted": "true"}, {"crashed": "true"}, {"state": "Failed"}):
        assert sorted(await project.names(**params)) == ["done-1", "done-3"]
    assert "done-3" in await project.names(namespace="", crashed="true")


@pytest.mark.parametrize(
    "params", [{"since": "x"}, {"limit": "0"}, {"workload": "web"}, {"continue": "x"}, {"name": "/"}]
)
async def test_a_bad_parameter_is_named(project, params):
    with pytest.raises(BadRequestError, match=next(iter(params))):
        await project.get(**params)


async def test_a_log_on_a_node_that_is_off_or_removed_names_the_period(project):
    path = f"{paths.PODS}/{await project.run('web', spec=pod_spec(nodeName='off'))}/log"
    with pytest.raises(NotFoundError, match="on node off, which has been removed"):
        await project.get(path)
    status = {"conditions": [{"type": "Ready", "status": "Unknown"}]}
    await project.admin.create(NODES, {"metadata": {"name": "off"}, "status": status})
    with pytest.raises(
        UnavailableError, match=r"web from 2026-01-01T10:00:00Z to 2026-01-01T12:00:00Z .* which is off"
    ):
        await project.get(path)


async def test_records_and_erasures_survive_a_control_plane(tmp_path):
    async with control_plane(tmp_path, "two") as two:
        database = two.server.shared(Recorder).database
        async with control_plane(tmp_path, "one") as one:
            project = await Project(one).create()
            await eventually(lambda: len(one.server.reader.get("endpoints", "default", "kubernetes")["subsets"]) == 2)
            await project.run("erased")
            uid = await project.run("kept")
            await eventually(lambda: database.run(Tables.get, Kind.POD, uid))
        project.admin = two.client()
        await call(project.admin, "DELETE", paths.PODS, namespace=project.name, name="erased")
        assert await submitters(project) == {"kept": "admin"}
        async with control_plane(tmp_path, "one") as one:

            async def agrees():
                return await project.names(one.client()) == ["kept"]

            await eventually(agrees)


async def test_a_damaged_file_fails_no_write_and_the_records_are_stored_once_it_is_replaced(tmp_path):
    async with control_plane(tmp_path, "one") as plane:
        path = plane.server.data_dir / FILE
        path.parent.mkdir()
        path.write_bytes(b"x" * 4096)
        project = await Project(plane).create()
        await project.run("web")
        with pytest.raises(UnavailableError, match="move its directory away"):
            await project.records()
        path.parent.rename(tmp_path / "damaged")
        assert await submitters(project) == {"web": "admin"}


async def test_an_init_container_that_failed_is_the_default_for_logs(project):
    await project.pod("web", spec=pod_spec(nodeName="node1", initContainers=[{"name": "migrate", "image": "web:1"}]))
    status = {"name": "migrate", "image": "web:1", "imageID": "", "ready": False, "restartCount": 0}
    failed = [status | {"state": {"terminated": {"exitCode": 7}}}]
    await project.report("web", "Failed", containerStatuses=[], initContainerStatuses=failed)
    (record,) = await project.records()
    assert (record["exitCode"], record["annotations"]) == (7, {"kubectl.kubernetes.io/default-container": "migrate"})


async def test_an_evicted_pod_that_exits_with_0_has_not_succeeded(project):
    await project.pod("web")
    evicted = {"type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet"}
    await project.report("web", "Succeeded", conditions=[evicted])
    assert [(one["state"], one["reason"]) for one in await project.records()] == [("Stopped", "Evicted")]


async def test_an_existing_pod_is_found_by_its_uid_alone(project):
    for name in ("first", "second"):
        uid = (await project.pod(name))["metadata"]["uid"]
        assert (await project.get(f"{paths.PODS}/{uid}"))["name"] == name


async def test_evicted_records_are_reported_only_for_their_namespace_and_period(project, plane):
    other, time = await Project(plane).create(), 32_000_000_000
    gap = Entry(Kind.GAP, project.name, "", time, project.name, time, {})
    await plane.server.shared(Recorder).database.run(Tables.put, [gap])
    assert (await project.get(paths.USAGE))["incompleteBefore"].startswith("2984-")
    assert (await project.get(since="2990-01-01T00:00:00Z"))["incompleteBefore"] is None
    assert (await other.get())["incompleteBefore"] is None


async def test_another_node_s_measurement_uses_no_space_of_the_namespace(project, plane):
    uid = await project.run("web")
    await call(plane.client("system:node:other", "system:nodes"), "POST", paths.MEASUREMENTS, {"pods": [{"uid": uid}]})
    (entry,) = await plane.server.shared(Recorder).database.run(Tables.get, Kind.MEASUREMENT, uid)
    assert entry.namespace == "node/other"


async def test_usage_rejects_an_unknown_grouping_and_a_reversed_period(project):
    with pytest.raises(BadRequestError, match="one of user, queue, namespace"):
        await project.get(paths.USAGE, by="pod")
    with pytest.raises(BadRequestError, match="ends before it begins"):
        await project.get(paths.USAGE, since="2030-01-02T00:00:00Z", until="2030-01-01T00:00:00Z")
