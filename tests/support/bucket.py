"""An S3 bucket in memory that records its requests. It is versioned, but like Cloudflare R2 serves no version."""

import re
import subprocess
from contextlib import contextmanager
from hashlib import md5
from http.server import ThreadingHTTPServer
from unittest.mock import patch
from urllib.parse import parse_qs, unquote, urlsplit
from xml.sax.saxutils import escape

from tests.support.threaded_servers import QuietHandler, in_thread

MTIME = "X-Amz-Meta-Mtime"


class _Handler(QuietHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self):
        url = urlsplit(self.path)
        query = parse_qs(url.query, keep_blank_values=True)
        key = _key(url.path)
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        self.server.requests.append(self)
        self.server.log.append((self.command, key))
        if "versionId" in query or "versions" in query:
            self.reply(501, b"<Error><Code>NotImplemented</Code></Error>")
        elif "versioning" in query:
            self.reply(200, b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
        elif not key:
            self.server.before_listing()
            prefix = query.get("prefix", [""])[0]
            self.reply(200, self.listing(prefix, is_recursive=not any(query.get("delimiter", ()))))
        elif self.command == "PUT":
            self.put(key, body)
        elif self.command == "DELETE":
            self.server.objects.pop(key, None)
            self.reply(204)
        elif key in self.server.objects:
            self.get(key)
        else:
            self.reply(404, b"<Error><Code>NoSuchKey</Code></Error>")

    def put(self, key, body):
        if self.server.is_full:
            self.reply(403, b"<Error><Code>QuotaExceeded</Code></Error>")
            return
        source = _key(self.headers.get("X-Amz-Copy-Source", ""))
        content = self.server.objects[source] if source else body
        self.server.objects[key] = content
        self.server.mtimes[key] = self.headers.get(MTIME) or self.server.mtimes.get(source)
        tag = md5(content).hexdigest()
        result = f"<CopyObjectResult><ETag>{tag}</ETag></CopyObjectResult>" if source else ""
        self.reply(200, result.encode(), {"ETag": tag, "X-Amz-Version-Id": "7e1"})

    def get(self, key):
        content = self.server.objects[key]
        headers = {"ETag": md5(content).hexdigest(), "Last-Modified": "Thu, 01 Jan 2026 00:00:00 GMT"}
        if self.server.mtimes.get(key):
            headers[MTIME] = self.server.mtimes[key]
        wanted = re.fullmatch(r"bytes=(\d+)-(\d*)", self.headers.get("Range", ""))
        if wanted is None or self.server.ignores_range():
            self.reply(200, content, headers)
            return
        first = int(wanted[1])
        last = int(wanted[2] or len(content) - 1)
        self.reply(206, content[first : last + 1], {**headers, "Content-Range": f"bytes {first}-{last}/{len(content)}"})

    def listing(self, prefix, *, is_recursive):
        rows = set()
        for key, content in list(self.server.objects.items()):
            if not key.startswith(prefix):
                continue
            directory, slash, _ = key.removeprefix(prefix).partition("/")
            if slash and not is_recursive:
                rows.add(f"<CommonPrefixes><Prefix>{escape(prefix + directory)}/</Prefix></CommonPrefixes>")
            else:
                details = f"<Size>{len(content)}</Size><LastModified>2026-01-01T00:00:00Z</LastModified>"
                tag = f"<ETag>{md5(content).hexdigest()}</ETag>"
                rows.add(f"<Contents><Key>{escape(key)}</Key>{tag}{details}</Contents>")
        return f"<ListBucketResult>{''.join(sorted(rows))}</ListBucketResult>".encode()

    do_GET = do_HEAD = do_PUT = do_DELETE = do_PROPFIND = serve  # noqa: N815


def _key(path):
    return unquote(path).lstrip("/").removeprefix("bucket").lstrip("/")


class Bucket(ThreadingHTTPServer):
    """`log` has the verb and the key of each request. A listing has no key."""

    url = "s3://bucket"

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.objects = {}
        self.mtimes = {}
        self.requests = []
        self.log = []
        self.is_full = False
        self.before_listing = lambda: None
        self.ignores_range = lambda: False

    def handle_error(self, *_):
        """rclone drops the connection of a download that it does not finish."""

    @property
    def secret(self):
        endpoint = f"http://127.0.0.1:{self.server_port}"
        return {"endpoint": endpoint, "provider": "Other", "access_key_id": "id", "secret_access_key": "key"}


@contextmanager
def serving_bucket():
    """Serve in a thread. A call that waits for a mount of it must release the GIL, which `mmap` does not."""
    # Some Pythons keep the GIL until a child of `vfork` has changed its directory and closed its files.
    with in_thread(Bucket()) as bucket, patch.object(subprocess, "_USE_VFORK", False, create=True):
        yield bucket
