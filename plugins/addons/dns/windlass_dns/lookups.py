"""DNS queries: where a challenge's name is delegated to, and whether a zone's authoritative servers have a text.

The servers are queried directly. A resolver would cache the record's absence, and an internal one has another view.
"""

import asyncio
from collections.abc import Collection
from contextlib import suppress
from typing import NamedTuple

import dns.asyncquery
import dns.asyncresolver
import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.nameserver
import dns.rcode
import dns.rdatatype
import dns.resolver
from dns.rdataclass import IN

from windlass import ObjView, WindlassError
from windlass_dns.addresses import DNS_PORT, is_address, split_server
from windlass_dns.provider import Record
from windlass_dns.zones import domain_of

QUERY_SECONDS = 5.0


class Server(NamedTuple):
    """An authoritative server."""

    name: str
    addresses: list[str]
    port: int


async def find_alias(name: str, zone: ObjView) -> str:
    """Return the target of a name's CNAME as the zone's resolvers see it, or ''. Raises WindlassError."""
    targets = await _resolve(name, "CNAME", zone)
    return targets[0] if targets else ""


async def find_servers(zone: ObjView) -> list[Server]:
    """Return a zone's authoritative servers. Raises WindlassError."""
    domain = domain_of(zone)
    listed = [split_server(server) for server in zone["spec"].get("nameservers", ())]
    if not listed:
        listed = [(host, DNS_PORT) for host in await _resolve(domain, "NS", zone)]
    if not listed:
        raise WindlassError(f"{domain} has no NS records: set spec.nameservers or spec.resolvers of its DNSZone")
    return [Server(host, await _addresses_of(host, zone), port) for host, port in listed]


async def find_obstacle(servers: Collection[Server], records: Collection[Record]) -> str:
    """Return which server lacks which record; '' if all have them all."""
    for record in records:
        for obstacle in await asyncio.gather(*(_check_server(server, record) for server in servers)):
            if obstacle:
                return obstacle
    return ""


async def _check_server(server: Server, record: Record) -> str:
    """One address that responds is enough, because many machines have no route for IPv6."""
    results = await asyncio.gather(*(_check_address(address, server.port, record) for address in server.addresses))
    responses = [result for result in results if result is not None]
    title = server.name if server.port == DNS_PORT else f"{server.name}:{server.port}"
    if not responses:
        return f"the name server {title} does not respond"
    return next((f"the name server {title} {response}" for response in responses if response), "")


async def _check_address(address: str, port: int, record: Record) -> str | None:
    """Return what is wrong with a server's response, or None if there is none."""
    query = dns.message.make_query(record.name, "TXT", use_edns=0, flags=0)
    try:
        response, _used_tcp = await dns.asyncquery.udp_with_fallback(query, address, QUERY_SECONDS, port)
    except OSError, EOFError, dns.exception.DNSException:
        return None
    if not response.flags & dns.flags.AA:
        return f"is not authoritative for {record.name} ({dns.rcode.to_text(response.rcode())})"
    texts = response.get_rrset(response.answer, dns.name.from_text(record.name), IN, dns.rdatatype.TXT) or ()
    if any(b"".join(text.strings) == record.value.encode() for text in texts):
        return ""
    return f"does not have the TXT record of {record.name}"


async def _addresses_of(host: str, zone: ObjView) -> list[str]:
    if is_address(host):
        return [host]
    addresses: list[str] = []
    for record_type in ("A", "AAAA"):
        with suppress(WindlassError):
            addresses += await _resolve(host, record_type, zone)
    if not addresses:
        raise WindlassError(f"the name server {host} has no address: check spec.resolvers of DNSZone {domain_of(zone)}")
    return addresses


async def _resolve(name: str, record_type: str, zone: ObjView) -> list[str]:
    configured = zone["spec"].get("resolvers")
    try:
        resolver = dns.asyncresolver.Resolver(configure=not configured)
        if configured:
            resolver.nameservers = [dns.nameserver.Do53Nameserver(*split_server(server)) for server in configured]
        answer = await resolver.resolve(f"{name}.", record_type, raise_on_no_answer=False, lifetime=2 * QUERY_SECONDS)
    except dns.resolver.NXDOMAIN:
        return []
    except (OSError, dns.exception.DNSException) as error:
        hint = f"check spec.resolvers of DNSZone {domain_of(zone)}"
        raise WindlassError(f"cannot look up the {record_type} of {name} ({type(error).__name__}): {hint}") from error
    return [rdata.to_text().rstrip(".").lower() for rdata in answer.rrset or ()]
