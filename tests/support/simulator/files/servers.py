"""Real storage servers that can be full or hang. The test reads their files without rclone's client."""

import json
import signal
import subprocess
import urllib.parse
import urllib.request
import xml.etree.ElementTree as ET
from contextlib import contextmanager, suppress

from tests.support.remote_storage import PASSWORD, RcloneServer, mounted_share
from tests.support.repository import ROOT
from tests.support.sites import PUBLIC, shell
from tests.support.waiting import is_listening, wait_until
from windlass_storage.remote.filesystem.server import DIRECTORY_MARKER

ADDRESS = f"{PUBLIC}.2"
"""The test's own address on the simulated internet."""
DISK_BYTES = 64 << 20
PROGRAMS = ROOT / "build/simulation/bin"
"""`.ci/setup sequences` installs SeaweedFS, Garage and the newest rclone here."""


class Directory:
    """The storage of a class that is a directory of the test."""

    keeps_empty_directories = True

    def __init__(self, root):
        self.root = root

    def files(self, prefix):
        top = self.root / prefix
        found = {}
        for path in top.rglob("*"):
            with suppress(FileNotFoundError, IsADirectoryError):  # a node may be repeating an upload
                found[str(path.relative_to(top))] = path.read_text()
        return found

    def directories(self, prefix):
        top = self.root / prefix
        return {str(path.relative_to(top)) for path in top.rglob("*") if path.is_dir()}


@contextmanager
def small_disk(path, size_bytes=DISK_BYTES):
    mounted_share(path, size_bytes)
    try:
        yield path
    finally:
        shell("umount", "--lazy", path)


class WebDav(Directory):
    password = PASSWORD

    def __init__(self, server):
        super().__init__(server.root)
        self.process = server.process
        self.arguments = (f"{server.url}/",)

    @contextmanager
    def full(self):
        """A removal frees some space, so a few writes still succeed."""
        filler = self.root / "filler"
        with suppress(OSError), filler.open("wb", buffering=0) as file:
            while True:
                file.write(bytes(1 << 20))
        try:
            yield
        finally:
            filler.unlink()


@contextmanager
def webdav(root, size_bytes=DISK_BYTES):
    with small_disk(root / "served", size_bytes) as served, RcloneServer(served, host=ADDRESS) as server:
        yield WebDav(server)


class SeaweedFs:
    keeps_empty_directories = False
    """It does, but the model cannot predict them: the other node is shown a removed one for a minute."""
    password = "test-secret-key"
    key_id = "test-key-id"
    bucket = "volumes"
    port = 8333

    def __init__(self, process, address):
        self.process = process
        self.address = address
        self.endpoint = f"http://{address}:{self.port}"
        self.arguments = (f"s3://{self.bucket}", f"--endpoint={self.endpoint}", f"--access-key-id={self.key_id}")
        self._contents = {}

    def administer(self, command):
        shell(PROGRAMS / "weed", "shell", f"-master={self.address}:9333", text=command)

    def _get(self, path):
        with urllib.request.urlopen(f"{self.endpoint}/{self.bucket}{path}", timeout=60) as response:
            return response.read().decode()

    def files(self, prefix):
        listing = ET.fromstring(self._get(f"?list-type=2&prefix={prefix}/"))
        found = {}
        for item in listing.iterfind("{*}Contents"):
            key = item.findtext("{*}Key")
            if not key.endswith(("/", f"/{DIRECTORY_MARKER}")):
                found[key.removeprefix(f"{prefix}/")] = self._content(key, item.findtext("{*}ETag"))
        return found

    def _content(self, key, checksum):
        if (key, checksum) not in self._contents:
            self._contents[key, checksum] = self._get(f"/{urllib.parse.quote(key)}")
        return self._contents[key, checksum]

    def directories(self, _prefix):
        return None

    @contextmanager
    def full(self):
        """This is how SeaweedFS enforces a bucket's quota. Uploads and copies fail, and deletions succeed."""
        configure = f"fs.configure -locationPrefix=/buckets/{self.bucket}/ -apply"
        self.administer(f"{configure} -readOnly")
        try:
            yield
        finally:
            self.administer(f"{configure} -delete")


@contextmanager
def seaweedfs(root, address=ADDRESS):
    folder = root / "seaweedfs"
    folder.mkdir()
    credentials = [{"accessKey": SeaweedFs.key_id, "secretKey": SeaweedFs.password}]
    identities = [
        {"name": "windlass", "credentials": credentials, "actions": ["Admin", "Read", "Write", "List"]},
        {"name": "anonymous", "actions": ["Read", "List"]},  # so that the test need not sign its requests
    ]
    (folder / "s3.json").write_text(json.dumps({"identities": identities}))
    options = (
        f"-ip={address} -ip.bind={address} -master.telemetry=false -dir=. -master.volumeSizeLimitMB=64 -volume.max=50 "
        f"-filer.localSocket=filer.socket -s3 -s3.localSocket=s3.socket -s3.config=s3.json -s3.port={SeaweedFs.port} "
        "-s3.port.iceberg=0"
    )
    command = [PROGRAMS / "weed", "server", *options.split()]
    with (
        (root / "seaweedfs.log").open("w") as log,
        subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process,
    ):
        try:
            wait_until(lambda: is_listening(SeaweedFs.port, address))
            server = SeaweedFs(process, address)
            server.administer(f"s3.bucket.create -name {server.bucket}")
            yield server
        finally:
            process.kill()


@contextmanager
def hanging(server):
    """The kernel still accepts connections and data for the server, which handles them afterwards."""
    server.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        server.process.send_signal(signal.SIGCONT)


SERVERS = {"webdav": webdav, "seaweedfs": seaweedfs}
