"""The manager's pages for probes and Prometheus, besides the checks in `test_supervision.py`."""

import asyncio
from contextlib import closing, suppress

import aiohttp
import pytest

from windlass.errors import UnauthorizedError
from windlass.manager.probes import serve_probes
from windlass.serving.listener import bind


class OneToken:
    async def check(self, authorization, _attributes):
        if authorization != "Bearer right":
            raise UnauthorizedError("Unauthorized")


@pytest.fixture
async def port():
    async with serve_probes(
        bind("127.0.0.1", 0), live={"ping": lambda: ""}, ready={"broken": lambda: 1 / 0}, access=OneToken()
    ) as port:
        yield port


@pytest.mark.parametrize(
    ("method", "path", "token", "status"),
    [
        ("GET", "/healthz?verbose", "", 200),
        ("HEAD", "/livez", "", 200),
        ("POST", "/livez", "", 405),
        ("GET", "/readyz", "", 500),
        ("GET", "/other", "", 404),
        ("GET", "/metrics", "", 401),
        ("GET", "/metrics", "wrong", 401),
        ("GET", "/metrics", "right", 200),
    ],
)
async def test_the_status_of_a_request(port, method, path, token, status):
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    async with aiohttp.request(method, f"http://127.0.0.1:{port}{path}", headers=headers) as response:
        assert response.status == status


async def response_to(port, request):
    """Return all that the server sends until it closes the connection."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    with closing(writer), suppress(ConnectionError):
        writer.write(request)
        return await reader.read()
    return b""


@pytest.mark.parametrize(
    ("request_line", "body"),
    [
        (b"GET /livez HTTP/1.1", b"[+]ping ok\n"),
        (b"GET /livez HTTP/1.0", b"[+]ping ok\n"),
        (b"GET /livez HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c", b"[+]ping ok\n"),
        (b"HEAD /livez HTTP/1.1", b""),
        (b"GET /livez", b"400: Bad Request"),
        (b"GET /\xff HTTP/1.1", b"400: Bad Request"),
        (b"GET //[ HTTP/1.1", b"400: Bad Request"),
    ],
)
async def test_a_connection_ends_after_one_response(port, request_line, body):
    response = await response_to(port, request_line + b"\r\nHost: x\r\n\r\n")
    assert response.split(b"\r\n\r\n")[1] == body


async def test_endless_headers_end_the_connection(port):
    assert await response_to(port, b"GET /livez HTTP/1.1\r\nX: " + b"x" * 100_000) == b""
