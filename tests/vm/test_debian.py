"""The jobs in this folder, on Debian 13 with systemd, cgroup v2 and the distribution's Docker. Run them with `make test-vm`.

The job `arm64` has a smaller machine of its own. What only one job needs is built by `build-JOB.sh`.
"""

import os
import re
import subprocess
from functools import cache
from pathlib import Path

import pytest

HERE = Path(__file__).parent
MACHINE = Path(os.environ.get("WINDLASS_VM_DIR", HERE.parents[1] / "build/vm"))
JOBS = ("main", "zookeeper", "conversion", "containerd", "oci", "csi", "wireguard", "nfs", "container", "arm64")
CHECKS = [
    (job, name)
    for job in JOBS
    for path in sorted(HERE.glob(f"{job}[-_]job.*"))  # `check NAME` in the shell, `check(NAME, ...)` in Python
    for name in re.findall(r"^ *(?:yield )?check[ (](?:\w+\.)?(\w+)", path.read_text(), re.MULTILINE)
]
HAS_VIRTUALIZATION = bool(re.search(r"\b(vmx|svm)\b", Path("/proc/cpuinfo").read_text()))
"""Without it, a /dev/kvm is paravirtual, and Debian's kernel hangs on it with no output."""
HAS_KVM = HAS_VIRTUALIZATION and os.access("/dev/kvm", os.W_OK) and not os.environ.get("WINDLASS_VM_EMULATE")
EMULATION = [
    # With a thread per CPU, one can execute code that the other is patching, and the kernel panics with `Oops: int3`.
    *("-accel", "tcg,thread=single"),
    # The guest's clock counts a nanosecond per instruction, so its timeouts do not depend on the emulator's speed.
    *("-icount", "shift=0"),
]
QEMU = [
    "qemu-system-x86_64",
    *(("-accel", "kvm") if HAS_KVM else EMULATION),
    *("-m", "3072", "-nic", "none"),
    *("-cpu", "Nehalem"),  # NumPy's wheels need x86-64-v2, which QEMU's default CPU lacks
    *("-display", "none", "-no-reboot", "-kernel", MACHINE / "vmlinuz", "-initrd", MACHINE / "initrd.img"),
]
# Under emulation, page table isolation flushes the TLB at every system call, and the HPET makes each clock read one.
KERNEL = "root=/dev/vda rw console=ttyS0 panic=-1 mitigations=off tsc=reliable init_on_alloc=0"
if not HAS_KVM:
    KERNEL += " systemd.setenv=JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1"  # the optimizing compiler would take minutes
    KERNEL += " clearcpuid=cx16"  # the emulated cmpxchg16b can corrupt the flags, which ends in a double fault
WITHOUT_DOCKER = " systemd.mask=docker.service systemd.mask=docker.socket systemd.mask=containerd.service"
ARM64 = MACHINE / "arm64"
ARM64_QEMU = [
    *("qemu-system-aarch64", "-machine", "virt", *EMULATION),
    *("-smp", "1", "-m", "2048", "-nic", "none"),
    *("-cpu", "cortex-a72"),  # a Raspberry Pi 4's. Later ones have pointer authentication, which is slow to emulate
    *("-display", "none", "-no-reboot", "-kernel", ARM64 / "vmlinuz", "-initrd", ARM64 / "initrd.img"),
    *("-append", "console=ttyAMA0 quiet panic=-1 mitigations=off init_on_alloc=0"),
    *("-drive", f"file={ARM64}/disk.img,format=raw,if=virtio,cache=unsafe"),
]

pytestmark = [pytest.mark.root, pytest.mark.debootstrap, pytest.mark.timeout(7200)]


def run_job(job):
    """Boot a new copy of the disk, twice if the job tells the boots apart, and return what the job printed."""
    disk, output = MACHINE / f"{job}.img", ""
    subprocess.run(["cp", "--sparse=always", MACHINE / "disk.img", disk], check=True)
    kernel = KERNEL + WITHOUT_DOCKER if job in ("nfs", "oci") else KERNEL
    for boot in (1, 2) if "$BOOT" in (HERE / f"{job}-job.sh").read_text() else (1,):
        log = MACHINE / f"{job}-job-{boot}.log"
        options = [
            *("-smp", "1" if job == "container" else "2"),  # the other jobs check the weights of two CPUs
            *("-append", f"{kernel} systemd.setenv=JOB={job} systemd.setenv=BOOT={boot}"),
            *("-drive", f"file={disk},format=raw,if=virtio,cache=unsafe"),
            *("-serial", f"file:{MACHINE}/{job}-boot-{boot}.log", "-serial", f"file:{log}"),
        ]
        if job == "container":
            options += ["-drive", f"file={MACHINE}/docker.img,format=raw,if=virtio,cache=unsafe"]
        subprocess.run([*QEMU, *options], check=True, stdin=subprocess.DEVNULL)
        output += log.read_text(errors="replace")
    return output


def run_arm64_job():
    log = MACHINE / "arm64-job-1.log"
    subprocess.run([*ARM64_QEMU, "-serial", f"file:{log}"], check=True, stdin=subprocess.DEVNULL)
    return log.read_text(errors="replace")


@pytest.fixture(scope="module")
def console(outside):
    """Build the machine, and return a function that runs each job once. QEMU uses KVM if the machine has it."""
    subprocess.run([*outside, HERE / "build-image.sh", MACHINE], check=True)

    @cache
    def output_of(job):
        builder = HERE / f"build-{job}.sh"
        if builder.exists():
            subprocess.run([*outside, builder, MACHINE], check=True)
        return run_arm64_job() if job == "arm64" else run_job(job)

    return output_of


@pytest.mark.parametrize(("job", "name"), CHECKS)
def test_job(console, job, name):
    section = console(job).partition(f"=== {name} ")[2].partition("\n=== ")[0]
    assert f"RESULT ok {name}" in section, f"{section}\nThe whole output is in {MACHINE}/{job}-job-*.log"
