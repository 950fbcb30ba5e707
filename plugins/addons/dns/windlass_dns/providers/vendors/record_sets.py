"""Vendors at which the values of a name and type are one object. The values that stay are sent back as they came."""

# ruff: noqa: SLF001 - lexicon's modules have no public way to send a request

from abc import abstractmethod
from collections.abc import Iterator, Sequence
from http import HTTPStatus
from typing import Any, NamedTuple, override

from windlass_dns.provider import ProviderError, Record
from windlass_dns.providers.vendors.api import VendorApi, as_in_zone_file, status_of

AZURE_FIELDS = {"A": "ipv4Address", "AAAA": "ipv6Address", "CNAME": "cname"}


class RecordSet(NamedTuple):
    """The values of one name and type, as the vendor spells them."""

    type: str
    ttl: int | None
    values: list[Any]
    source: Any = None
    """The vendor's whole object."""
    is_plain: bool = True
    """False for an alias or a routing policy, which Windlass never changes."""


class RecordSets(VendorApi):
    """Writes each set that a change affects."""

    @override
    def list_records(self, name: str) -> list[Record]:
        return [self._parse(name, found.type, value) for found in self._read(name) for value in found.values]

    @override
    def change_records(self, name: str, remove: Sequence[Record], add: Sequence[Record]) -> None:
        existing = {found.type: found for found in self._read(name)}
        added_types = {record.type for record in add}
        # A set that only loses values comes first, because it may be in the way of a CNAME.
        for record_type in [*sorted({record.type for record in remove} - added_types), *sorted(added_types)]:
            old = existing.get(record_type, RecordSet(record_type, None, []))
            if not old.is_plain:
                raise ProviderError(f"the {record_type} record of {name} is an alias or has a routing policy")
            kept = [value for value in old.values if self._parse(name, record_type, value) not in remove]
            added = [self._spell(record) for record in add if record.type == record_type]
            if kept + added != old.values:
                ttl = old.ttl if kept else self._ttl_seconds
                self._write(name, old, RecordSet(record_type, ttl, kept + added))

    @abstractmethod
    def _read(self, name: str) -> Iterator[RecordSet]: ...

    @abstractmethod
    def _write(self, name: str, old: RecordSet, new: RecordSet) -> None:
        """Replace a set. One without values does not exist."""

    def _parse(self, name: str, record_type: str, value: Any) -> Record:
        return self._record_of(name, record_type, value)

    def _spell(self, record: Record) -> Any:
        return as_in_zone_file(record)


class Route53(RecordSets):
    """`*` is listed as an octal escape. A deletion must match the whole set, so a concurrent change is not lost."""

    @override
    def _read(self, name: str) -> Iterator[RecordSet]:
        paginator = self._module.r53_client.get_paginator("list_resource_record_sets")
        for found in paginator.paginate(HostedZoneId=self._module.domain_id).search("ResourceRecordSets"):
            if found["Name"].lower().replace("\\052", "*") != f"{name}.":
                continue
            values = [record["Value"] for record in found.get("ResourceRecords", ())]
            if "AliasTarget" in found:
                values = [found["AliasTarget"]["DNSName"]]
            is_plain = found.keys().isdisjoint({"AliasTarget", "SetIdentifier", "TrafficPolicyInstanceId"})
            yield RecordSet(found["Type"], found.get("TTL"), values, found, is_plain)

    @override
    def _write(self, name: str, old: RecordSet, new: RecordSet) -> None:
        changes = []
        if old.values:
            changes.append({"Action": "DELETE", "ResourceRecordSet": old.source})
        if new.values:
            records = [{"Value": value} for value in new.values]
            created = {"Name": f"{name}.", "Type": new.type, "TTL": new.ttl, "ResourceRecords": records}
            changes.append({"Action": "CREATE", "ResourceRecordSet": created})
        client = self._module.r53_client
        client.change_resource_record_sets(HostedZoneId=self._module.domain_id, ChangeBatch={"Changes": changes})


class GoogleCloudDns(RecordSets):
    """A deletion must match the whole set. A set with a routing policy has no values of its own."""

    @override
    def _read(self, name: str) -> Iterator[RecordSet]:
        for found in self._module._get_rrsets([], query_params={"name": f"{name}."}):
            if found["name"].lower() == f"{name}.":
                values = found.get("rrdatas")
                yield RecordSet(found["type"], found.get("ttl"), values or ["(routing policy)"], is_plain=bool(values))

    @override
    def _write(self, name: str, old: RecordSet, new: RecordSet) -> None:
        changes = {
            action: [{"name": f"{name}.", "type": one.type, "ttl": one.ttl, "rrdatas": one.values}]
            for action, one in (("deletions", old), ("additions", new))
            if one.values
        }
        self._module._post(f"/managedZones/{self._module.domain_id}/changes", changes)


class Azure(RecordSets):
    """Each value is an object, and a text is a list of strings. A PATCH keeps a set's metadata."""

    @override
    def _read(self, name: str) -> Iterator[RecordSet]:
        for found in self._module._get_paginated("/recordsets")["value"]:
            if self._name_of(found["name"]) != name:
                continue
            record_type = found["type"].rpartition("/")[2]
            properties = {key.upper(): value for key, value in found["properties"].items()}
            alias = properties.get("TARGETRESOURCE") or properties.get("TRAFFICMANAGEMENTPROFILE")
            single = alias or properties.get(f"{record_type}RECORD")
            values = [single] if single else properties.get(f"{record_type}RECORDS", [])
            yield RecordSet(record_type, properties.get("TTL"), values, is_plain=not alias)

    @override
    def _parse(self, name: str, record_type: str, value: Any) -> Record:
        if record_type == "TXT":
            return Record(name, "TXT", "".join(value["value"]))
        return self._record_of(name, record_type, " ".join(map(str, value.values())))

    @override
    def _spell(self, record: Record) -> Any:
        if record.type == "TXT":
            return {"value": [record.value]}
        return {AZURE_FIELDS[record.type]: record.value}

    @override
    def _write(self, name: str, old: RecordSet, new: RecordSet) -> None:
        url = f"/{new.type}/{self._label_of(name)}"
        if not new.values:
            self._module._delete(url)
            return
        values = {"CNAMERecord": new.values[0]} if new.type == "CNAME" else {f"{new.type}Records": new.values}
        self._module._request("PATCH" if old.values else "PUT", url, {"properties": {"TTL": new.ttl, **values}})


class Hetzner(RecordSets):
    """The Cloud API adds and removes single values. A set without a TTL has the zone's."""

    min_ttl_seconds = 60
    has_relative_targets = True

    @override
    def _read(self, name: str) -> Iterator[RecordSet]:
        for found in self._module._hetzner_impl._get_record_sets(None, self._label_of(name)):
            if self._name_of(found["name"]) == name:
                yield RecordSet(found["type"], found["ttl"], [record["value"] for record in found["records"]])

    @override
    def _write(self, name: str, old: RecordSet, new: RecordSet) -> None:
        removed = [{"value": value} for value in old.values if value not in new.values]
        added = [{"value": value} for value in new.values if value not in old.values]
        if removed:
            self._act(name, new.type, "remove_records", {"records": removed})
        if added:
            self._act(name, new.type, "add_records", {"records": added, "ttl": new.ttl})

    def _act(self, name: str, record_type: str, action: str, body: dict[str, Any]) -> None:
        cloud = self._module._hetzner_impl
        url = f"/{cloud.domain_id}/rrsets/{self._label_of(name)}/{record_type}/actions/{action}"
        if not cloud._wait_for_action(cloud._post(url, body)["action"]):
            raise ProviderError(f"hetzner did not change the {record_type} record of {name}")


class Gandi(RecordSets):
    """LiveDNS. As in lexicon, a TTL that is too short becomes the shortest one."""

    has_relative_targets = True
    _SHORTEST_TTL_SECONDS = 300

    @override
    def _read(self, name: str) -> Iterator[RecordSet]:
        try:
            listed = self._module._get(self._url_of(name))
        except OSError as error:
            if status_of(error) != HTTPStatus.NOT_FOUND:
                raise
            listed = []
        for found in listed:
            yield RecordSet(found["rrset_type"], found["rrset_ttl"], found["rrset_values"])

    @override
    def _write(self, name: str, old: RecordSet, new: RecordSet) -> None:
        url = f"{self._url_of(name)}/{new.type}"
        if not new.values:
            self._module._delete(url)
            return
        body = {"rrset_values": new.values, "rrset_ttl": max(new.ttl or 0, self._SHORTEST_TTL_SECONDS)}
        self._module._request("PUT" if old.values else "POST", url, body)

    def _url_of(self, name: str) -> str:
        return f"/domains/{self._domain}/records/{self._label_of(name)}"


class GoDaddy(RecordSets):
    """A name can be selected only within a type, and is relative to the registered domain. Each value has its TTL."""

    _SHORTEST_TTL_SECONDS = 600

    def __init__(self, module: Any, ttl_seconds: int) -> None:
        super().__init__(module, max(ttl_seconds, self._SHORTEST_TTL_SECONDS))
        self._domain = module.get_root_domain_name()

    @override
    def _read(self, name: str) -> Iterator[RecordSet]:
        by_type: dict[str, list[Any]] = {}
        for found in self._module._get(f"/domains/{self._domain}/records"):
            if self._name_of(found["name"]) == name:
                by_type.setdefault(found["type"], []).append(found)
        for record_type, values in by_type.items():
            yield RecordSet(record_type, values[0]["ttl"], values)

    @override
    def _parse(self, name: str, record_type: str, value: Any) -> Record:
        return self._record_of(name, record_type, value["data"])

    @override
    def _spell(self, record: Record) -> Any:
        return {"type": record.type, "name": self._label_of(record.name), "data": record.value}

    @override
    def _write(self, name: str, old: RecordSet, new: RecordSet) -> None:
        url = f"/domains/{self._domain}/records/{new.type}/{self._label_of(name)}"
        if new.values:
            self._module._put(url, [{"ttl": new.ttl, **value} for value in new.values])
        else:
            self._module._delete(url)
