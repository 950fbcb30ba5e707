"""The trial of `windlass storage add` against real servers. docs/reference/storage.md has the table."""

import os
import subprocess
from functools import partial

import pytest

from tests.support import storage_servers as servers
from tests.support.remote_mounts import Volume
from tests.support.remote_storage import cleaned_up
from tests.support.simulator.files.servers import PROGRAMS
from windlass_storage.remote.rclone.files import RcloneFiles
from windlass_storage.remote.rclone.trial import try_server
from windlass_storage.remote.share import parse_address
from windlass_storage.remote.worker.layout import ShareError

pytestmark = [pytest.mark.release, pytest.mark.root, pytest.mark.rclone, pytest.mark.nginx, pytest.mark.git]
ACCEPTED = {
    "apache": partial(servers.apache, settings=servers.APACHE_FIXES),
    "rclone": servers.rclone,
    "garage": servers.garage,
    "seaweedfs": servers.seaweed,
}
REJECTED = {
    "apache": (servers.apache, ["DirectoryIndex disabled", "FilesMatch", "RemoveHandler var"]),
    "apache-without-ranges": (partial(servers.apache, settings=f"{servers.APACHE_FIXES}MaxRanges none"), ["MaxRanges"]),
    "nginx": (partial(servers.nginx, has_extension=False), ["rejects PROPFIND"]),
    "nginx-dav-ext": (partial(servers.nginx, has_extension=True), ["client_max_body_size", "dot files"]),
}


@pytest.fixture(params=["debian", "newest"], autouse=True)
def rclone(request, monkeypatch):
    assert (PROGRAMS / "garage").exists(), "run `.ci/setup sequences`"
    if request.param == "newest":
        monkeypatch.setenv("PATH", f"{PROGRAMS}:{os.environ['PATH']}")


@pytest.mark.parametrize("name", ACCEPTED)
def test_trial_passes_and_leaves_nothing(name, tmp_path):
    with ACCEPTED[name](tmp_path) as (url, secret):
        try_server(tmp_path, parse_address(url), secret)
        assert RcloneFiles(tmp_path, parse_address(url), secret).names("") == []


@pytest.mark.parametrize("name", ["garage", "seaweedfs"])
def test_bucket_keeps_a_repository_after_git_gc(name, tmp_path):
    script = (
        "git init -q --template=; git -c user.name=a -c user.email=a@example.com commit -qm a --allow-empty; git gc -q"
    )
    with ACCEPTED[name](tmp_path) as (url, secret), cleaned_up(tmp_path):
        volume = Volume(tmp_path, url, secret)
        subprocess.run(["sh", "-ec", script], cwd=volume.mount("node1").path, check=True)
        assert subprocess.check_output(["git", "log", "--format=%s"], cwd=volume.mount("node2").path) == b"a\n"


@pytest.mark.parametrize("name", REJECTED)
def test_rejection_names_each_cause(name, tmp_path):
    serving, causes = REJECTED[name]
    with serving(tmp_path) as (url, secret):
        with pytest.raises(ShareError) as raised:
            try_server(tmp_path, parse_address(url), secret)
        message = str(raised.value)
        print(message)
        assert [cause for cause in causes if cause not in message] == []
        if name != "nginx":
            assert RcloneFiles(tmp_path, parse_address(url), secret).names("") == []
