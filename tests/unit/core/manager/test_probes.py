"""The manager's pages for probes and Prometheus, besides the checks in `test_supervision.py`."""

import asyncio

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
    async with serve_probes(bind("127.0.0.1", 0), live={"ping": lambda: ""}, ready={}, access=OneToken()) as port:
        yield port


@pytest.mark.parametrize(
    ("method", "path", "token", "status"),
    [
        ("GET", "/healthz?verbose", "", 200),
        ("HEAD", "/livez", "", 200),
        ("POST", "/livez", "", 405),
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


async def test_a_connection_ends_after_one_request(port):
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n")
    received = await reader.read()
    writer.close()
    assert received.endswith(b"\r\n\r\n[+]ping ok\n")
