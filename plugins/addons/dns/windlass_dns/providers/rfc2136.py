"""The provider `rfc2136`: dynamic updates, signed with a TSIG key. It needs no zone transfer."""

import base64
import socket
from collections.abc import Sequence

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.rdata
import dns.rdatatype
import dns.rrset
import dns.tsig
import dns.update
from dns.rdataclass import IN
from dns.rdtypes.ANY.TXT import TXT

from windlass_dns.addresses import split_server
from windlass_dns.provider import ProviderError, Record, Zone

TIMEOUT_SECONDS = 15.0
OPTIONS = ("server", "key_name", "key_secret", "key_algorithm")
ALGORITHMS = ("hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha224", "hmac-sha1")
TYPES = ("CNAME", "A", "AAAA", "TXT", "MX", "CAA")
"""The last two are never written. They are listed because a server drops a CNAME that is added beside them."""
KEY_HINT = "check key_name, key_secret, key_algorithm and both clocks"


class Rfc2136:
    """Sends queries and updates to the zone's primary server. Queries are signed too, so both reach the same view."""

    def __init__(self, zone: Zone) -> None:
        unknown = sorted(set(zone.options) - set(OPTIONS))
        if unknown:
            raise ProviderError(f"rfc2136 has no option {unknown[0]}; it has {', '.join(OPTIONS)}")
        self._zone = zone
        self._server = zone.require("server")
        self._key = _key_of(zone)

    def list_records(self, name: str) -> list[Record]:
        """Return the records of one name. Of a name that is delegated, only the NS records count."""
        records = self._find_delegation(name)
        if records:
            return records
        types = (*TYPES, "NS") if name == self._zone.domain else TYPES
        for record_type in types:
            records += [Record(name, record_type, _value_of(rdata)) for rdata in self._query(name, record_type) or ()]
            if records and record_type == "CNAME":
                break
        return records if records and self._exists(name) else []

    def change_records(self, remove: Sequence[Record], add: Sequence[Record]) -> None:
        """Make the change in one update."""
        update = dns.update.UpdateMessage(self._zone.domain)
        for record in remove:
            update.delete(dns.name.from_text(record.name), _rdata_of(record))
        for record in add:
            update.add(dns.name.from_text(record.name), self._ttl_for(record, remove), _rdata_of(record))
        self._send(update, "an update")

    def _ttl_for(self, record: Record, remove: Sequence[Record]) -> int:
        """Return the TTL of the values that stay, if any. Those of a name and type share one, which an update sets."""
        found = self._query(record.name, record.type)
        if found is None:
            return self._zone.ttl_seconds
        kept = {record._replace(value=_value_of(rdata)) for rdata in found}.difference(remove)
        return found.ttl if kept and self._exists(record.name) else self._zone.ttl_seconds

    def _find_delegation(self, name: str) -> list[Record]:
        """Return a name's NS records. They come as a referral, or as an answer if the server has the inner zone too."""
        if name == self._zone.domain:
            return []
        response = self._send_query(name, "CNAME")  # any other query would follow an alias, and fail in a loop
        section = response.authority
        if response.flags & dns.flags.AA and not response.answer:
            response = self._send_query(name, "NS")
            section = response.answer
        found = response.get_rrset(section, dns.name.from_text(name), IN, dns.rdatatype.NS)
        return [Record(name, "NS", _value_of(rdata)) for rdata in found or ()]

    def _send_query(self, name: str, record_type: str) -> dns.message.Message:
        query = dns.message.make_query(name, record_type, flags=0)
        return self._send(query, f"a query for {name}", dns.rcode.NXDOMAIN)

    def _query(self, name: str, record_type: str) -> dns.rrset.RRset | None:
        response = self._send_query(name, record_type)
        if not response.flags & dns.flags.AA:
            raise ProviderError(f"{self._server} is not authoritative for {name}, which may be in a delegated zone")
        return response.get_rrset(response.answer, dns.name.from_text(name), IN, dns.rdatatype.from_text(record_type))

    def _exists(self, name: str) -> bool:
        """Return whether a name has records of its own. Unlike a query, a prerequisite matches no wildcard."""
        update = dns.update.UpdateMessage(self._zone.domain)
        update.present(dns.name.from_text(name))
        return self._send(update, "an update", dns.rcode.NXDOMAIN).rcode() == dns.rcode.NOERROR

    def _send(self, message: dns.message.Message, what: str, *accepted: dns.rcode.Rcode) -> dns.message.Message:
        message.use_tsig(self._key)
        try:
            host, port = split_server(self._server)
            with socket.create_connection((host, port), TIMEOUT_SECONDS) as connection:
                connection.setblocking(False)
                response = dns.query.tcp(message, host, TIMEOUT_SECONDS, sock=connection)
        except (dns.tsig.PeerError, dns.tsig.BadSignature, dns.tsig.BadTime) as error:
            raise ProviderError(f"{self._server} does not accept the key ({error}): {KEY_HINT}") from error
        except (OSError, EOFError, ValueError, dns.exception.DNSException) as error:
            raise ProviderError(f"no response from {self._server}: {error}") from error
        if response.rcode() not in (dns.rcode.NOERROR, *accepted):
            code = dns.rcode.to_text(response.rcode())
            hint = f"check that it is the primary server of {self._zone.domain}, and lets the key update it"
            raise ProviderError(f"{self._server} responded to {what} with {code}: {hint}")
        if not response.had_tsig:
            raise ProviderError(f"{self._server} did not sign its response: {KEY_HINT}")
        return response


def _key_of(zone: Zone) -> dns.tsig.Key:
    algorithm = zone.options.get("key_algorithm", ALGORITHMS[0])
    if algorithm not in ALGORITHMS:
        raise ProviderError(f"key_algorithm must be one of {', '.join(ALGORITHMS)}")
    try:
        secret = base64.b64decode(zone.require("key_secret"), validate=True)
    except ValueError:
        raise ProviderError("key_secret must be in base64, as tsig-keygen prints it") from None
    return dns.tsig.Key(zone.require("key_name"), secret, algorithm)


def _rdata_of(record: Record) -> dns.rdata.Rdata:
    if record.type == "TXT":
        return TXT(IN, dns.rdatatype.TXT, [record.value.encode()])
    return dns.rdata.from_text(IN, record.type, record.value, origin=dns.name.root, relativize=False)


def _value_of(rdata: dns.rdata.Rdata) -> str:
    if isinstance(rdata, TXT):
        return b"".join(rdata.strings).decode(errors="replace")
    return rdata.to_text().rstrip(".").lower()
