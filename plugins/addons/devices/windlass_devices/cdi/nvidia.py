"""The GPUs in a specification that `nvidia-ctk cdi generate` has written. Pure.

It names each GPU by index (`0` or `gpu0`) and by UUID, with the same edits, and all of them together as `all`. With
MIG, it has the GPU's instances (`0:1`, `MIG-UUID`) instead of the GPU. It has neither models nor memory sizes.
"""

import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from windlass import Obj
from windlass_devices.cdi.specification import Specification

KIND = "nvidia.com/gpu"
"""The kind of the specification, and the name of the resource."""
_GPU_NODE = re.compile(r"/dev/nvidia\d+")
_MIG_NAME = re.compile(r"MIG-.*|(mig)?\d+:\d+")
_UUID_PREFIXES = ("GPU-", "MIG-")
MAX_LABEL = 63


@dataclass(frozen=True, slots=True)
class Model:
    """A GPU's product name, such as `NVIDIA A100-SXM4-40GB`, and its memory, or 0 if that is unknown."""

    name: str
    memory_mebibytes: int

    @property
    def product(self) -> str:
        """The name as GPU feature discovery writes it in a label."""
        words = re.sub(r"[^\w. -]", "", self.name, flags=re.ASCII).split()
        return "-".join(words)[:MAX_LABEL].strip("-_.")


def gpu_names(specifications: Sequence[Specification]) -> list[str]:
    """Return one name for each GPU or MIG instance: its UUID if it has one, which NVIDIA's device plugin uses too."""
    devices = {name: edits for specification in specifications for name, edits in specification.devices.items()}
    everything = devices.pop("all", {})
    devices.pop("none", None)
    if not devices:  # WSL has only this name. Without a loaded driver, it has no nodes.
        return ["all"] if everything.get("deviceNodes") else []
    partitioned = {path for name, edits in devices.items() if _MIG_NAME.fullmatch(name) for path in _gpu_nodes(edits)}
    aliases: defaultdict[object, list[str]] = defaultdict(list)
    taken = set(partitioned)
    # The smallest first, so that a group gives way to its members. The integrated GPU of a Jetson Thor has two nodes.
    for name, edits in sorted(devices.items(), key=lambda item: len(_gpu_nodes(item[1]))):
        gpus = _gpu_nodes(edits)
        if _MIG_NAME.fullmatch(name) or not gpus:
            aliases[_nodes(edits) if gpus else repr(edits)].append(name)
        elif gpus in aliases or taken.isdisjoint(gpus):
            aliases[gpus].append(name)
            taken |= gpus
    chosen = {min(names, key=lambda name: (not name.startswith(_UUID_PREFIXES), name)) for names in aliases.values()}
    return [name for name in devices if name in chosen]


def left_out(specifications: Sequence[Specification], offered: Sequence[Obj]) -> list[str]:
    """Return the devices with a node that the edits of no offered GPU have. Other names are aliases or groups."""
    covered = {node for edits in offered for node in _nodes(edits)}
    devices = ((found, *item) for found in specifications if found.kind == KIND for item in found.devices.items())
    return [f"{name} in {found.path}" for found, name, edits in devices if not _nodes(edits) <= covered]


def _nodes(edits: Obj) -> frozenset[tuple[str, str]]:
    """Return each node's path in the container and on the host."""
    return frozenset((node["path"], node.get("hostPath") or node["path"]) for node in edits.get("deviceNodes", ()))


def _gpu_nodes(edits: Obj) -> frozenset[tuple[str, str]]:
    return frozenset(paths for paths in _nodes(edits) if _GPU_NODE.fullmatch(paths[0]))


def mounted_file(specifications: Sequence[Specification], prefix: str) -> str:
    """Return the host path of the driver's first file whose name starts with a prefix, or ''."""
    paths = (mount["hostPath"] for found in specifications for mount in found.edits.get("mounts", ()))
    return next((path for path in paths if path.rpartition("/")[2].startswith(prefix)), "")


def node_labels(names: Sequence[str], models: Mapping[str, Model]) -> dict[str, str]:
    """Return the labels of GPU feature discovery that hold for every GPU, because a pod may get any of them."""
    if not names:
        return {}
    labels = {f"{KIND}.present": "true", f"{KIND}.count": str(len(names))}
    known = [models.get(name, Model("", 0)) for name in names]
    products = {model.product for model in known}
    if len(products) == 1 and known[0].product:
        labels[f"{KIND}.product"] = known[0].product
    memory = min(model.memory_mebibytes for model in known)
    if memory:
        labels[f"{KIND}.memory"] = str(memory)
    return labels
