"""The shortcuts for small files on WebDAV, with a server in memory that can misbehave."""

import errno
import json
from http.server import ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import unquote, urlsplit

import pytest

from tests.support.threaded_servers import QuietHandler, in_thread
from windlass_storage.remote.filesystem.server import Server, Version
from windlass_storage.remote.filesystem.webdav import ACCESS, SHORTCUT_BYTES, Access, WebDav
from windlass_storage.remote.rclone.direct_access import direct_access
from windlass_storage.remote.share import parse_address

MODIFIED = "Thu, 01 Jan 1970 00:00:07 GMT"
MTIME_NS = 7 * 10**9
DIRECTORY = object()


class Handler(QuietHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        share = self.server
        path = path_of(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        share.log.append(self.command)
        share.clients.add(self.client_address)
        if self.command in share.failures:
            self.reply(share.failures[self.command])
        elif self.command == "PUT":
            share.files[path] = body[: share.max_bytes]
            self.reply(201)
        elif path not in share.files:
            self.reply(404)
        elif self.command == "DELETE":
            del share.files[path]
            self.reply(204)
        elif self.command == "MOVE":
            self.move(path, path_of(self.headers["Destination"]))
        else:
            content = share.files[path]
            self.close_connection = share.cuts_downloads
            sent = content[:-1] if share.cuts_downloads else content
            self.reply(200, sent, {"Last-Modified": MODIFIED, "Content-Length": len(content)})

    def move(self, path, target):
        share = self.server
        exists = target in share.files
        if exists and share.obeys_overwrite and self.headers["Overwrite"] == "F":
            self.reply(412)
            return
        share.files[target] = share.files.pop(path)
        if share.loses_response:
            self.close_connection = True
        else:
            self.reply(204 if exists else 201)

    do_GET = do_HEAD = do_PUT = do_MOVE = do_DELETE = serve  # noqa: N815


def path_of(url):
    return unquote(urlsplit(url).path).removeprefix("/volume/")


class Share(ThreadingHTTPServer):
    """`log` has the verbs of the shortcuts. It is also the mount's rclone, whose methods are in `calls`."""

    def __init__(self, directory):
        super().__init__(("127.0.0.1", 0), Handler)
        self.files = {}
        self.log = []
        self.clients = set()
        self.failures = {}
        self.max_bytes = None
        self.obeys_overwrite = True
        self.loses_response = False
        self.cuts_downloads = False
        self.calls = []
        self.directory = directory
        self.settings = SimpleNamespace(scheme="webdav", revision="first")
        access = Access(f"http://127.0.0.1:{self.server_port}/volume", "", "first")
        (directory / ACCESS).write_text(json.dumps(access._asdict()))
        self.mount = Server(self, "owner")

    def call(self, method, remote="", **parameters):
        self.calls.append(method)
        found = self.files.get(remote)
        match method:
            case "operations/stat":
                return {"item": {"Size": len(found), "ModTime": ""} if isinstance(found, bytes) else None}
            case "operations/list" | "operations/deletefile" if found is None:
                raise FileNotFoundError(errno.ENOENT, "not found")
            case "operations/list":  # `rclone serve` also lists a file
                return {"list": []}
            case "operations/deletefile":
                del self.files[remote]
            case "operations/copyfile":
                self.files[parameters["dstRemote"]] = Path(parameters["srcFs"], parameters["srcRemote"]).read_bytes()
            case "operations/movefile":
                self.files[parameters["dstRemote"]] = self.files.pop(parameters["srcRemote"])
        return {}

    def upload(self, name, content=b"whole", *, is_new=True):
        local = self.directory / "local"
        local.write_bytes(content)
        self.mount.upload(str(local), name, is_new=is_new, on_deleted=lambda: None)

    def after_first_upload(self):
        """Have the mount try the server."""
        self.upload("first")
        self.files.clear()
        self.log.clear()


@pytest.fixture
def share(tmp_path):
    with in_thread(Share(tmp_path)) as started:
        yield started


@pytest.mark.parametrize("content", [b"", b"x" * SHORTCUT_BYTES], ids=len)
def test_new_file_takes_three_requests_and_a_read_one(share, content):
    share.after_first_upload()
    name = "ü 100%?#"
    share.upload(name, content)
    assert share.files == {f"data/{name}": content}
    assert share.mount.read_if_small(name, Version(len(content), MTIME_NS)) == content
    assert share.log == ["PUT", "HEAD", "MOVE", "GET"]
    assert share.calls == []
    assert len(share.clients) == 1


def test_trial_leaves_nothing(share):
    share.upload("file")
    assert share.files == {"data/file": b"whole"}


@pytest.mark.parametrize(
    "upload",
    [
        {"name": "file", "is_new": False},
        {"name": "file", "content": b"x" * (SHORTCUT_BYTES + 1)},
        {"name": "a\tb"},
        {"name": "a\\b"},
        {"name": "a\N{FULLWIDTH SOLIDUS}b"},
    ],
)
def test_other_uploads_are_left_to_rclone(share, upload):
    share.upload(**upload)
    assert list(share.files) == [f"data/{upload['name']}"]
    assert share.log == []


@pytest.mark.parametrize("verb", ["PUT", "HEAD", "MOVE"])
@pytest.mark.parametrize("status", [302, 401, 507])
def test_rclone_repeats_a_failed_upload_and_takes_the_next(share, verb, status):
    share.after_first_upload()
    share.failures[verb] = status
    share.upload("one")
    assert share.log[-1] == verb
    share.log.clear()
    share.upload("two")
    assert share.log == []
    assert share.files == {"data/one": b"whole", "data/two": b"whole"}


def test_missing_directory_does_not_end_the_shortcuts(share):
    share.failures["PUT"] = 409
    share.upload("one")
    share.failures.clear()
    share.calls.clear()
    share.upload("two")
    assert share.calls == []


def test_part_of_a_file_never_gets_its_name(share):
    share.after_first_upload()
    share.max_bytes = 2
    share.upload("file")
    assert "MOVE" not in share.log
    assert share.files == {"data/file": b"whole"}


def test_move_without_a_response_is_no_conflict(share):
    share.after_first_upload()
    share.loses_response = True
    share.upload("file")
    assert share.files == {"data/file": b"whole"}


@pytest.mark.parametrize("obeys_overwrite", [True, False])
def test_directory_is_never_replaced(share, obeys_overwrite):
    share.obeys_overwrite = obeys_overwrite
    share.files["data/name"] = DIRECTORY
    for _ in range(2):
        share.log.clear()
        with pytest.raises(IsADirectoryError):
            share.upload("name")
        assert share.files["data/name"] is DIRECTORY
    assert bool(share.log) == obeys_overwrite


@pytest.mark.parametrize(
    ("name", "version"),
    [
        ("missing", Version(0, MTIME_NS)),
        ("file", Version(4, MTIME_NS)),
        ("file", Version(5, 0)),
        ("large", Version(SHORTCUT_BYTES, MTIME_NS)),
    ],
)
def test_other_version_is_not_read(share, name, version):
    share.files = {"data/file": b"whole", "data/large": bytes(SHORTCUT_BYTES + 1)}
    assert share.mount.read_if_small(name, version) is None
    assert share.mount.read_if_small("file", Version(5, MTIME_NS)) == b"whole"


def test_large_file_is_not_requested(share):
    assert share.mount.read_if_small("file", Version(SHORTCUT_BYTES + 1, MTIME_NS)) is None
    assert share.log == []


@pytest.mark.parametrize("size", [4, 5])
def test_cut_download_is_not_used(share, size):
    share.files["data/file"] = b"whole"
    share.cuts_downloads = True
    assert share.mount.read_if_small("file", Version(size, MTIME_NS)) is None


def test_former_server_gets_no_request(share):
    share.after_first_upload()
    share.settings.revision = "second"
    share.upload("file")
    assert share.log == []


def test_password_for_tls_is_never_sent_without_it(share):
    webdav = WebDav(Access(f"https://127.0.0.1:{share.server_port}/volume", "Basic YXBwOndvcmQ=", "first"))
    assert webdav.read("data/file", 0, MTIME_NS) is None
    assert share.log == []


class TestAccess:
    @pytest.fixture(autouse=True)
    def without_proxy(self, monkeypatch):
        for name in ("HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"):
            monkeypatch.delenv(name, raising=False)

    def access(self, url, secret):
        return direct_access(parse_address(url), secret, "ours/pvc-1", "first")

    def test_password(self):
        access = self.access("webdavs://app@[::1]:8443/a%20b/", {"pass": "word"})
        assert access == Access("https://[::1]:8443/a%20b/ours/pvc-1", "Basic YXBwOndvcmQ=", "first")

    def test_anonymous(self):
        assert self.access("webdav://localhost/", {}) == Access("http://localhost/ours/pvc-1", "", "first")

    @pytest.mark.parametrize("option", ["bearer_token", "vendor", "headers", "url", "encoding"])
    def test_option_needs_rclone(self, option):
        assert self.access("webdav://app@localhost", {"pass": "word", option: "value"}) is None

    def test_other_protocol_needs_rclone(self):
        assert self.access("sftp://app@localhost", {"pass": "word"}) is None

    def test_proxy_needs_rclone(self, monkeypatch):
        monkeypatch.setenv("https_proxy", "http://localhost:3128")
        assert self.access("webdavs://localhost", {}) is None
