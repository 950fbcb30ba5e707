"""`windlass why` names what a pod with ResourceClaims lacks."""

import pytest

from tests.support.device_claims import DRIVER, claim, demand, device_class, pod, resource_slice, template

pytestmark = pytest.mark.windlass(virtual_clock=True, nodes=2)
GPU = f'device.attributes["{DRIVER}"]'
ON_NODE2 = {"nodeSelector": {"kubernetes.io/hostname": "node2"}}
CASES = {
    "claim": ([pod("p", "gpu")], "MissingResourceClaim", 'ResourceClaim "gpu" does not exist'),
    "template": (
        [template("gpus"), pod("p", templates=["gpu"])],
        "MissingResourceClaimTemplate",
        'Did you mean "gpus"',
    ),
    "class": ([demand(class_name="gpus")], "MissingDeviceClass", 'DeviceClass "gpus" does not exist'),
    "driver": ([demand(class_name="nic")], "NoMatchingDevice", 'DeviceClass "nic" matches no device'),
    "selector": ([demand(f"{GPU}.index > 5")], "NoMatchingDevice", f"the selector `{GPU}.index > 5`"),
    "error": ([demand(f"{GPU}.size > 5")], "InvalidDeviceRequest", "no such key: size"),
    "count": ([demand(count=4)], "TooFewDevices", "the count is 4"),
    "in use": ([demand(count=3)], "DevicesInUse", 'resourceclaim "c0", request "r0" are in use'),
    "together": ([demand(count=2), demand()], "TooFewDevices", "for all requests together"),
    "constraint": (
        [claim("gpu", demand(count=2), constraints=[{"matchAttribute": f"{DRIVER}/index"}]), pod("p", "gpu")],
        "DeviceConstraint",
        f"matchAttribute {DRIVER}/index",
    ),
}


@pytest.fixture(scope="module", autouse=True)
def devices(windlass_module_cluster):
    """Publish three devices on node1, of which one is in use."""
    classes = device_class(), device_class("nic", 'device.driver == "nic.example.org"')
    windlass_module_cluster.apply(*classes, resource_slice("node1", 3), claim("holder"), pod("holder", "holder"))
    windlass_module_cluster.wait_for("pods", "holder", lambda it: it["spec"].get("nodeName"))


def problems_of(case, objects):
    if "kind" not in objects[0]:
        objects = [claim("gpu", *objects), pod("p", "gpu")]
    case.apply(*(obj | {"metadata": {"name": obj["metadata"]["name"]}} for obj in objects))
    case.cluster.advance(6)
    return {problem["reason"]: problem for problem in case.diagnose()["problems"]}


@pytest.mark.parametrize(("objects", "reason", "text"), CASES.values(), ids=CASES)
def test_the_cause_is_named(case, objects, reason, text):
    problems = problems_of(case, objects)
    assert list(problems) == [reason]
    assert text in f"{problems[reason]['cause']} {problems[reason]['fix']}"


def test_the_rule_that_excludes_the_node_with_the_devices_is_named_too(case):
    problems = problems_of(case, [claim("gpu"), pod("p", "gpu", **ON_NODE2)])
    assert set(problems) == {"NoMatchingNode", "NoDeviceDriver"}
    assert "nodes with ResourceSlices: node1" in problems["NoDeviceDriver"]["evidence"]
