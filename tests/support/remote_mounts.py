"""One volume on S3, SFTP or WebDAV, mounted by several nodes without an agent."""

from contextlib import contextmanager
from pathlib import Path

from tests.support.bucket import serving_bucket
from tests.support.remote_storage import PASSWORD, RcloneServer, cleaned_up, mounted_share
from tests.support.sites import shell
from tests.support.waiting import wait_until
from windlass_storage.remote.filesystem.server import DIRECTORY_MARKER
from windlass_storage.remote.rclone.mounts import RcloneService
from windlass_storage.remote.service import Staging
from windlass_storage.remote.share import Share

DATA = "ours/pvc-1/data"


class Mount:
    """A node's mount of the volume."""

    def __init__(self, volume, name, *, is_exclusive=False):
        self.directory = volume.directory / name
        self.path = self.directory / "staging"
        share = Share(volume.url, "id", "ours")
        self.service = RcloneService(share, self.directory, name, frozenset(volume.secret.items()))
        self.staging = Staging("pvc-1", str(self.path), is_exclusive)

    def __truediv__(self, name):
        return self.path / name

    def start(self):
        self.service.stage(self.staging)
        return self

    def crash(self):
        self.service.abort(self.staging)

    def unsent(self):
        return self.service.unsent_writes(self.staging)

    def wait_for_uploads(self):
        wait_until(lambda: not self.service.describe_unsent(self.staging), 90)

    def set_aside(self):
        """Return the files that were set aside, with their contents."""
        found = (path for path in self.directory.glob("unsent/pvc-1/*/**/*") if path.is_file())
        return {"/".join(path.relative_to(self.directory).parts[3:]): path.read_bytes() for path in found}


class Volume:
    """A subclass has the server. `files` returns what that has in the volume."""

    def __init__(self, directory, url, secret):
        self.directory = directory
        self.url = url
        self.secret = secret
        service = Mount(self, "admin").service
        service.call("mark")
        service.call("create", "pvc-1", 1)

    def mount(self, name="node1", *, is_exclusive=False):
        return Mount(self, name, is_exclusive=is_exclusive).start()


class InBucket(Volume):
    def __init__(self, directory, bucket):
        super().__init__(directory, bucket.url, bucket.secret)
        self.bucket = bucket

    def files(self):
        objects = self.bucket.objects.items()
        files = {key: content for key, content in objects if not key.endswith(f"/{DIRECTORY_MARKER}")}
        return {key.removeprefix(f"{DATA}/"): content for key, content in files.items() if key.startswith(f"{DATA}/")}

    def fill(self):
        self.bucket.is_full = True

    def make_room(self):
        self.bucket.is_full = False


class OnServer(Volume):
    def __init__(self, directory, server):
        secret = {"pass": PASSWORD}
        if server.protocol == "sftp":
            secret["known_hosts_file"] = server.known_hosts
        super().__init__(directory, server.url, secret)
        self.server = server
        self.data = server.root / DATA

    def files(self):
        return files_in(self.data)

    def fill(self):
        shell("sh", "-c", 'cat /dev/zero >"$0" || true', self.server.root / "ballast")

    def make_room(self):
        (self.server.root / "ballast").unlink()


def files_in(directory):
    return {str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


@contextmanager
def remote_volume(kind, directory: Path):
    with cleaned_up(directory):
        if kind == "s3":
            with serving_bucket() as bucket:
                yield InBucket(directory, bucket)
        else:
            with RcloneServer(mounted_share(directory / "served"), kind) as server:
                yield OnServer(directory, server)
