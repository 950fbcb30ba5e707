"""The checks of `windlass doctor`: invalid specifications, and what a machine with NVIDIA's hardware lacks."""

import shlex
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path

from windlass.plugin.hostfs.files import read_or_empty
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass_devices.cdi import nvidia
from windlass_devices.cdi.catalog import CatalogReader
from windlass_devices.cdi.gpus import problem_of
from windlass_devices.cdi.models import query_models

CHECK = "gpus"
PCI_VENDOR, PCI_DISPLAY_CLASS = "0x10de", "0x03"


def check(directories: Sequence[str], *, offers_gpus: bool, root: Path = Path("/")) -> Iterator[Finding]:
    """Yield nothing on a machine without specifications and without GPUs. `root` contains /sys and /proc."""
    catalog = CatalogReader(directories).read()
    for problem in catalog.problems:
        yield Finding(Level.WARNING, "cdi", f"ignored {problem}", "correct or remove it")
    if not offers_gpus:
        return
    specifications = catalog.of_kind(nvidia.KIND)
    names = nvidia.gpu_names(specifications)
    if not names:
        yield from _missing_software(directories, root)
    elif problem := next(filter(None, (problem_of(catalog, name) for name in names)), ""):
        yield Finding(Level.WARNING, CHECK, problem, _generate(specifications[0].path))
    elif models := query_models(specifications, names):
        products = ", ".join(sorted({model.product for model in models.values()}))
        yield Finding(Level.OK, CHECK, f"{len(names)} of {nvidia.KIND} ({products}) in {specifications[0].path}")
    else:
        detail = f"{len(names)} of {nvidia.KIND}, but NVIDIA's driver does not describe them, so their model is unknown"
        yield Finding(Level.WARNING, CHECK, detail, "check the driver with `nvidia-smi`")


def _missing_software(directories: Sequence[str], root: Path) -> Iterator[Finding]:
    has_driver = (root / "proc/driver/nvidia/version").exists()
    if not (has_driver or any(map(_is_gpu, root.glob("sys/bus/pci/devices/*")))):
        return
    generate = _generate(f"{directories[0]}/nvidia.yaml")
    if not has_driver:
        missing, fix = "its kernel driver is not loaded", "install NVIDIA's driver, and check it with `nvidia-smi`"
    elif shutil.which("nvidia-ctk") is None:
        missing, fix = "nvidia-ctk is not installed", f"install nvidia-container-toolkit-base, and {generate}"
    else:
        missing, fix = f"no CDI specification in {' or '.join(directories)} has it", generate
    yield Finding(Level.WARNING, CHECK, f"this machine has an NVIDIA GPU, but {missing}", fix)


def _generate(path: str) -> str:
    return f"run `sudo nvidia-ctk cdi generate --output={shlex.quote(path)}`"


def _is_gpu(device: Path) -> bool:
    is_nvidia = read_or_empty(device / "vendor").strip() == PCI_VENDOR
    return is_nvidia and read_or_empty(device / "class").startswith(PCI_DISPLAY_CLASS)
