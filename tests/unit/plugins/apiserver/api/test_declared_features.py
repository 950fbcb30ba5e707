"""A node gets no pod, and no change to a pod, that its agent would not understand."""

import pytest

PODS = "/api/v1/namespaces/default/pods"


def pod(name, **spec):
    return {"metadata": {"name": name}, "spec": {"containers": [{"name": "app", "image": "app:1"}], **spec}}


@pytest.mark.parametrize(
    ("declared", "codes"),
    [([], [403, 403, 403]), (["HostnameOverride", "InPlacePodLevelResourcesVerticalScaling"], [201, 201, 200])],
)
async def test_creation_binding_and_resize(api, declared, codes):
    status = {
        "declaredFeatures": declared,
        "nodeInfo": {"kubeletVersion": "v1.36.0+windlass.0.5.0"},
        "allocatable": {"cpu": "4", "memory": "1Gi"},
    }
    await api.ok("POST", "/api/v1/nodes", {"metadata": {"name": "one"}, "status": status})
    await api.get("/api/v1/nodes/one")
    await api.ok("POST", PODS, pod("pending", hostnameOverride="db"))
    sized = await api.ok("POST", PODS, pod("sized", nodeName="one", resources={"requests": {"cpu": "1"}}))
    sized["spec"]["resources"]["requests"]["cpu"] = "2"
    binding = {"metadata": {"name": "pending"}, "target": {"name": "one"}}
    responses = [
        await api.call("POST", PODS, pod("placed", nodeName="one", hostnameOverride="db")),
        await api.call("POST", f"{PODS}/pending/binding", binding),
        await api.call("PUT", f"{PODS}/sized/resize", sized),
    ]
    assert [response.status for response in responses] == codes, responses
