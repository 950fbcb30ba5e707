"""A host of `sites` that also has its own processes, mounts, host name, machine ID, boot ID and disk."""

import fcntl
import os
import shlex
import signal
import struct
import subprocess
import sys
import tempfile
import uuid
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.support.machines import QUICK_JVM
from tests.support.sites import shell
from tests.support.waiting import wait_until

COMMAND_SECONDS = 600
EXT4_IOC_SHUTDOWN = 0x8004587D
WITHOUT_FLUSH = struct.pack("I", 2)
SPARSE_EXT4 = ("-m0", "-Jsize=16", "-Osparse_super2,^resize_inode", "-Elazy_journal_init")
"""The image takes a few megabytes, and has no blocks that are reserved for root."""
INIT = """
image=$1 disk=$2 name=$3 machine_id=$4 boot_id=$5
mount -t tmpfs -o mode=755 run /run
mount -o loop,noinit_itable "$image" "$disk"
echo $machine_id >/run/machine-id
echo $boot_id >/run/boot-id
[ ! -e /etc/machine-id ] || mount --bind /run/machine-id /etc/machine-id
mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
busybox hostname $name
echo booted
cat
exit
"""
"""It reaps orphans until its input ends. The kernel then kills the machine's processes, also if the test has crashed."""


class Machine:
    """Every machine mounts its disk at the path `disk`, so none sees another's files. The test uses `file`."""

    def __init__(self, host, root):
        self.host = host
        self.name = host.name
        self.disk = root / "disk"
        self.data_dir = self.disk / "windlass"
        self.python = sys.executable
        self.boot_id = ""
        self._machine_id = ""
        self._image = root / f"{host.name}.ext4"
        self._unshare = None
        host.unplug()

    @property
    def is_on(self):
        return self._unshare is not None and self._unshare.returncode is None

    def file(self, path):
        """Return the path at which the test finds a file of the running machine."""
        return Path(f"/proc/{self._unshare.pid}/root{path}")

    def format_disk(self, size="32G", inodes=65536):
        self._machine_id = uuid.uuid4().hex
        self.disk.mkdir(exist_ok=True)
        shell("mkfs.ext4", "-q", *SPARSE_EXT4, f"-N{inodes}", self._image, size)

    def power_on(self):
        # Otherwise `mount` would reuse the loop device, with the file system that was shut down.
        wait_until(lambda: not shell("losetup", "--associated", self._image))
        self.host.reset()
        self.boot_id = str(uuid.uuid4())
        unshare = ("unshare", "--pid", "--fork", "--mount-proc", "--uts", "--propagation=slave")
        init = ("bash", "-ec", INIT, "init", self._image, self.disk, self.name, self._machine_id, self.boot_id)
        self._unshare = subprocess.Popen(
            [*self.host.enter, *unshare, *init], stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True
        )
        if not self._unshare.stdout.readline():
            self._unshare.communicate(timeout=COMMAND_SECONDS)
            raise AssertionError(f"{self.name} did not boot")

    def power_off(self):
        """Lose what was not synced. The cable is pulled first, so that no peer gets an error or a reset."""
        self.host.unplug()
        descriptor = os.open(self.file(self.disk), os.O_RDONLY)
        try:
            self._check_simulated(descriptor)
            fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
        finally:
            os.close(descriptor)
            self._unshare.communicate(timeout=COMMAND_SECONDS)

    def _check_simulated(self, descriptor):
        """If something had unmounted the disk, a fault would hit the real one below it."""
        assert os.fstat(descriptor).st_dev != self.disk.stat().st_dev, f"the disk of {self.name} is not mounted"

    def destroy(self):
        if self.is_on:
            self.power_off()
        self._image.unlink(missing_ok=True)

    def start_docker(self):
        """Start a daemon with the default options. Its socket is in the machine's own /run."""
        self.run("sh", "-c", 'dockerd --data-root="$PWD/docker" >dockerd.log 2>&1 &')
        is_ready = "docker info >/dev/null 2>&1 && echo ready"
        wait_until(lambda: self.run("sh", "-c", is_ready, check=False), details=lambda: self.run("cat", "dockerd.log"))

    def sync(self):
        self.run("sync", "--file-system", self.disk)

    @contextmanager
    def full_disk(self):
        """Allocate all free blocks. That writes no data, so the real disk does not fill."""
        with tempfile.TemporaryFile(dir=self.file(self.disk)) as filler:
            self._check_simulated(filler.fileno())
            size = 0
            for chunk in (1 << 30, 1 << 20, 1 << 12):
                with suppress(OSError):
                    while True:
                        os.posix_fallocate(filler.fileno(), size, chunk)
                        size += chunk
            assert size > 1 << 30, "the disk was not filled"
            yield

    def windlass(self, *arguments, **options):
        print(f"{self.name}$ windlass {shlex.join(map(str, arguments))}")
        output = self.run(self.python, "-P", "-m", "windlass.cli", *arguments, **options)
        print(output, end="")
        return output

    def run(self, *command, check=True, kill_at=None):
        """Run a command in `disk`, and return both of its streams. It gets SIGKILL once it has printed `kill_at`."""
        with tempfile.NamedTemporaryFile() as log:
            read = Path(log.name).read_text
            process = self._start(command, log)

            def is_over():
                return process.poll() is not None or (kill_at and kill_at in read())

            try:
                wait_until(is_over, COMMAND_SECONDS, details=read)
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)
                    process.wait()
            output = read()
        if kill_at:
            assert kill_at in output, f"the command on {self.name} never printed {kill_at!r}:\n{output}"
        elif check:
            assert process.returncode == 0, f"the command on {self.name} has failed:\n{output}"
        return output

    @property
    def entrance(self):
        """The start of a command line that runs on the machine."""
        pid = self._unshare.pid
        enter = ("nsenter", f"--target={pid}", "--net", "--mount", "--uts", f"--pid=/proc/{pid}/ns/pid_for_children")
        variables = (f"HOME={self.disk}", f"WINDLASS_DATA_DIR={self.data_dir}", f"WINDLASS_LOG_ROOT={self.disk}/log")
        return (*enter, "env", f"--chdir={self.disk}", *variables)

    def _start(self, command, log):
        assert self.is_on, f"{self.name} is off"
        return subprocess.Popen(
            [*self.entrance, *command],
            env=os.environ | QUICK_JVM,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )

    def print_logs(self):
        for path in sorted(self.file(self.data_dir).glob("logs/*.log")):
            text = path.read_text(errors="replace").replace("\0", "")  # a power failure leaves holes
            print(f"--- {self.name}: {path.name}", *text.splitlines()[-25:], sep="\n")
