"""A bucket whose listings lag behind its deletions, as those of Garage do."""

from types import SimpleNamespace

import pytest

from windlass_storage.remote.filesystem.server import Server
from windlass_storage.remote.worker.layout import DATA


class LaggingBucket:
    """A remote control. `listed` never loses a key."""

    settings = SimpleNamespace(scheme="s3")
    directory = ""

    def __init__(self):
        self.stored = set()
        self.listed = set()
        self.lookups = 0

    def put(self, *paths):
        for keys in (self.stored, self.listed):
            keys.update(f"{DATA}/{path}" for path in paths)

    def call(self, method, remote="", **parameters):
        match method:
            case "operations/list":
                keys = [key for key in self.listed if key.rpartition("/")[0] == remote]
                items = [{"Path": key, "Name": key.rpartition("/")[2], "IsDir": False, "Size": 0} for key in keys]
                return {"list": items}
            case "operations/stat":
                self.lookups += 1
                return {"item": {"Size": 0, "ModTime": ""} if remote in self.stored else None}
            case "operations/deletefile":
                self.stored.remove(remote)
            case "operations/movefile":
                self.stored.remove(parameters["srcRemote"])
                self.put(parameters["dstRemote"].removeprefix(f"{DATA}/"))
        return {}


@pytest.fixture
def bucket():
    return LaggingBucket()


@pytest.fixture
def server(bucket):
    return Server(bucket, "owner")


@pytest.mark.parametrize("directory", ["", "folder/"])
def test_deleted_and_renamed_files_are_not_listed(bucket, server, directory):
    bucket.put(*(directory + name for name in ("deleted", "old", "kept")))
    server.remove_file(f"{directory}deleted")
    server.move_file(f"{directory}old", f"{directory}new")
    for _ in range(2):
        assert server.list(directory.rstrip("/")).keys() == {"new", "kept"}


def test_a_file_that_exists_again_is_listed_and_looked_up_once(bucket, server):
    bucket.put("file", "other", "folder/file")
    server.remove_file("file")
    bucket.put("file")
    assert server.list("folder").keys() == {"file"}
    assert bucket.lookups == 0
    for _ in range(2):
        assert server.list("").keys() == {"file", "other"}
    assert bucket.lookups == 1


def test_a_directory_whose_listed_files_are_deleted_has_none(bucket, server):
    bucket.put("folder/one", "folder/two")
    server.remove_file("folder/one")
    assert server.has_files("folder")
    server.remove_file("folder/two")
    assert not server.has_files("folder")


def test_a_name_that_cannot_be_looked_up_counts_as_a_file(bucket, server):
    bucket.listed.add(f"{DATA}/folder/\ufffd")
    assert server.has_files("folder")
