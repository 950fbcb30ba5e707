"""Where nginx listens.

Without a configured address, that is the wildcard address, which follows the host's addresses by itself. Linux does not
allow it while any socket listens on one address with the same port: another server, the userspace Service proxy, or a
running nginx that was given a single address. nginx then listens on each address that is free.
"""

import json
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from windlass.plugin.hostfs.files import read_or_empty
from windlass_hostlib.hostnet.tools import run_tool
from windlass_network.socket_tables import decode_address

LISTENING = "0A"
WILDCARDS = ("0.0.0.0", "::")  # noqa: S104 - recognized, not bound
TRANSIENT = frozenset({"tentative", "deprecated", "temporary"})
"""Flags of addresses that cannot be bound yet, or come and go. A load balancer's address is `deprecated`."""


@dataclass(frozen=True, slots=True)
class Listen:
    """`address` '' is every IPv4 address. nginx also listens on the `others`.

    `is_https_taken` means that another program has the HTTPS port. Listening on it would fail every reload.
    """

    address: str = ""
    http_port: int = 80
    https_port: int = 443
    others: tuple[str, ...] = ()
    is_https_taken: bool = False

    def on(self, port: int) -> list[str]:
        """Return the first parameter of each `listen` directive for a port."""
        hosts = (f"[{host}]" if ":" in host else host for host in (self.address, *self.others))
        return [f"{host}:{port}" if host else str(port) for host in hosts]


class Listener(NamedTuple):
    """A listening socket on one of the ingress's ports, and whether it is nginx's."""

    address: str
    is_own: bool


def find_listen(wanted: Listen, master: int | None, *, ipv6: bool) -> Listen:
    """Return where the nginx with that master can listen now. Blocks. Raises NetworkDriverError."""
    listen = wanted if wanted.address else _choose_addresses(wanted, master, ipv6=ipv6)
    taken = {listener.address for listener in _read_listeners((wanted.https_port,), master) if not listener.is_own}
    needed = [address or WILDCARDS[0] for address in (listen.address, *listen.others)]
    is_taken = any(address in taken or _wildcard_for(address) in taken for address in needed)
    return replace(listen, is_https_taken=is_taken)


def _wildcard_for(address: str) -> str:
    return WILDCARDS[1] if ":" in address else WILDCARDS[0]


def _choose_addresses(wanted: Listen, master: int | None, *, ipv6: bool) -> Listen:
    listeners = [
        listener
        for listener in _read_listeners((wanted.http_port, wanted.https_port), master)
        if ipv6 or ":" not in listener.address
    ]
    free = [] if allows_wildcard(listeners) else free_addresses(listeners, _host_addresses(ipv6=ipv6))
    if free:
        return replace(wanted, address=free[0], others=tuple(free[1:]))
    return replace(wanted, others=("::",) if ipv6 else ())


def allows_wildcard(listeners: Collection[Listener]) -> bool:
    """Return whether nginx has the wildcard address already, or no socket on a single address is in its way. Pure."""
    on_wildcard = [listener for listener in listeners if listener.address in WILDCARDS]
    return len(on_wildcard) == len(listeners) or any(listener.is_own for listener in on_wildcard)


def free_addresses(listeners: Collection[Listener], addresses: Sequence[str]) -> list[str]:
    """Return the addresses that no other program listens on, in a stable order. Pure."""
    taken = {listener.address for listener in listeners if not listener.is_own}
    return sorted(set(addresses) - taken)


def _host_addresses(*, ipv6: bool) -> list[str]:
    links = json.loads(run_tool("ip", "-json", *(() if ipv6 else ("-4",)), "address", "show"))
    entries = (entry for link in links for entry in link.get("addr_info", ()))
    return [entry["local"] for entry in entries if entry.get("scope") != "link" and not TRANSIENT & entry.keys()]


def _read_listeners(ports: Collection[int], master: int | None) -> Iterator[Listener]:
    own = set()
    with suppress(OSError):
        for descriptor in Path(f"/proc/{master}/fd").iterdir() if master else ():
            with suppress(OSError):
                own.add(str(descriptor.readlink()))
    for table in ("tcp", "tcp6"):
        for fields in map(str.split, read_or_empty(f"/proc/thread-self/net/{table}").splitlines()[1:]):
            address, _, port = fields[1].partition(":")
            if fields[3] == LISTENING and int(port, 16) in ports:
                yield Listener(decode_address(address), f"socket:[{fields[9]}]" in own)
