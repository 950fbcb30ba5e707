"""Loads the kernel module that lets netfilter see bridged packets, without changing other bridges of the host."""

from contextlib import suppress
from pathlib import Path

from windlass.errors import NetworkDriverError
from windlass_hostlib.hostnet.tools import run_tool

SYSCTLS = Path("/proc/sys/net/bridge")


def load_br_netfilter() -> bool:
    """Load the module if it is missing, and return whether it is available. Blocks.

    Loading it turns filtering on for every bridge, which cuts off bridged virtual machines, so that is turned off
    again. If the module was loaded before, its settings are not touched: Docker may rely on them.
    """
    if SYSCTLS.is_dir():
        return True
    with suppress(NetworkDriverError, OSError):  # the result shows whether it worked
        run_tool("modprobe", "br_netfilter")
        for switch in SYSCTLS.glob("bridge-nf-call-*"):
            switch.write_text("0")
    return SYSCTLS.is_dir()
