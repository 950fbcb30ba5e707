"""A private Docker daemon for tests, with its own data, sockets and containerd, and no bridge.

    with PrivateDockerd.temporary() as dockerd:
        dockerd.import_busybox()
        driver = build({"endpoint": dockerd.endpoint, "node_name": "n"})

Requires root and `dockerd`. The machine's own daemon is never affected.

Inside `private_network()` the daemon has Docker's default firewall options, as users' daemons do, so it sets the
FORWARD policy to DROP when it enables forwarding. Anywhere else it leaves the firewall alone.
"""

import io
import os
import shutil
import signal
import subprocess
import tarfile
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from windlass.files import staging_directory
from windlass.plugin.hostfs.packages import install_hint
from windlass.testing.netns import is_private_network

BUSYBOX_PATHS = ("/bin/busybox", "/usr/bin/busybox")
START_SECONDS = 60.0
NO_FIREWALL = ("--iptables=false", "--ip6tables=false", "--ip-forward=false")
APPLETS = (
    "sh",
    "sleep",
    "cat",
    "echo",
    "httpd",
    "ls",
    "true",
    "false",
    "wget",
    "nc",
    "id",
    "ip",
    "ping",
    "env",
    "seq",
    "tar",
    "test",
)


def busybox_path() -> Path | None:
    """Return this machine's static busybox (Debian package busybox-static), or None."""
    return next((Path(p) for p in BUSYBOX_PATHS if Path(p).is_file()), None)


def busybox_layer() -> bytes:
    """Return a tar of a root file system with busybox and its applets. Raises FileNotFoundError."""
    binary = busybox_path()
    if binary is None:
        raise FileNotFoundError(f"no busybox on this machine: {install_hint('busybox-static')}")
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name in ("bin", "etc", "tmp", "proc", "sys", "dev"):
            folder = tarfile.TarInfo(name)
            folder.type = tarfile.DIRTYPE
            folder.mode = 0o1777 if name == "tmp" else 0o755
            tar.addfile(folder)
        program = binary.read_bytes()
        info = tarfile.TarInfo("bin/busybox")
        info.size = len(program)
        info.mode = 0o755
        tar.addfile(info, io.BytesIO(program))
        for applet in APPLETS:
            link = tarfile.TarInfo(f"bin/{applet}")
            link.type = tarfile.SYMTYPE
            link.linkname = "busybox"
            tar.addfile(link)
        passwd = b"root:x:0:0:root:/:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n"
        users = tarfile.TarInfo("etc/passwd")
        users.size = len(passwd)
        tar.addfile(users, io.BytesIO(passwd))
    return out.getvalue()


@dataclass(slots=True)
class PrivateDockerd:
    """A daemon under `root`, which should be a short path: socket names are limited to 107 bytes.

    With `separate_containerd`, containerd runs as an independent process, as it does under a service manager, and
    containers survive a restart of the daemon. Otherwise the daemon starts a containerd that exits with it. `options`
    are additional arguments for dockerd.
    """

    root: Path
    separate_containerd: bool = False
    options: Sequence[str] = ()
    process: subprocess.Popen[bytes] | None = field(default=None)
    containerd: subprocess.Popen[bytes] | None = field(default=None)

    @property
    def socket(self) -> Path:
        """The path of the daemon's socket."""
        return self.root / "docker.sock"

    @property
    def endpoint(self) -> str:
        """Return the address for a client, `unix://...`."""
        return f"unix://{self.socket}"

    @property
    def log(self) -> Path:
        """The path of the daemon's log."""
        return self.root / "dockerd.log"

    @classmethod
    @contextmanager
    def temporary(cls, *, separate_containerd: bool = False, options: Sequence[str] = ()) -> Iterator[PrivateDockerd]:
        """Run a daemon for the duration of the context, and clean up afterwards."""
        root = Path(tempfile.mkdtemp(prefix="wd-", dir=staging_directory()))
        daemon = cls(root, separate_containerd, options)
        try:
            daemon.start()
            yield daemon
        finally:
            daemon.remove_containers()
            daemon.stop()
            shutil.rmtree(root, ignore_errors=True)

    def start(self) -> None:
        """Start the daemon and wait until it responds. Raises RuntimeError with the end of its log."""
        self.root.mkdir(parents=True, exist_ok=True)
        arguments = [
            "dockerd",
            f"--data-root={self.root}/data",
            f"--exec-root={self.root}/exec",
            f"--pidfile={self.root}/docker.pid",
            f"--host={self.endpoint}",
            "--bridge=none",
            *(() if is_private_network() else NO_FIREWALL),
            *self.options,
        ]
        if self.separate_containerd:
            arguments.append(f"--containerd={self._start_containerd()}")
        # On the system bus it would find the machine's firewalld, and add its rules there.
        environment = {**os.environ, "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={self.root}/no-bus"}
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(arguments, stdout=log, stderr=log, env=environment, start_new_session=True)  # noqa: S603
        deadline = time.monotonic() + START_SECONDS
        while not self.answers():
            if self.process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"dockerd did not start: {self.log.read_text()[-2000:]}")
            time.sleep(0.05)

    def _start_containerd(self) -> Path:
        """Start containerd unless it is running, and return its socket. Raises RuntimeError."""
        home = self.root / "containerd"
        home.mkdir(exist_ok=True)
        address = home / "containerd.sock"
        if self.containerd is not None and self.containerd.poll() is None:
            return address
        address.unlink(missing_ok=True)
        config = home / "config.toml"
        config.write_text(
            f'version = 2\nroot = "{home}/root"\nstate = "{home}/state"\n'
            f'disabled_plugins = ["io.containerd.grpc.v1.cri"]\n[grpc]\naddress = "{address}"\n'
        )
        with self.log.open("ab") as log:
            command = ["containerd", "--config", str(config)]
            self.containerd = subprocess.Popen(command, stdout=log, stderr=log, start_new_session=True)  # noqa: S603
        deadline = time.monotonic() + START_SECONDS
        while not address.exists():
            if self.containerd.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError(f"containerd did not start: {self.log.read_text()[-2000:]}")
            time.sleep(0.05)
        return address

    def _docker(self, *arguments: str, stdin: bytes | None = None) -> subprocess.CompletedProcess[bytes]:
        command = ["docker", "-H", self.endpoint, *arguments]
        return subprocess.run(command, input=stdin, capture_output=True, check=False, timeout=60)  # noqa: S603

    def answers(self) -> bool:
        """Return whether the daemon responds."""
        return self.socket.exists() and self._docker("version").returncode == 0

    def docker(self, *arguments: str) -> str:
        """Run `docker` against this daemon and return what it prints. Raises RuntimeError."""
        done = self._docker(*arguments)
        if done.returncode != 0:
            raise RuntimeError(f"docker {' '.join(arguments)}: {done.stderr.decode()}")
        return done.stdout.decode()

    def import_busybox(self, image: str = "busybox:local") -> None:
        """Import this machine's static busybox as an image. Raises RuntimeError."""
        done = self._docker("import", "--change", 'CMD ["sh"]', "-", image, stdin=busybox_layer())
        if done.returncode != 0:
            raise RuntimeError(f"docker import: {done.stderr.decode()}")

    def remove_containers(self) -> None:
        """Remove every container of this daemon, if it still responds."""
        if self.process is None or self.process.poll() is not None or not self.answers():
            return
        ids = self.docker("ps", "-aq").split()
        if ids:
            self._docker("rm", "-f", *ids)

    def kill(self) -> None:
        """Kill the daemon to simulate a crash. Whether its containers survive depends on the daemon."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def power_off(self) -> None:
        """Simulate a power failure: kill everything, including containers, and discard the state kept in memory."""
        self.kill()
        if self.containerd is not None:
            self.containerd.kill()
            self.containerd.wait()
            self.containerd = None
        for shim in _shims(self.root):
            for pid in (*_children(shim), shim):
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        self._unmount()
        for volatile in ("exec", "containerd/state", "docker.pid"):
            path = self.root / volatile
            if path.is_file():
                path.unlink()
            else:
                shutil.rmtree(path, ignore_errors=True)

    def stop(self) -> None:
        """Stop the daemon and remove its remaining mounts."""
        for process in (self.process, self.containerd):
            if process is not None:
                process.send_signal(signal.SIGTERM)
                try:
                    process.wait(30)
                except subprocess.TimeoutExpired:
                    os.killpg(process.pid, signal.SIGKILL)
                    process.wait()
        self.process = self.containerd = None
        self._unmount()

    def _unmount(self) -> None:
        mounts = [line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()]
        # Reverse order unmounts nested mounts before their parents.
        for mount in sorted((m for m in mounts if m.startswith(f"{self.root}/")), reverse=True):
            subprocess.run(["umount", "-l", mount], check=False, capture_output=True)  # noqa: S603, S607


def _shims(root: Path) -> list[int]:
    """Return the shim processes of the containers of the daemon under `root`."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            words = path.read_bytes().split(b"\0")
            if b"containerd-shim" in words[0] and any(os.fsencode(f"{root}/") in word for word in words):
                found.append(int(path.parent.name))
    return found


def _children(pid: int) -> list[int]:
    with suppress(OSError):
        return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]
    return []
