"""A command's threads share one blocking reader."""

from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer

from windlass.client.access.blocking import BlockingReader
from windlass.client.access.options import AccessOptions
from windlass.client.messages import HttpRequest


class EchoPath(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        self.wfile.write(f"HTTP/1.1 200 OK\r\nContent-Length: {len(self.path)}\r\n\r\n{self.path}".encode())


async def test_each_thread_gets_its_own_response():
    paths = [f"/{number}" for number in range(40)]
    with HTTPServer(("127.0.0.1", 0), EchoPath) as server, ThreadPoolExecutor(5) as pool:
        pool.submit(server.handle_request)
        reader = BlockingReader(f"http://127.0.0.1:{server.server_port}", None, "", AccessOptions())
        try:
            responses = list(pool.map(lambda path: reader.get(HttpRequest("GET", path, [], {}), 30), paths))
        finally:
            await reader.close()
    assert [response.body.decode() for response in responses] == paths
