"""Debian 13 as a root file system in namespaces, with the defaults of current distributions and of Docker 29.

Docker uses the containerd image store, /tmp is a small tmpfs, and every process starts with a soft limit of 1,024 open
files. The machine shares the kernel, the cgroups and the tests' private network. It has no systemd.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import sysconfig
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import patch

from uv import find_uv_bin

from tests.support.machine_state import REAL_ENVIRONMENT
from tests.support.repository import ROOT
from tests.support.waiting import wait_until
from windlass_images.building.indexes import index_variables

HERE = Path(__file__).parent
SUITE = "trixie"
PYTHON = Path(sys._base_executable).resolve()
CLONE = "root/windlass"
SOURCES = (
    "core",
    "hostagent",
    "plugins",
    "examples",
    "pyproject.toml",
    "setup.py",
    "constraints.txt",
    "README.md",
    "LICENSE",
)
TMP_BYTES = 1 << 20
COMMAND_SECONDS = 400
LIMITED = ("prlimit", "--nofile=1024:")
ENVIRONMENT = {"PATH": f"/{CLONE}/.venv/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8"}
FILES = {
    "etc/docker/daemon.json": json.dumps({"features": {"containerd-snapshotter": True}}),
    "etc/hosts": "127.0.0.1 localhost debian\n",
    "etc/machine-id": f"{13:032}\n",
    "etc/resolv.conf": "nameserver 127.0.0.1\n",  # nothing listens there, so a pull from the internet fails at once
}


def debian_mirror():
    """Return the mirror of Debian that this machine uses, or ''."""
    if os.environ.get("DEBIAN_MIRROR"):
        return os.environ["DEBIAN_MIRROR"]
    release = platform.freedesktop_os_release()
    if release["ID"] != "debian":
        return ""
    # The label is known only after `apt-get update`. Other vendors use the release's name too, but not that of its updates.
    updates = f"Release: {release['VERSION_CODENAME']}-updates"
    return _first_source("Label: Debian") or _first_source("--no-release-info", updates)


def _first_source(*filters):
    command = ["apt-get", "indextargets", "--format=$(REPO_URI)", *filters]
    return subprocess.check_output(command, text=True).partition("\n")[0]


def unpack_debian(root, mirror, outside):
    subprocess.run([*outside, HERE / "build-root.sh", SUITE, mirror, root], env=REAL_ENVIRONMENT, check=True)


def copy_python(root):
    """Copy the tests' Python to the same path, with the libraries that Debian lacks. Debian's own is too old."""
    library = Path(sysconfig.get_path("stdlib"))
    unused = shutil.ignore_patterns("site-packages", "test", "config-*", "idlelib", "*.opt-?.pyc")
    shutil.copytree(library, root / library.relative_to("/"), ignore=unused)
    linked = subprocess.check_output(["ldd", PYTHON, *library.glob("lib-dynload/*.so")], text=True)
    for name in {str(PYTHON), *re.findall(r"=> (/\S+)", linked)}:
        copy = root / os.path.normpath(name).lstrip("/")
        if not os.path.lexists(copy):
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(name, copy)


def install_windlass(root, outside):
    """Install the working tree for the copied Python. uv runs out here, where the index's settings and CAs are."""
    clone = root / CLONE
    clone.mkdir()
    for name in SOURCES:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, clone / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(ROOT / name, clone)
    create = ["chroot", root, PYTHON, "-m", "venv", "--without-pip", f"/{CLONE}/.venv"]
    subprocess.run(create, env=ENVIRONMENT, check=True)
    with patch.dict(os.environ, REAL_ENVIRONMENT, clear=True):
        variables = REAL_ENVIRONMENT | index_variables()
    packages = clone / f".venv/lib/python{sysconfig.get_python_version()}/site-packages"
    options = [f"--python={sys.executable}", f"--target={packages}"]
    command = [*outside, find_uv_bin(), "pip", "install", "--quiet", *options, "--constraint=constraints.txt", clone]
    subprocess.run(command, env=variables, cwd=ROOT, check=True)
    script = clone / ".venv/bin/windlass"
    script.write_text(f"#!/{CLONE}/.venv/bin/python\n" + (packages / "bin/windlass").read_text())
    script.chmod(0o755)


@dataclass(frozen=True)
class Machine:
    """A running machine. `pid` is that of its first process."""

    root: Path
    pid: int

    def write(self, files):
        for name, content in files.items():
            write_file(self.root / name, content)

    def attempt(self, script):
        """Run a script as root in the clone. Its errors are in the result's `stdout` too."""
        enter = ["nsenter", f"--target={self.pid}", "--mount", "--pid", "--ipc", "--uts"]
        return subprocess.run(
            [*LIMITED, *enter, "bash", "-euo", "pipefail", "-c", f"cd /{CLONE}\n{script}"],
            env=ENVIRONMENT,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )

    def run(self, script):
        """Return the output of a script that must succeed."""
        done = self.attempt(script)
        assert done.returncode == 0, f"exit status {done.returncode} of\n{script}\n{done.stdout}"
        return done.stdout

    def error_of(self, script):
        """Return the output of a script that must fail."""
        done = self.attempt(script)
        assert done.returncode != 0, f"no error from\n{script}\n{done.stdout}"
        return done.stdout

    def wait_for(self, script, text):
        """Repeat a script until it prints a text, and return that output."""
        outputs = []

        def has_printed():
            outputs.append(self.attempt(script).stdout)
            return text in outputs[-1]

        wait_until(has_printed, interval=1, details=lambda: f"$ {script}\n{outputs[-1]}")
        return outputs[-1]


def write_file(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)


@contextmanager
def booted(root):
    """Run the machine until the block ends, or until this process dies."""
    for name, content in FILES.items():
        write_file(root / name, content)
    unshare = ["unshare", "--mount", "--pid", "--ipc", "--uts", "--kill-child"]
    command = [*LIMITED, *unshare, HERE / "boot.sh", root, str(TMP_BYTES)]
    with subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline() == b"started\n"
        machine = Machine(root, int(Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text()))
        machine.wait_for("docker info || tail /var/log/dockerd.log", "driver-type: io.containerd.snapshotter.v1")
        try:
            yield machine
        finally:
            machine.attempt("windlass down --purge --force --grace=0")  # the pods' cgroups would outlast the namespaces
