"""A simulated machine that is confined as a container is: its cgroups are the root of what it sees."""

import os
from contextlib import closing, contextmanager

from tests.support.simulator.machine import Machine
from tests.support.sites import simulated_internet
from windlass.plugin.hostfs.cgroup_files import read_text
from windlass_runtime.linux import cgroups

DISK = "256M"
MEMORY_BYTES = 400 << 20
PROCESSES = 1000
MOUNT_OWN_CGROUPS = """
for own; do
    mount --bind "$own" "${own%/*}"
done
"""
ENTER_OWN_CGROUPS = """
for hierarchy in $1; do
    echo $$ >$hierarchy/cgroup.procs
done
shift
exec unshare --cgroup env --unset=PYTHONPATH sh -c "$@"
"""
"""With PYTHONPATH, the tests' fork server would run the command outside the limits."""
LEAVE_THE_ROOT = """
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    mkdir /sys/fs/cgroup/init
    echo $$ >/sys/fs/cgroup/init/cgroup.procs
fi
exec "$@"
"""
"""In version 2, a group that has processes cannot give controllers to its children."""


class SmallMachine(Machine):
    """Only `up` runs within the limits, and with it the servers and the pods. Other commands are a remote user's."""

    def __init__(self, host, root):
        super().__init__(host, root)
        self.cgroup = f"accidents-{os.getpid()}"

    def start(self):
        self.format_disk(DISK, inodes=16384)
        self.power_on()
        cgroups.create(self.cgroup, {"memory_limit_bytes": MEMORY_BYTES, "pids_limit": PROCESSES}, None)
        own = cgroups.folders(self.cgroup)
        self.run("sh", "-ec", MOUNT_OWN_CGROUPS, "mount", *own)
        hierarchies = " ".join(str(folder.parent) for folder in own)
        up = (self.python, "-P", "-m", "windlass.cli", "up", "--runtime=process", f"--node-ip={self.host.address}")
        print(self.run("sh", "-ec", ENTER_OWN_CGROUPS, "enter", hierarchies, LEAVE_THE_ROOT, "up", *up))

    def confined_commands(self):
        """Return the command lines of the processes within the limits."""
        members = cgroups.members(cgroups.folder(self.cgroup, "memory"))
        return {pid: read_text(f"/proc/{pid}/cmdline").replace("\0", " ") for pid in members}

    def used_disk_percent(self):
        return int(self.run("df", "--output=pcent", self.disk).split()[-1].rstrip("%"))

    def close(self):
        self.destroy()
        cgroups.remove(self.cgroup)


@contextmanager
def small_machine(root):
    with (
        simulated_internet(root, prints_logs=False) as internet,
        closing(SmallMachine(internet.server("small"), root)) as machine,
    ):
        yield machine
