"""A DNS provider for the HTTP API of PowerDNS. A DNSZone selects it with `provider: powerdns`."""

from collections.abc import Iterator, Sequence
from typing import Any

import requests

from windlass import DriverRegistration, hookimpl
from windlass.plugin.interfaces.restore import RestoreRules
from windlass_dns import Record, Zone

windlass_hookspec_versions = (1,)
windlass_requires = ("windlass-dns",)
FORMATS = {"A": "{}", "AAAA": "{}", "CNAME": "{}.", "TXT": '"{}"'}


class PowerDns:
    """PowerDNS replaces all values of a name and type at once, and writes them as a zone file does."""

    def __init__(self, zone: Zone) -> None:
        self._url = f"{zone.require('url')}/api/v1/servers/localhost/zones/{zone.domain}."
        self._headers = {"X-API-Key": zone.require("api_key")}
        self._ttl_seconds = zone.ttl_seconds

    def list_records(self, name: str) -> Iterator[Record]:
        """Yield the records of one name."""
        for record_type, rrset in self._read(name).items():
            for entry in rrset["records"]:
                value = entry["content"].strip('"') if record_type == "TXT" else entry["content"].rstrip(".")
                yield Record(name, record_type, value)

    def change_records(self, remove: Sequence[Record], add: Sequence[Record]) -> None:
        """Remove and add records, and keep the others with their TTL."""
        for record in [*remove, *add]:
            content = FORMATS[record.type].format(record.value)
            old = self._read(record.name).get(record.type, {"records": [], "ttl": self._ttl_seconds})
            entries = [entry for entry in old["records"] if entry["content"] != content]
            if record in add:
                entries.append({"content": content, "disabled": False})
            rrset = {"name": f"{record.name}.", "type": record.type, "ttl": old["ttl"], "records": entries}
            self._request("PATCH", json={"rrsets": [{**rrset, "changetype": "REPLACE"}]})

    def _read(self, name: str) -> dict[str, Any]:
        rrsets = self._request("GET", params={"rrset_name": f"{name}."}).json()["rrsets"]
        return {rrset["type"]: rrset for rrset in rrsets if rrset["name"] == f"{name}."}

    def _request(self, method: str, **arguments: Any) -> requests.Response:
        response = requests.request(method, self._url, headers=self._headers, timeout=30, **arguments)
        response.raise_for_status()
        return response


@hookimpl(optionalhook=True)
def register_dns_providers() -> Sequence[DriverRegistration]:
    """Register the provider."""
    return [DriverRegistration("powerdns", PowerDns)]


@hookimpl
def register_restore_rules() -> Sequence[RestoreRules]:
    """Declare that a drill has nothing to silence here: it removes all DNSZones."""
    return [RestoreRules("powerdns")]
