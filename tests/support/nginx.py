"""A real nginx on loopback and high ports, configured from Ingresses, and HTTP backends for it."""

import asyncio
import base64
import contextlib
import http.client
import json
import socket
import ssl
from dataclasses import replace
from http.server import ThreadingHTTPServer

from tests.support.threaded_servers import QuietHandler, in_thread
from tests.support.waiting import eventually
from windlass.clock import SystemClock
from windlass.plugin.hostfs.files import read_or_empty
from windlass.testing.ports import free_ports
from windlass_network.ingress.certificates import read_certificate
from windlass_network.ingress.config.main import render
from windlass_network.ingress.listen import Listen
from windlass_network.ingress.nginx import Nginx
from windlass_network.ingress.plan import plan_ingress
from windlass_network.ingress.process import find_members
from windlass_network.ingress.rejections import Rejections


class Echo(QuietHandler):
    """Responds with the server's name and the request. A few paths do something else."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.headers.get("Upgrade"):
            self.reply(101, headers={"Upgrade": "websocket", "Connection": "Upgrade"})
            while line := self.rfile.readline():
                self.wfile.write(line)
        elif self.path == "/slow":
            self.rfile.read(1)  # until nginx gives up
        elif self.path == "/events":
            self.wfile.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n8\r\ndata: x\n\r\n")
            self.rfile.read(1)
        elif self.path.startswith("/verify"):
            status = {"ann": 200, "eve": 403}.get(self.headers.get("X-Token"), 401)
            headers = {"X-User": "ann", "X-Url": self.headers["X-Original-URL"], "Set-Cookie": "renewed=1"}
            self.reply(status, headers=headers)
        else:
            echo = {"name": self.server.name, "path": self.path, "headers": dict(self.headers), "length": len(body)}
            headers = {"X-Padding": "x" * int(self.headers.get("X-Pad", 1)), "Access-Control-Max-Age": "1"}
            self.reply(200, json.dumps(echo).encode(), headers)

    do_POST = do_OPTIONS = do_GET  # noqa: N815 - the names of http.server

    def handle(self):
        with contextlib.suppress(ConnectionError):
            super().handle()


@contextlib.contextmanager
def backends(*names):
    """Yield the address of an `Echo` server for each name."""
    with contextlib.ExitStack() as stack:
        addresses = {}
        for name in names:
            server = stack.enter_context(in_thread(ThreadingHTTPServer(("127.0.0.1", 0), Echo)))
            server.name = name
            addresses[name] = f"127.0.0.1:{server.server_port}"
        yield addresses


class Served:
    """An nginx for synchronous tests. `endpoints` replaces those of each Service, since a plan rejects loopback."""

    def __init__(self, prefix, runner, endpoints):
        self.prefix, self.endpoints, self._runner = prefix, endpoints, runner
        self.nginx = Nginx(prefix, SystemClock())
        self.listen = Listen("127.0.0.1", *free_ports(2))
        self.plan = None

    def _with_endpoints(self, plan):
        services = {name: next(one for one in self.endpoints if one in name) for name in plan.upstreams}
        return replace(plan, upstreams={name: self.endpoints[service] for name, service in services.items()})

    async def _test(self, plan):
        nginx = self.nginx
        plan = self._with_endpoints(plan)
        return await nginx.test(render(plan, self.listen, nginx.lua_modules, http2_directive=nginx.has_http2_directive))

    def apply(self, cluster):
        """Serve a cluster's Ingresses, and return once no earlier worker accepts connections."""
        self._runner.run(self._apply(cluster))

    async def _apply(self, cluster):
        self.plan = plan_ingress(cluster, read_certificate)
        self.nginx.files.write(self._with_endpoints(self.plan))
        if await self._test(self.plan):
            rejections = Rejections()
            await rejections.find(cluster, self.plan, self._test)
            self.plan = rejections.exclude(cluster, self.plan)
            assert await self._test(self.plan) == ""
        loaded, earlier = read_or_empty(self.prefix / "loaded"), self.workers()
        await self.nginx.use_tested((self.listen.http_port, self.listen.https_port))
        if not (self.prefix / "passwords/current" / loaded).is_file():
            await eventually(lambda: len(self.workers()) == 2 and not self.workers() & earlier, 60)
            await eventually(lambda: read_or_empty(self.prefix / "loaded"), 60)

    def members(self):
        return list(find_members(self.prefix, self.prefix / "passwords"))

    def workers(self):
        return {one.pid for one in self.members() if one.title.rstrip(b"\0 ") == b"nginx: worker process"}

    def connect(self, url, source="127.0.0.1", server_name=None):
        scheme, _, host, *_ = url.split("/", 3)
        port = self.listen.https_port if scheme == "https:" else self.listen.http_port
        connection = http.client.HTTPConnection(host, timeout=30)
        connection.auto_open = False
        connection.sock = socket.create_connection(("127.0.0.1", port), 30, (source, 0))
        connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if scheme == "https:":
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
            connection.sock = context.wrap_socket(connection.sock, server_hostname=server_name or host)
        return connection

    def request(self, url, headers=None, *, method="GET", body=None, login="", **options):
        """Return the response, with what the backend has echoed as `echo`."""
        headers = {**(headers or {})}
        if login:
            headers["Authorization"] = b"Basic " + base64.b64encode(login.encode())
        with contextlib.closing(self.connect(url, **options)) as connection:
            connection.request(method, "/" + url.split("/", 3)[3], body, headers)
            response = connection.getresponse()
            response.body = response.read()
            response.echo = json.loads(response.body) if response.body.startswith(b"{") else None
            return response

    def get(self, url, headers=None, **options):
        """Return the backend's name, the path and any Authorization that it received, or else the status."""
        response = self.request(url, headers, **options)
        if not (echo := response.echo):
            return response.status
        return f"{echo['name']} {echo['path']} {echo['headers'].get('Authorization', '')}".strip()


@contextlib.contextmanager
def serve(prefix, endpoints, *, lua=True):
    with asyncio.Runner() as runner:
        served = Served(prefix, runner, endpoints)
        if not lua:
            served.nginx.lua_modules = ()
        running = runner.get_loop().create_task(served.nginx.run())
        try:
            yield served
        finally:
            running.cancel()
            runner.run(asyncio.wait([running]))
