"""The selectors of the generated cases, each with a Python predicate, so that the checker needs no CEL."""

GPU, NIC, PCI = "gpu.example.org", "nic.example.org", "pci.example.org"
GIBIBYTES = {"16Gi": 16, "40960Mi": 40, "80Gi": 80}
_OWN = f'device.attributes["{GPU}"]'


def attribute(driver, device, name):
    """Return an attribute as `{type: value}`, or None."""
    qualified = {key if "/" in key else f"{driver}/{key}": value for key, value in device["attributes"].items()}
    return qualified.get(name)


def _is(name, **value):
    return lambda driver, device: attribute(driver, device, name) == value


def _has_memory(driver, device):
    return driver == GPU and GIBIBYTES[device["capacity"]["memory"]["value"]] >= 40


def _is_recent(driver, device):
    return driver == GPU and device["attributes"]["firmware"]["version"] == "1.10.0"


def _is_even(driver, device):
    return driver == GPU and device["attributes"]["index"]["int"] % 2 == 0


def _is_linked_a(driver, device):
    return _is(f"{GPU}/model", string="a")(driver, device) and _is(f"{GPU}/link", bool=True)(driver, device)


IS_GPU, IS_NIC = f'device.driver == "{GPU}"', f'device.driver == "{NIC}"'
FIRST, FIRST_TWO = f"{_OWN}.index == 0", f"{_OWN}.index < 2"
FOR_GPUS = {
    f'{_OWN}.model == "a"': _is(f"{GPU}/model", string="a"),
    f'{_OWN}.model in ["b", "c"]': _is(f"{GPU}/model", string="b"),
    f'device.capacity["{GPU}"].memory.compareTo(quantity("40Gi")) >= 0': _has_memory,
    f'{_OWN}.firmware.isGreaterThan(semver("1.9.0"))': _is_recent,
    f"{_OWN}.index % 2 == 0": _is_even,
    f'cel.bind(gpu, {_OWN}, gpu.model.startsWith("a") && has(gpu.link) && gpu.link)': _is_linked_a,
    f"cel.bind(unused, {_OWN}.missing, true)": lambda driver, device: True,
    FIRST: _is(f"{GPU}/index", int=0),
    FIRST_TWO: lambda driver, device: driver == GPU and device["attributes"]["index"]["int"] < 2,
}
FOR_ANY = {
    f'device.attributes["{PCI}"].?root.orValue(-1) == 0': _is(f"{PCI}/root", int=0),
    f'"root" in device.attributes["{PCI}"]': lambda driver, device: f"{PCI}/root" in device["attributes"],
    'device.attributes["other.example.org"].size() == 0': lambda driver, device: True,
    f'device.attributes.exists(domain, domain == "{NIC}")': lambda driver, device: driver == NIC,
}
FAILING = {f"{_OWN}.link": _is(f"{GPU}/link", bool=True), f"{_OWN}.model": lambda driver, device: False}
"""The first fails for devices without the attribute, and the second returns no bool."""
PREDICATES = {
    IS_GPU: lambda driver, device: driver == GPU,
    IS_NIC: lambda driver, device: driver == NIC,
    **FOR_GPUS,
    **FOR_ANY,
    **FAILING,
}
