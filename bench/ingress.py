"""Ingress: requests per second through our nginx with 200 hosts, beside a bare nginx to the same backends.

Run: python bench/ingress.py [CHECKOUT]. CHECKOUT is another version of Windlass with its own .venv, which is measured
too. All keep their connections to the same two backends, and are measured in turns. On a busy machine, the CPU time per
request is steadier than the rate. All on loopback, bounded in count.

The backends are static, so nginx is the bottleneck. The access log, request IDs and balancing without reloads make the
difference.
"""

import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from servers import clean_up_on_sigterm, free_port, load

ROUNDS = int(os.environ.get("BENCH_ROUNDS", "15"))
REQUESTS = 10_000
CLIENTS = 32
NGINX = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
COMMON = "daemon off; error_log stderr warn; pid nginx.pid; worker_processes 2; events { worker_connections 4096; }"
TEMPORARY = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
CONFIGURE = """
import asyncio, pathlib, sys
from windlass.clock import SystemClock
from windlass_network.ingress.controller import Listen, render
from windlass_network.ingress.model import Backend, IngressPlan, Location, Site
from windlass_network.ingress.nginx import Nginx

prefix, port, *backends = sys.argv[1:]
hosts = ["localhost", *(f"host-{number}.example.org" for number in range(199))]
sites = [Site(host, [Location("/", False, Backend(f"default.{host}.80"))]) for host in hosts]
plan = IngressPlan(sites, {f"default.{host}.80": backends for host in hosts}, {})
nginx = Nginx(pathlib.Path(prefix), SystemClock())
listen = Listen("127.0.0.1", int(port))
is_static = not hasattr(nginx, "lua_modules")
error = asyncio.run(nginx.test(render(plan, listen) if is_static else render(plan, listen, nginx.lua_modules)))
if is_static:
    nginx.use_tested()
else:
    nginx.files.write(plan)
    asyncio.run(nginx.use_tested())
sys.exit(error or 0)
"""
"""Writes what the controller would. It runs in the Python of each checkout, so it must suit earlier releases too."""


def write_config(prefix: Path, http: str) -> None:
    """Write the configuration of a plain nginx."""
    (prefix / "passwords").mkdir(parents=True)
    (prefix / "nginx.conf").write_text(
        f"{COMMON} http {{ access_log off; keepalive_requests 10000; {TEMPORARY} {http} }}"
    )


@contextmanager
def running(prefix: Path, port: int) -> Iterator[int]:
    """Run nginx as the controller does, and yield its process id once it listens."""
    command = [NGINX, "-p", f"{prefix}/", "-e", "stderr", "-c", "nginx.conf"]
    with subprocess.Popen(command, cwd=prefix / "passwords") as process:
        try:
            while process.poll() is None and not is_listening(port):
                time.sleep(0.05)
            yield process.pid
        finally:
            process.terminate()


def is_listening(port: int) -> bool:
    """Return whether a port accepts connections."""
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def processes(master: int) -> list[str]:
    """Return the ids of an nginx and its workers."""
    return [str(master), *Path(f"/proc/{master}/task/{master}/children").read_text().split()]


def cpu_seconds(master: int) -> float:
    """Return the CPU time of an nginx."""
    return sum(int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid in processes(master)) / 1e9


def megabytes(master: int) -> float:
    """Return the proportional memory of an nginx."""
    rollups = (Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in processes(master))
    return sum(int(text.partition("Pss:")[2].split()[0]) for text in rollups) / 1024


def measure(port: int, master: int) -> tuple[float, float]:
    """Return requests per second, and microseconds of CPU time for each."""
    before = cpu_seconds(master)
    found = load(host="127.0.0.1", port=port, method="GET", path="/", count=REQUESTS, clients=CLIENTS)
    assert not found["failures"], found
    return found["rate"], (cpu_seconds(master) - before) / REQUESTS * 1e6


def start_all(root: Path, pythons: dict[str, Path], stack: ExitStack) -> dict[str, tuple[int, int]]:
    """Start the backends and the proxies. Return the port and the master of each proxy."""
    ports = {name: free_port() for name in ("first", "second", "bare nginx", *pythons)}
    prefixes = {name: root / str(port) for name, port in ports.items()}
    backends = [f"127.0.0.1:{ports[name]}" for name in ("first", "second")]
    for name, address in zip(("first", "second"), backends, strict=True):
        write_config(prefixes[name], f"server {{ listen {address}; return 200 '{'x' * 600}'; }}")
    upstream = f"upstream web {{ server {backends[0]}; server {backends[1]}; keepalive 64; }}"
    location = "location / { proxy_pass http://web; proxy_http_version 1.1; proxy_set_header Connection ''; }"
    write_config(prefixes["bare nginx"], f"{upstream} server {{ listen 127.0.0.1:{ports['bare nginx']}; {location} }}")
    for name, python in pythons.items():
        subprocess.run([python, "-c", CONFIGURE, prefixes[name], str(ports[name]), *backends], check=True, cwd=root)
    masters = {name: stack.enter_context(running(prefixes[name], port)) for name, port in ports.items()}
    return {name: (ports[name], masters[name]) for name in ("bare nginx", *pythons)}


def main() -> None:
    """Compare, where there is an nginx."""
    if NGINX is None:
        raise SystemExit("skipped: needs nginx")
    clean_up_on_sigterm()
    pythons = {name: Path(name, ".venv/bin/python").absolute() for name in sys.argv[1:]}
    with tempfile.TemporaryDirectory(prefix="windlass-bench-") as root, ExitStack() as stack:
        proxies = start_all(Path(root), {**pythons, "ingress": Path(sys.executable)}, stack)
        rounds = [{name: measure(*proxy) for name, proxy in proxies.items()} for _ in range(ROUNDS)]
        for name, (_, master) in proxies.items():
            rate, cost = (statistics.median(results[name][index] for results in rounds) for index in (0, 1))
            print(f"  {name}: {rate:,.0f} requests/s, {cost:.1f} us of CPU time each, {megabytes(master):.1f} MB")
    for name in ("bare nginx", *pythons):
        rate, cost = (
            statistics.median(results["ingress"][at] / results[name][at] for results in rounds) for at in (0, 1)
        )
        print(f"  ingress has {rate:.0%} of the rate of {name}, and {cost:.2f} times its CPU time")


if __name__ == "__main__":
    main()
