"""A Slurm with one node, from the packages that `.ci/setup slurm` has unpacked. It sees only its own processes."""

import os
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

from tests.support.repository import ROOT
from tests.support.waiting import wait_until
from windlass.testing.netns import is_private_network

PREFIX = ROOT / "build/reference/slurm/usr"
CONFIGURATION = """\
ClusterName=reference
SlurmctldHost=localhost(127.0.0.1)
SlurmUser=root
PluginDir={plugins}
# A requeued job waits until its credential has expired, by default for two minutes.
AuthInfo=socket={state}/munge.socket,cred_expire=20
StateSaveLocation={state}/controller
SlurmdSpoolDir={state}/node
SlurmctldPidFile={state}/slurmctld.pid
SlurmdPidFile={state}/slurmd.pid
SlurmctldLogFile={state}/slurmctld.log
SlurmdLogFile={state}/slurmd.log
MailProg=/bin/true
MpiDefault=none
ProctrackType=proctrack/linuxproc
SelectType=select/cons_tres
SchedulerParameters=sched_interval=1,batch_sched_delay=0
SlurmdParameters=config_overrides
NodeName=localhost NodeAddr=127.0.0.1 CPUs=4
PartitionName=main Nodes=ALL Default=YES
"""
START = """\
hostname localhost
mount -t tmpfs none /run
mkdir controller node
mungekey --create --keyfile=$PWD/munge.key
munged --force --socket=$PWD/munge.socket --key-file=$PWD/munge.key --pid-file=$PWD/munge.pid \
    --log-file=$PWD/munge.log --seed-file=$PWD/munge.seed
$(command -v slurmctld-wlm || echo slurmctld) -D &
$(command -v slurmd-wlm || echo slurmd) -D -d "$(command -v slurmstepd-wlm || command -v slurmstepd)" &
read -r _
"""
"""Process 1 of the namespaces. When its input closes, it exits, and the kernel kills the daemons and their jobs."""


@contextmanager
def running_slurm():
    """Yield the environment for Slurm's commands."""
    assert PREFIX.exists(), "Slurm is missing: run `.ci/setup slurm`"
    assert is_private_network(), "Slurm listens on all addresses, so it needs a network namespace, and that needs root"
    [plugins] = PREFIX.glob("lib/*/slurm-wlm")
    with tempfile.TemporaryDirectory(prefix="slurm-") as name:  # pytest's paths are too long for sockets
        state = Path(name)
        (state / "slurm.conf").write_text(CONFIGURATION.format(plugins=plugins, state=state))
        # No cgroup is used, but the plugin for v2 would ask systemd for one.
        (state / "cgroup.conf").write_text("CgroupPlugin=cgroup/v1\n")
        environment = {
            "PATH": f"{PREFIX}/bin:{PREFIX}/sbin:{os.environ['PATH']}",
            "LD_LIBRARY_PATH": f"{plugins}:{plugins.parent}",
            "SLURM_CONF": str(state / "slurm.conf"),
        }
        namespaces = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--uts", "--ipc"]

        def is_idle():
            command = ["sinfo", "--noheader", "--format=%T"]
            return subprocess.run(command, env=environment, capture_output=True, check=False).stdout == b"idle\n"

        with subprocess.Popen([*namespaces, "sh", "-ec", START], cwd=state, env=environment, stdin=subprocess.PIPE):
            wait_until(is_idle, interval=0.5)
            yield environment
