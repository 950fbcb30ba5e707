"""The modules that have moved can be imported by their released names."""

import json
import pkgutil
import subprocess
import sys
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import pytest

from windlass.moved import current_name

FORMER = [f"windlass.{name}" for name in Path(__file__).with_name("moved_modules.txt").read_text().split()]


def test_a_former_name_gives_the_module_itself():
    for former in FORMER:
        assert import_module(former) is import_module(current_name(former)), former


def test_type_checkers_find_every_released_public_module():
    """They run no finder, so a former name needs a stub. They also ignore a package without `py.typed`."""
    surface = json.loads(Path(__file__).with_name("public_surface.json").read_text())
    modules = {key.removeprefix("import ").partition(":")[0] for key in surface if key.startswith("import ")}
    for module in modules:
        package, *parts = module.split(".")
        root = Path(find_spec(package).origin).parent
        path = root.joinpath(*parts)
        assert (root / "py.typed").exists(), package
        if current := current_name(module):
            assert f"from {current} import *" in path.with_suffix(".pyi").read_text()
        else:
            assert path.with_suffix(".py").exists() or (path / "__init__.py").exists(), module


def test_strict_type_checkers_accept_the_reexported_names():
    """`mypy --strict` takes an imported name as private unless `__all__` has it. Ruff keeps the lists complete."""
    package = import_module("windlass_kinds.objects")
    names = [found.name for found in pkgutil.iter_modules(package.__path__, f"{package.__name__}.")]
    for name in ("windlass.objects", *names):
        assert import_module(name).__all__, name


def test_a_former_name_works_as_the_first_import():
    program = (
        "from windlass.apis.apps.v1.deployment import Deployment; import windlass.admission.policy;"
        "print(Deployment.__module__, windlass.admission.policy.ValidatingAdmissionPolicies.__name__)"
    )
    printed = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True).stdout
    assert printed == "windlass_kinds.apps.v1.deployment ValidatingAdmissionPolicies\n"


def test_a_successful_import_never_calls_the_finder():
    program = (
        "import windlass.moved; windlass.moved.MovedModules.find_spec = lambda _self, name, *_: print(name);"
        "import windlass.objects, windlass_kinds.objects.pods, wave; import windlass.objects.pods"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert [name for name in done.stdout.split() if name.startswith(("windlass", "wave"))] == ["windlass.objects.pods"]


@pytest.mark.parametrize(
    ("former", "current", "name"),
    [
        ("windlass.objects.pods", "windlass_kinds.objects.pods", "pod_requests"),
        ("windlass.plugin.hostnet.ipam", "windlass_hostlib.hostnet.ipam", "FileIpam"),
        ("windlass_apps.diagnosis", "windlass_diagnosis", "Check"),
        ("windlass_extensions.cel.devices", "windlass_kinds.cel.devices", "DeviceSelector"),
    ],
)
def test_a_released_public_path_gives_the_same_object(former, current, name):
    program = f"from {former} import {name} as old; from {current} import {name} as new; print(old is new)"
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "True\n"
