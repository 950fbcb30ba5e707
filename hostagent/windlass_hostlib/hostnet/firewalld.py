"""Accepts a cluster's traffic in firewalld, through its D-Bus API.

Only the runtime configuration changes. What was added is recorded under /run, so that a later process removes exactly
that and nothing that the administrator configured.

`wl0` and `wl0-vx` join the zone `trusted`, and other Nodes may reach UDP port 8472. With `host-gw`, their pod ranges
are trusted instead. No other zone forwards to every link, and a new zone or policy would need a reload, which discards
the administrator's runtime rules. `host_input.py` keeps that trust from opening the host itself.
"""

import asyncio
import json
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

from dbus_fast import BusType, DBusError, Message, MessageType
from dbus_fast.aio import MessageBus

from windlass.errors import NetworkDriverError
from windlass.plugin.hostfs.files import write_atomically
from windlass_hostlib.hostnet.traffic import ClusterTraffic, HostPorts

NAME = "org.fedoraproject.FirewallD1"
PATH = "/org/fedoraproject/FirewallD1"
TRUSTED = "trusted"
TIMEOUT_SECONDS = 30
RECORDS = Path("/run")


class Setting(NamedTuple):
    """One entry of a zone. `kind` is Interface, Source or RichRule, as in the names of the D-Bus methods."""

    kind: str
    zone: str
    value: str


async def _call(bus: MessageBus, target: tuple[str, str, str], member: str, *body: str | int) -> Any:
    signature = "".join("s" if isinstance(value, str) else "i" for value in body)
    reply = await bus.call(Message(*target, member, signature=signature, body=list(body)))
    if reply is None or reply.message_type is MessageType.ERROR:
        raise NetworkDriverError(f"{member} failed: {reply.body[0] if reply and reply.body else 'no reply'}")
    return reply.body[0]


async def _zones(bus: MessageBus, member: str, *body: str | int) -> Any:
    return await _call(bus, (NAME, PATH, f"{NAME}.zone"), member, *body)


async def _filters_this_namespace(bus: MessageBus) -> bool:
    """Return whether firewalld runs, and in this network namespace: all namespaces share the system bus."""
    daemon = "org.freedesktop.DBus", "/org/freedesktop/DBus", "org.freedesktop.DBus"
    try:
        pid = await _call(bus, daemon, "GetConnectionUnixProcessID", NAME)
        return Path(f"/proc/{pid}/ns/net").samefile("/proc/thread-self/ns/net")  # noqa: ASYNC240 - procfs does not block
    except NetworkDriverError, OSError:
        return False


@asynccontextmanager
async def _connect() -> AsyncIterator[MessageBus | None]:
    """Yield the system bus if firewalld is on it, else None."""
    bus: MessageBus | None = None
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            try:
                bus = await MessageBus(bus_type=BusType.SYSTEM).connect()
            except OSError, ValueError, DBusError:
                bus = None
            yield bus if bus is not None and await _filters_this_namespace(bus) else None
    except (OSError, EOFError, DBusError) as error:
        raise NetworkDriverError(f"no response on D-Bus: {error!r}") from error
    finally:
        if bus is not None and bus.connected:
            bus.disconnect()
            await bus.wait_for_disconnect()  # type: ignore[no-untyped-call]


async def _port_settings(bus: MessageBus, ports: Sequence[int], protocol: str) -> list[Setting]:
    """Open the ports in every zone that is in use, as a translated connection is accepted in all of them."""
    zones = {await _call(bus, (NAME, PATH, NAME), "getDefaultZone"), *await _zones(bus, "getActiveZones")} - {TRUSTED}
    rules = [f'rule port port="{port}" protocol="{protocol}" accept' for port in ports]
    return [Setting("RichRule", zone, rule) for zone in sorted(zones) for rule in rules]


async def _wanted(bus: MessageBus, traffic: ClusterTraffic | HostPorts) -> list[Setting]:
    """Return the settings for some traffic. firewalld accepts translated connections by itself."""
    if isinstance(traffic, HostPorts):
        return await _port_settings(bus, traffic.ports, "tcp")
    settings = [Setting("Interface", TRUSTED, link) for link in traffic.links]
    settings += [Setting("Source", TRUSTED, source) for source in (*traffic.remote_pods, *traffic.unbridged_pods)]
    settings += await _port_settings(bus, [traffic.udp_port], "udp") if traffic.udp_port else []
    tunnel = traffic.tunnel
    if tunnel is not None and tunnel.peers:
        zone = await _zones(bus, "getZoneOfInterface", tunnel.underlay)
        zone = zone or await _call(bus, (NAME, PATH, NAME), "getDefaultZone")
        for peer in tunnel.peers:
            source = f'family="ipv{6 if ":" in peer else 4}" source address="{peer}"'
            settings.append(Setting("RichRule", zone, f'rule {source} port port="{tunnel.port}" protocol="udp" accept'))
    return settings


class _Record:
    """The settings that were added for a bridge."""

    def __init__(self, bridge: str) -> None:
        self._path = RECORDS / f"windlass-firewalld-{bridge}.json"
        self.settings = (
            {Setting(*fields) for fields in json.loads(self._path.read_text())} if self._path.exists() else set()
        )

    def save(self, settings: set[Setting]) -> None:
        self.settings = settings
        if settings:
            write_atomically(self._path, json.dumps(sorted(settings)))
        else:
            self._path.unlink(missing_ok=True)


async def sync_firewalld(bridge: str, traffic: ClusterTraffic | HostPorts | None) -> bool:
    """Accept a bridge's traffic, or with None remove what was added. Return whether firewalld runs.

    Raises NetworkDriverError.
    """
    async with _connect() as bus:
        if bus is None:
            return False
        record = _Record(bridge)
        wanted = await _wanted(bus, traffic) if traffic is not None else []
        for setting in record.settings - set(wanted):
            if await _zones(bus, f"query{setting.kind}", setting.zone, setting.value):
                await _zones(bus, f"remove{setting.kind}", setting.zone, setting.value)
            record.save(record.settings - {setting})
        for setting in wanted:
            if not await _zones(bus, f"query{setting.kind}", setting.zone, setting.value):
                record.save(record.settings | {setting})
                no_expiry = (0,) if setting.kind == "RichRule" else ()
                await _zones(bus, f"add{setting.kind}", setting.zone, setting.value, *no_expiry)
        return True
