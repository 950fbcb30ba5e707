"""The checks of `windlass doctor`: invalid specifications, and what a machine with NVIDIA's hardware lacks."""

import shlex
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from windlass import RuntimeDriverError
from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_devices.cdi import nvidia
from windlass_devices.cdi.catalog import Catalog, CatalogReader
from windlass_devices.cdi.edits import REGENERATE, check_device
from windlass_devices.cdi.models import query_models
from windlass_devices.cdi.specification import Specification

CHECK = "gpus"
PCI_VENDOR = "0x10de"
PCI_DISPLAY_CLASS = "0x03"


def check(directories: Sequence[str], *, offers_gpus: bool, root: Path = Path("/")) -> Iterator[Finding]:
    """Yield nothing on a machine without specifications and without GPUs. `root` contains /sys and /proc."""
    catalog = CatalogReader(directories).read()
    for problem in catalog.problems:
        yield Finding(Level.WARNING, "cdi", f"ignored {problem}", "correct or remove it")
    everything = [found for listed in catalog.specifications.values() for found in listed]
    for found in everything:
        if not (offers_gpus and found.kind == nvidia.KIND):
            problem = _first_problem(catalog, found.kind, list(found.devices))
            detail = (
                f"{len(found.devices)} of {found.kind} in {found.path}, for a device plugin or a DRA driver to offer"
            )
            yield Finding(Level.WARNING if problem else Level.OK, "cdi", problem or detail)
    if offers_gpus:
        yield from _check_gpus(catalog, everything, directories, root)


def _check_gpus(
    catalog: Catalog, everything: Sequence[Specification], directories: Sequence[str], root: Path
) -> Iterator[Finding]:
    """Report the GPUs that the node offers, or what it lacks for that. `everything` has all valid specifications."""
    specifications = catalog.of_kind(nvidia.KIND)
    names = nvidia.gpu_names(specifications)
    offered = [found.devices[name] for found in specifications for name in names if name in found.devices]
    unused = nvidia.left_out(everything, offered)
    if unused:
        detail = f"not offered, because they overlap other GPUs or a later directory has GPUs: {', '.join(unused)}"
        yield Finding(Level.WARNING, "cdi", detail, "correct or remove the file")
    if not names:
        yield from _missing_software(directories, root, is_expected=bool(specifications))
        return
    problem = _first_problem(catalog, nvidia.KIND, names)
    if problem:
        yield Finding(Level.WARNING, CHECK, problem.removesuffix(f"; {REGENERATE}"), _generate(specifications[0].path))
        return
    models = query_models(specifications, names)
    if models:
        products = ", ".join(sorted({model.product for model in models.values()}))
        yield Finding(Level.OK, CHECK, f"{len(names)} of {nvidia.KIND} ({products}) in {specifications[0].path}")
    else:
        detail = f"{len(names)} of {nvidia.KIND}, but NVIDIA's driver does not describe them, so their model is unknown"
        yield Finding(Level.WARNING, CHECK, detail, "check the driver with `nvidia-smi`")


def _first_problem(catalog: Catalog, kind: str, names: Sequence[str]) -> str:
    try:
        return max(check_device(catalog, f"{kind}={name}") for name in names)
    except RuntimeDriverError as error:
        return str(error)


def _missing_software(directories: Sequence[str], root: Path, *, is_expected: bool) -> Iterator[Finding]:
    has_driver = (root / "proc/driver/nvidia/version").exists()
    if not (is_expected or has_driver or any(map(_is_gpu, root.glob("sys/bus/pci/devices/*")))):
        return
    generate = _generate(f"{directories[0]}/nvidia.yaml")
    if not has_driver:
        missing = "its kernel driver is not loaded"
        fix = "install NVIDIA's driver, and check it with `nvidia-smi`"
    elif shutil.which("nvidia-ctk") is None:
        missing = "nvidia-ctk is not installed"
        fix = f"with NVIDIA's package repository, {install_hint('nvidia-container-toolkit-base')}, and {generate}"
    else:
        missing = f"no CDI specification in {' or '.join(directories)} has it"
        fix = generate
    yield Finding(Level.WARNING, CHECK, f"this machine has an NVIDIA GPU, but {missing}", fix)


def _generate(path: str) -> str:
    return f"run `sudo nvidia-ctk cdi generate --output={shlex.quote(path)}`"


def _is_gpu(device: Path) -> bool:
    is_nvidia = read_or_empty(device / "vendor").strip() == PCI_VENDOR
    return is_nvidia and read_or_empty(device / "class").startswith(PCI_DISPLAY_CLASS)
