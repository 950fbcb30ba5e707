"""Mount propagation that a daemon accepts."""

from dataclasses import replace

from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.runtime import Mount
from windlass_runtime.linux.rootfs import propagation_of


async def with_possible_propagation(mount: Mount) -> Mount:
    """Make a slave of a private mount private. The kernel does the same, but a daemon would not start the container.

    A host without systemd has only private mounts.
    """
    if mount.propagation == "rslave" and not await in_own_thread(propagation_of, mount.host_path):
        return replace(mount, propagation="private")
    return mount
