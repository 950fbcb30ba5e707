"""nginx outlives its controller, is adopted by the next one, and comes back when it dies."""

import asyncio
import os
import signal
import socket
from contextlib import asynccontextmanager, suppress
from dataclasses import replace

import pytest

from tests.support.ingresses import ingress, plan
from tests.support.waiting import eventually
from windlass.clock import SystemClock
from windlass.testing.ports import free_ports
from windlass_network.ingress.config.main import render
from windlass_network.ingress.listen import Listen, find_listen
from windlass_network.ingress.process import NginxProcess, find_members

pytestmark = pytest.mark.nginx
CONFIG = """daemon off; pid nginx.pid; events {{}}
http {{
  access_log off;
  client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
  server {{ {listens} return 200 {text}; }}
}}"""


class Site:
    def __init__(self, prefix):
        self.prefix, self.wanted = prefix, Listen("", *free_ports(2))

    def process(self):
        command = ["/usr/sbin/nginx", "-p", f"{self.prefix}/", "-e", "stderr", "-c", "nginx.conf"]
        return NginxProcess(command, self.prefix, self.prefix, SystemClock())

    @asynccontextmanager
    async def controller(self, text, listen=None):
        process, port = self.process(), self.wanted.http_port
        listens = "".join(f"listen {one};" for one in (listen or Listen("127.0.0.1")).on(port))
        (self.prefix / "nginx.conf").write_text(CONFIG.format(listens=listens, text=text))
        task = asyncio.ensure_future(process.run())
        process.load(text)
        try:
            await process.attempted.wait()
            yield process
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)

    def pids(self):
        return {one.pid for one in find_members(self.prefix, self.prefix)}

    async def serves(self, text, address="127.0.0.1"):
        async def responds():
            with suppress(OSError), socket.create_connection((address, self.wanted.http_port), 30) as connection:
                connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
                return connection.recv(4096).endswith(text.encode())

        await eventually(responds, 60)


@pytest.fixture
async def site(tmp_path):
    site = Site(tmp_path)
    yield site
    await site.process().stop()
    assert site.pids() == set()


async def test_the_next_controller_adopts_nginx_and_reloads_it_only_for_a_change(site):
    async with site.controller("one") as process:
        master, pids = process.master(), site.pids()
    await site.serves("one")
    async with site.controller("one"):
        assert site.pids() == pids
    async with site.controller("two") as process:
        await site.serves("two")
        assert process.master() == master


async def test_a_killed_master_is_replaced_although_its_workers_hold_the_port(site):
    async with site.controller("one") as process:
        old = site.pids()
        os.kill(process.master(), signal.SIGKILL)

        async def replaced():
            return process.master() is not None and not old & site.pids()

        await eventually(replaced, 60)
        await site.serves("one")


@pytest.mark.parametrize("address", ["127.0.0.1", ""])
def test_a_tls_entry_does_not_make_nginx_listen_on_the_port_of_another_program(site, address):
    wanted = replace(site.wanted, address=address)
    secured = plan(ingress(tls=[{"secretName": "tls"}]))
    assert " ssl " in render(secured, find_listen(wanted, None, ipv6=False))
    with socket.create_server((address, wanted.https_port)):
        assert " ssl " not in render(secured, find_listen(wanted, None, ipv6=False))


async def test_an_nginx_on_one_address_gets_the_other_free_ones_by_a_reload(site):
    assert find_listen(site.wanted, None, ipv6=False) == site.wanted
    async with site.controller("one", Listen("127.0.0.2")) as process:
        master = process.master()
    listen = find_listen(site.wanted, master, ipv6=False)
    assert "127.0.0.1" in {listen.address, *listen.others}
    with socket.create_server(("127.0.0.1", site.wanted.https_port)):
        without = find_listen(site.wanted, master, ipv6=False)
        assert "127.0.0.1" not in {without.address, *without.others}
    async with site.controller("two", Listen("127.0.0.1", others=("127.0.0.2",))) as process:
        await site.serves("two")
        await site.serves("two", "127.0.0.2")
        assert process.master() == master
