"""A node gets no pod, and no change to a pod, that its agent would not understand."""

import pytest

PODS = "/api/v1/namespaces/default/pods"
MOUNT = {"name": "data", "mountPath": "/data"}
VOLUMES = [{"name": "data", "image": {"reference": "data:1"}}]


def pod(name, *mounts, **spec):
    container = {"name": "app", "image": "app:1", "volumeMounts": list(mounts)}
    return {"metadata": {"name": name}, "spec": {"containers": [container], **spec}}


@pytest.mark.parametrize(
    ("declared", "codes"),
    [([], [403, 403, 403]), (["ImageVolume", "InPlacePodLevelResourcesVerticalScaling"], [201, 201, 200])],
)
async def test_creation_binding_and_resize(api, declared, codes):
    status = {
        "declaredFeatures": declared,
        "nodeInfo": {"kubeletVersion": "v1.36.0+windlass.0.6.0"},
        "allocatable": {"cpu": "4", "memory": "1Gi"},
    }
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "one"}, "status": status})
    await api.get("/api/v1/nodes/one")
    await api.ok("POST", PODS, pod("pending", MOUNT, volumes=VOLUMES))
    sized = await api.ok("POST", PODS, pod("sized", nodeName="one", resources={"requests": {"cpu": "1"}}))
    sized["spec"]["resources"]["requests"]["cpu"] = "2"
    binding = {"metadata": {"name": "pending"}, "target": {"name": "one"}}
    responses = [
        await api.call("POST", PODS, pod("placed", MOUNT, nodeName="one", volumes=VOLUMES)),
        await api.call("POST", f"{PODS}/pending/binding", binding),
        await api.call("PUT", f"{PODS}/sized/resize", sized),
    ]
    assert [response.status for response in responses] == codes, responses
