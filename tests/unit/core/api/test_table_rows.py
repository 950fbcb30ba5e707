"""A Table from the rows that the cache keeps equals one that is built from the objects, as a pretty one is."""

import pytest

TABLE = {"accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}
PODS = "/api/v1/namespaces/default/pods"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
EVENTS = "/api/v1/namespaces/default/events"
CONTAINERS = [{"name": "main", "image": "app"}]


async def rows(api, path, headers=TABLE):
    kept = await api.get(path, headers=headers)
    assert kept == await api.get(f"{path}?pretty=true", headers=headers)
    return kept["rows"]


async def cells(api, path):
    return [row["cells"] for row in await rows(api, path)]


async def create_pod(api, name, status):
    await api.ok("POST", PODS, {"metadata": {"name": name}, "spec": {"containers": CONTAINERS}})
    await api.patch(f"{PODS}/{name}/status", {"status": status})


async def test_the_age_advances_and_a_change_shows(api):
    await create_pod(api, "web", {"phase": "Running"})
    assert (await cells(api, PODS))[0][:5] == ["web", "0/1", "Running", "0", "0s"]
    await api.clock.advance(90)
    assert (await cells(api, PODS))[0][:5] == ["web", "0/1", "Running", "0", "90s"]
    await api.patch(f"{PODS}/web/status", {"status": {"phase": "Succeeded"}})
    (row,) = await rows(api, PODS)
    assert (row["cells"][2], row["conditions"][0]["type"]) == ("Succeeded", "Completed")


async def test_other_cells_that_depend_on_the_time_advance(api):
    now = (await api.ok("POST", CONFIG_MAPS, {"metadata": {"name": "clock"}}))["metadata"]["creationTimestamp"]
    restarted = {"name": "main", "restartCount": 3, "lastState": {"terminated": {"exitCode": 1, "finishedAt": now}}}
    await create_pod(api, "web", {"containerStatuses": [restarted]})
    template = {"spec": {"containers": CONTAINERS, "restartPolicy": "Never"}}
    await api.ok("POST", JOBS, {"metadata": {"name": "sum"}, "spec": {"template": template}})
    await api.patch(f"{JOBS}/sum/status", {"status": {"startTime": now}})
    event = {"metadata": {"name": "seen"}, "involvedObject": {"namespace": "default"}, "lastTimestamp": now}
    await api.ok("POST", EVENTS, event)

    for age in ("0s", "30s"):
        assert (await cells(api, PODS))[0][3] == f"3 ({age} ago)"
        assert (await cells(api, JOBS))[0][3] == age
        assert (await cells(api, EVENTS))[0][0] == age
        await api.clock.advance(30)


@pytest.mark.parametrize("version", ["v1", "v1beta1"])
async def test_a_row_has_all_of_the_metadata_whatever_the_object_contains(api, version):
    text = ',"metadata":{"name":"other"}'
    metadata = {"name": "odd", "labels": {"metadata": "x"}, "annotations": {"metadata": text}}
    created = await api.ok("POST", CONFIG_MAPS, {"metadata": metadata, "data": {"a": "", "metadata": text}})
    (row,) = await rows(api, CONFIG_MAPS, {"accept": f"application/json;as=Table;v={version};g=meta.k8s.io"})
    assert row["object"]["metadata"] == created["metadata"]
    assert row["object"]["apiVersion"] == f"meta.k8s.io/{version}"


async def test_a_pod_template_is_not_taken_for_the_metadata(api, make):
    path = "/apis/apps/v1/namespaces/default/deployments"
    created = await api.ok("POST", path, make.deployment())
    assert [row["object"]["metadata"] for row in await rows(api, path)] == [created["metadata"]]
