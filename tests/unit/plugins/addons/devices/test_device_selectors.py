import pytest

from windlass_kinds.cel.devices import DeviceSelector, SelectorError

DEVICE = {
    "name": "gpu-0",
    "attributes": {"model": {"string": "a"}, "pci.example.org/root": {"int": 1}, "driver": {"version": "1.2.3"}},
    "capacity": {"memory": {"value": "1Gi"}},
}
OWN = 'device.attributes["gpu.example.org"]'


@pytest.mark.parametrize(
    "expression",
    [
        f'{OWN}.model == "a" && !has({OWN}.root) && device.attributes["pci.example.org"].root == 1',
        f"{OWN}.driver.major() == 1",
        'device.capacity["gpu.example.org"].memory == quantity("1024Mi")',
        'device.capacity["unknown.example.org"] == {} && !("unknown.example.org" in device.capacity)',
        "size(device.attributes) == 2 && type(device.attributes) == map",
        "cel.bind(x, 1, cel.bind(x, x + 1, x == 2) && [5].all(x, x == 5) && x == 1)",
        f"cel.bind(x, {OWN}.missing, x == 1 || true)",
    ],
)
def test_a_device_matches(expression):
    assert DeviceSelector(expression).matches("gpu.example.org", DEVICE) is True
    assert DeviceSelector(f"!({expression})").matches("gpu.example.org", DEVICE) is False


@pytest.mark.parametrize(
    ("expression", "message"),
    [
        (f"{OWN}.missing == 1", "no such key: missing"),
        (f"cel.bind(x, {OWN}.missing, x == 1)", "no such key: missing"),
        (f"{OWN}.model", "of type string, not bool"),
        ("device.", "compilation failed"),
    ],
)
def test_a_selector_fails(expression, message):
    with pytest.raises(SelectorError, match=message):
        DeviceSelector(expression).matches("gpu.example.org", DEVICE)
