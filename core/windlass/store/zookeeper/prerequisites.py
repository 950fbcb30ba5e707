"""Check the ensemble for `windlass up` and `windlass doctor`."""

import socket
from collections.abc import Iterator

from windlass.errors import StoreUnavailableError
from windlass.plugin.interfaces.prerequisites import Finding, Level
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.store.zookeeper.url import server_addresses

CHECK = "ZooKeeper"
CONNECT_SECONDS = 2.0


def check_ensemble(url: str, settings: ZooKeeperSettings, *, thorough: bool) -> Iterator[Finding]:
    """Fail if no server is reachable.

    With `thorough`, also open a session with each, and warn about those that are down.
    """
    reachable = []
    failures = []
    for host, port in server_addresses(url):
        server = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        try:
            # kazoo would retry until its timeout, and not report the reason.
            socket.create_connection((host, port), timeout=CONNECT_SECONDS).close()
        except OSError as error:
            failures.append(f"{server} ({error.strerror or error})")
            continue
        if not thorough:
            return
        reachable.append(server)
    if not reachable:
        detail = f"no ZooKeeper server is reachable at {', '.join(failures)}"
        yield Finding(Level.FAILED, CHECK, detail, "start ZooKeeper, or correct --store")
        return
    yield from _inspect(reachable, failures, settings)


def _inspect(servers: list[str], unreachable: list[str], settings: ZooKeeperSettings) -> Iterator[Finding]:
    from windlass.store.zookeeper.admin import describe_server  # noqa: PLC0415 - `up` does not need the client

    serving = []
    failures = list(unreachable)
    for server in servers:
        try:
            serving.append(f"{server} ({describe_server(server, settings)})")
        except StoreUnavailableError:
            failures.append(f"{server} (it accepts no session)")
    if serving:
        yield Finding(Level.OK, CHECK, ", ".join(serving))
    if failures:
        fix = "start those servers; if they run, check that a majority is up, and the TLS settings"
        yield Finding(Level.WARNING if serving else Level.FAILED, CHECK, f"not serving: {', '.join(failures)}", fix)
