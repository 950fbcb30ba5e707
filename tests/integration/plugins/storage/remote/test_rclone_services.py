"""What a real rclone sends to S3 and WebDAV servers."""

import threading
from base64 import b64encode
from hashlib import md5
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote, urlsplit

import pytest

from tests.support.remote_storage import Node, parameters_of
from windlass import VolumeDriverError
from windlass_storage.remote.rclone.files import RcloneFiles
from windlass_storage.remote.share import DRIVER, parse_address

pytestmark = pytest.mark.rclone
AWKWARD = ["`a`b", "a%(type)sb", '"""a"""b', '"a"', "'a", "#a;b #c", " a ", "a\\", "$HOME", "a\tb\u00a0ü"]


class Bucket(BaseHTTPRequestHandler):
    """Versioned. Like Cloudflare R2, it serves no version by its ID."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def reply(self, code, body=b"", headers=()):
        self.send_response(code)
        for name, value in {"Content-Length": str(len(body)), **dict(headers)}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def serve(self):
        url = urlsplit(self.path)
        query = parse_qs(url.query, keep_blank_values=True)
        key = unquote(url.path).removeprefix("/bucket").lstrip("/")
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        objects = self.server.objects
        self.server.requests.append(self)
        if "versionId" in query or "versions" in query:
            self.reply(501, b"<Error><Code>NotImplemented</Code></Error>")
        elif "versioning" in query:
            self.reply(200, b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
        elif not key:
            self.reply(
                200, self.listing(query.get("prefix", [""])[0], is_recursive=not any(query.get("delimiter", ())))
            )
        elif self.command == "PUT":
            objects[key] = body
            self.reply(200, headers={"ETag": md5(body).hexdigest(), "X-Amz-Version-Id": "7e1"})
        elif self.command == "DELETE":
            objects.pop(key, None)
            self.reply(204)
        elif key in objects:
            headers = {"ETag": md5(objects[key]).hexdigest(), "Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}
            self.reply(200, objects[key], headers)
        else:
            self.reply(404, b"<Error><Code>NoSuchKey</Code></Error>")

    def listing(self, prefix, *, is_recursive):
        rows = set()
        for key, content in self.server.objects.items():
            if not key.startswith(prefix):
                continue
            directory, slash, _ = key.removeprefix(prefix).partition("/")
            if slash and not is_recursive:
                rows.add(f"<CommonPrefixes><Prefix>{prefix}{directory}/</Prefix></CommonPrefixes>")
            else:
                details = f"<Size>{len(content)}</Size><LastModified>2026-01-01T00:00:00Z</LastModified>"
                rows.add(f"<Contents><Key>{key}</Key>{details}</Contents>")
        return f"<ListBucketResult>{''.join(sorted(rows))}</ListBucketResult>".encode()

    do_GET = do_HEAD = do_PUT = do_DELETE = do_PROPFIND = serve  # noqa: N815


@pytest.fixture
def server():
    with ThreadingHTTPServer(("127.0.0.1", 0), Bucket) as server:
        server.objects = {}
        server.requests = []
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def bucket_of(server, directory, **more):
    endpoint = f"http://127.0.0.1:{server.server_port}"
    secret = {"endpoint": endpoint, "provider": "Other", "access_key_id": "id", "secret_access_key": "key"}
    return RcloneFiles(directory, parse_address("s3://bucket/prefix"), secret | more)


def test_upload_succeeds_where_versions_are_not_served(server, tmp_path):
    files = bucket_of(server, tmp_path)
    files.write("file", "text")
    assert files.read("file") == "text"


def test_removal_leaves_the_versions(server, tmp_path):
    server.objects = dict.fromkeys(["prefix/volume/a", "prefix/volume/b/c", "prefix/volume2/a"], b"")
    files = bucket_of(server, tmp_path)
    for _ in range(2):
        files.remove_tree("volume")
    assert list(server.objects) == ["prefix/volume2/a"]
    assert not [request.path for request in server.requests if "version" in request.path]


def test_directory_is_not_taken_for_a_file(server, tmp_path):
    server.objects = dict.fromkeys(["prefix/volume", "prefix/volume/a", "prefix/volume/emptied/"], b"")
    files = bucket_of(server, tmp_path)
    assert files.names("volume") == ["a"]
    files.remove_tree("volume")
    assert files.names("volume") == []


@pytest.mark.parametrize("value", ["`a`b", "a%(type)sb", '"""a"""b', "#a;b #c"])
def test_plain_secret_arrives_unchanged(server, tmp_path, value):
    bucket_of(server, tmp_path, session_token=value).names("")
    assert server.requests[-1].headers["X-Amz-Security-Token"] == value


def test_obscured_password_and_user_arrive_unchanged(server, tmp_path):
    address = parse_address(f"webdav://%60app%60@127.0.0.1:{server.server_port}/missing")
    for password in AWKWARD:
        RcloneFiles(tmp_path, address, {"pass": password}).names("")
        expected = b64encode(f"`app`:{password}".encode()).decode()
        assert server.requests[-1].headers["Authorization"] == f"Basic {expected}"


async def test_no_call_starts_rclone_before_the_secret_is_known(tmp_path, monkeypatch):
    commands = []
    monkeypatch.setattr("windlass_storage.remote.rclone.files.run", lambda *command, **_: commands.append(command))
    node = Node(tmp_path / "node1")
    source = {"driver": DRIVER, "volumeHandle": "pvc-1", "volumeAttributes": parameters_of("s3://private")}
    volume = {"metadata": {"name": "pvc-1"}, "spec": {"csi": source}}
    assert "was not contacted" in await node.condition(volume)
    for call in (node.mount, node.driver.delete_volume, lambda _: node.create("s3://private")):
        with pytest.raises(VolumeDriverError, match="was not contacted"):
            await call(volume)
    await node.driver.node_interrupt_volume(volume, node.staging)
    await node.unmount(volume)
    assert not commands
