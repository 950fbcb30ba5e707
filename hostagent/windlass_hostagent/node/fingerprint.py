"""Reads the machine's capacity and system information. The calls block briefly, and run once at the start."""

import os
import platform
from pathlib import Path

from windlass import ObjView
from windlass.plugin.hostfs.files import read_or_empty
from windlass.version import KUBERNETES_VERSION
from windlass_hostagent.pods.context import NodeCapacity
from windlass_hostagent.stats.sample import parse_meminfo

MAX_PODS = 110
HUGE_PAGES = Path("/sys/kernel/mm/hugepages")


def read_capacity(data_dir: Path, max_pods: int = MAX_PODS) -> NodeCapacity:
    """Measure CPU, memory and disk."""
    memory_kib = parse_meminfo(Path("/proc/meminfo").read_text()).get("MemTotal", 0)
    disk = os.statvfs(data_dir)
    return NodeCapacity(
        cpu=str(len(os.sched_getaffinity(0))),
        memory=f"{memory_kib}Ki",
        ephemeral_storage=f"{disk.f_blocks * disk.f_frsize // 1024}Ki",
        pods=str(max_pods),
        memory_bytes=memory_kib * 1024,
        huge_pages=tuple(sorted(_huge_page_resource(path.name) for path in HUGE_PAGES.glob("hugepages-*kB"))),
    )


def _huge_page_resource(directory: str) -> str:
    """Translate the kernel's `hugepages-2048kB` to `hugepages-2Mi`."""
    size = int(directory.removeprefix("hugepages-").removesuffix("kB"))
    for unit in ("Ki", "Mi"):
        if size % 1024:
            return f"hugepages-{size}{unit}"
        size //= 1024
    return f"hugepages-{size}Gi"


def _os_name() -> str:
    try:
        return platform.freedesktop_os_release()["PRETTY_NAME"]
    except OSError:
        return "Linux"


def read_node_info(runtime: str) -> ObjView:
    """Build `status.nodeInfo`. `runtime` as in `docker://28.2.2`."""
    machine_id = read_or_empty("/etc/machine-id").strip()
    swap_bytes = parse_meminfo(read_or_empty("/proc/meminfo")).get("SwapTotal", 0) * 1024
    return {
        **({"swap": {"capacity": swap_bytes}} if swap_bytes else {}),
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine()),
        "bootID": read_or_empty("/proc/sys/kernel/random/boot_id").strip(),
        "containerRuntimeVersion": runtime,
        "kernelVersion": platform.release(),
        "kubeProxyVersion": "",  # required, but deprecated
        "kubeletVersion": KUBERNETES_VERSION,
        "machineID": machine_id,
        "operatingSystem": "linux",
        "osImage": _os_name(),
        "systemUUID": read_or_empty("/sys/class/dmi/id/product_uuid").strip() or machine_id,
    }
