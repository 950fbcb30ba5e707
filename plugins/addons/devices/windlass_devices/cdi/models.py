"""Queries the models and memory sizes of NVIDIA's GPUs."""

import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from windlass_devices.cdi.nvidia import Model, mounted_file
from windlass_devices.cdi.specification import Specification

QUERY_SECONDS = 30
"""Without persistence mode, the driver first initializes every GPU, which takes seconds for each."""


def query_models(specifications: Sequence[Specification], names: Sequence[str]) -> dict[str, Model]:
    """Return the models that NVML knows, or else `nvidia-smi`, by the GPUs' names. Blocks."""
    keys = {name: "0" if name == "all" else name.removeprefix("gpu") for name in names}
    library = mounted_file(specifications, "libnvidia-ml.so") or "libnvidia-ml.so.1"
    program = str(Path(__file__).with_name("nvml.py"))
    found = _query([sys.executable, "-I", "-S", program, library, *keys.values()])
    if not found:
        smi = mounted_file(specifications, "nvidia-smi") or "nvidia-smi"
        found = _query([smi, "--query-gpu=index,uuid,name,memory.total", "--format=csv,noheader,nounits"])
    return {name: found[key] for name, key in keys.items() if key in found}


def _query(command: Sequence[str]) -> dict[str, Model]:
    """Run a program whose lines have a GPU's names, its model and its memory. Return {} if it fails."""
    try:
        printed = subprocess.run(command, capture_output=True, timeout=QUERY_SECONDS, check=True).stdout  # noqa: S603
    except OSError, subprocess.SubprocessError:
        return {}
    models: dict[str, Model] = {}
    for line in printed.decode(errors="replace").splitlines():
        cells = [cell.strip() for cell in line.split(",")]
        if len(cells) < 3:
            continue  # a warning or an empty line names no GPU
        *names, model, memory = cells
        mebibytes = int(memory) if memory.isdecimal() else 0  # otherwise `[N/A]`
        models |= {name: Model(model, mebibytes) for name in names if name}
    return models
